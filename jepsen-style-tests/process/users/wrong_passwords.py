"""Logins with wrong passwords on 300 connections, while ada works. Argument: the port. Prints what she has noticed, as JSON."""

import asyncio
import collections
import json
import sys
import time

GUESSERS = 300
GUESSES = 600
PER_SECOND = 1000


async def connect(machine="127.0.0.1"):
    reader, writer = await asyncio.open_connection("127.0.0.1", sys.argv[1], local_addr=(machine, 0))

    async def ask(line):
        writer.write(line.encode() + b"\r\n")
        return (await reader.readline()).split()[0].decode()

    return ask


async def work(ada, goes_on):
    times = []
    while goes_on(times):
        began = time.monotonic()
        assert await ada("EXISTS ada:none") == ":0"
        times.append(time.monotonic() - began)
    return {"requests": len(times), "p99_us": round(sorted(times)[len(times) * 99 // 100] * 1e6)}


async def guess(due, answers):
    ask = await connect()
    while True:
        number = await due.get()
        try:
            answer = await ask(f"AUTH ada wrong-{number}")
        except (ConnectionError, IndexError):  # closed, since it has not logged in in time
            ask = await connect()
            answer = await ask(f"AUTH ada wrong-{number}")
        answers[answer] += 1


async def main():
    ada = await connect()
    assert await ada("AUTH ada of-ada") == "+OK"
    before = await work(ada, lambda times: len(times) < 2000)

    due = asyncio.Queue()
    answers = collections.Counter()
    for i in range(GUESSES):
        asyncio.get_running_loop().call_later(i / PER_SECOND, due.put_nowait, i)
    guessers = [asyncio.create_task(guess(due, answers)) for _ in range(GUESSERS)]
    await work(ada, lambda _: answers.total() < 16)
    for machine in ("127.0.0.1", "127.0.0.2"):
        assert await (await connect(machine))("AUTH ada of-ada") == "+OK", machine
    during = await work(ada, lambda times: not times or answers.total() < GUESSES)
    for guesser in guessers:
        guesser.cancel()
    print(json.dumps({"before": before, "during": during, "answers": answers}))


asyncio.run(main())
