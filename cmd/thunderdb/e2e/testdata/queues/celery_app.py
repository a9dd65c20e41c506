"""A Celery application; queues_test.go describes its input and output."""
import os
import sys

from celery import Celery

app = Celery("celery_app", broker=os.environ["REDIS_URL"], backend=os.environ["REDIS_URL"])


@app.task(bind=True, name="job")
def job(self, n, kind):
    if kind == "retried" and self.request.retries == 0:
        raise self.retry(countdown=1)
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(n + "\n")
    return n


if __name__ == "__main__":
    results = {}
    for line in sys.stdin:
        n, kind = line.split()
        results[n] = job.apply_async((n, kind), countdown=1 if kind == "delayed" else None)
    while results:
        n, result = results.popitem()
        # Once its last subscription has ended, the client sleeps 0.5 s in each get().
        value = result.result if result.ready() else result.get()
        assert value == n, f"job {n} returned {value}"
