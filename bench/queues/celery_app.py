"""A Celery application; see queueProgram in queue_programs.go."""
import os

from celery import Celery

app = Celery("celery_app", broker=os.environ["REDIS_URL"])


@app.task(name="job")
def job():
    with open("ledger", "a") as ledger:
        ledger.write(".")


if __name__ == "__main__":
    for _ in range(int(os.environ["JOBS"])):
        job.delay()
