"""Adds 100 jobs to a queue of Celery, rq or Sidekiq whose workers are processes at two nodes.

Prints "half", waits for a line, and prints in the end how many jobs were done, and how often the one that was done most often.
"""

import collections
import os
import pathlib
import subprocess
import sys
import threading

import jobs
import redis
import rq

pause = threading.Event().wait
kind, first, second, home = sys.argv[1:]
here = pathlib.Path(__file__).parent


def until_done(command):
    while True:
        try:
            return command()
        except (redis.RedisError, jobs.celery.exceptions.OperationalError) as error:
            print(error, file=sys.stderr)
            pause(0.1)


def add_all(add):
    for number in range(100):
        if number == 50:
            print("half", flush=True)
            sys.stdin.readline()
        until_done(lambda number=number: add(number))
        pause(0.02)


def start(command, **environment):
    return subprocess.Popen(command, env={**os.environ, **environment}, stdout=sys.stderr)


def start_celery(name, address):
    command = ["/usr/bin/python3", "-m", "celery", "-A", "jobs", "worker", "--pool", "solo", "--hostname", name, "--loglevel", "ERROR"]
    return start(command, BROKER=f"redis://{address}")


def start_rq(address):
    return start(["rq", "worker", "--quiet", "--url", f"redis://{address}"])


def start_sidekiq(address):
    return start(["sidekiq", "--require", here / "jobs.rb", "--concurrency", "2"], REDIS_URL=f"redis://{address}/2")


# A worker whose own node dies may lose the job that it has just taken, also with Redis: so all are at the other nodes.
if kind == "celery":
    workers = [start_celery("one", first), start_celery("two", second)]
    jobs.app.conf.broker_url = f"redis://{first}"
    add_all(lambda number: jobs.note_later.delay(number))
elif kind == "rq":
    workers = [start_rq(first), start_rq(second)]
    queue = rq.Queue(connection=redis.from_url(f"redis://{first}"))
    add_all(lambda number: queue.enqueue(jobs.note, number, job_id=f"job-{number}", retry=rq.Retry(max=3)))
else:
    workers = [start_sidekiq(first), start_sidekiq(second)]
    subprocess.run(["ruby", here / "jobs.rb"], env={**os.environ, "REDIS_URL": f"redis://{first}/2"}, check=True)

tries = 0
file = pathlib.Path("done")
while len(done := collections.Counter(file.read_text().split() if file.exists() else [])) < 100:
    pause(0.1)
    tries += 1
    if kind == "celery" and tries == 60:
        # What a worker had when its connection ended is given to others after the visibility timeout. Celery looks for it at the start of a
        # worker, and then only every 100 s.
        workers.append(start_celery("three", first))
for worker in workers:
    worker.terminate()
    worker.wait()
print(len(done), max(done.values()))
