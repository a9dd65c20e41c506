"""An RQ application; see queueProgram in queue_programs.go."""
import os

from redis import Redis
from rq import Queue, Worker

queue = Queue(connection=Redis.from_url(os.environ["REDIS_URL"]))


def job():
    with open("ledger", "a") as ledger:
        ledger.write(".")


def work():
    Worker([queue], connection=queue.connection).work(logging_level="WARNING")


if __name__ == "__main__":
    queue.enqueue_many([Queue.prepare_data("rq_app.job")] * int(os.environ["JOBS"]))
