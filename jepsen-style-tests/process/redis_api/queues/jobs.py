"""What workers of Celery and rq do: each job leaves a line with its number."""

import os

import celery

app = celery.Celery("jobs", broker=os.environ.get("BROKER"))
app.conf.broker_transport_options = {"visibility_timeout": 4}
app.conf.task_ignore_result = True


def note(number: int) -> None:
    with open("done", "a", encoding="ascii") as done:
        done.write(f"{number}\n")


@app.task(acks_late=True)
def note_later(number: int) -> None:
    note(number)
