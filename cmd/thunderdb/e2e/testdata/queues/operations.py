"""The kinds of jobs in queues_operations_long_test.go, for Celery and RQ."""
import os
import random
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path


def job(n, kind):
    if kind == "busy":
        time.sleep(0.03)
    if kind == "slow":  # Both libraries wait for it when they stop.
        time.sleep(2)  # Let Celery finish prefetching: a stop would drop the reply to a BRPOP in flight.
        Path(os.environ["LEDGER"] + ".held").touch()
        time.sleep(5)
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(f"{n}\n")


def delay(kind):
    """Returns the seconds until a job is due, or None if it is not scheduled."""
    return {"soon": 1, "later": 3600 * random.uniform(2, 26)}.get(kind)


def concurrently(submit, numbers):
    submit(numbers[0])  # The libraries initialize themselves on first use.
    with ThreadPoolExecutor(10) as pool:
        for _ in pool.map(submit, numbers[1:]):
            pass
