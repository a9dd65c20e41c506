"""What the Python clients share; sentinel_test.go describes their input and output."""
import itertools
import os
import time
import traceback

HOSTS, TOKEN = os.environ["SENTINELS"].split(), os.environ["TOKEN"]


def record(file, job):
    with open(os.environ[file], "a") as out:
        out.write(f"{job} {time.time_ns() // 10**6}\n")


def produce(write):
    for n in itertools.count():
        try:
            write(f"job-{n}")
            record("ACKS", f"job-{n}")
        except Exception:
            traceback.print_exc(limit=0)
        time.sleep(0.1)
