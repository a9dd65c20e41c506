"""An RQ application; queues_test.go describes its input and output."""
import os
import sys
import time
from datetime import timedelta

from redis import Redis
from rq import Queue, Retry, get_current_job


def job(n, kind):
    if kind == "retried" and get_current_job().retries_left == 1:
        raise RuntimeError("first attempt")
    with open(os.environ["LEDGER"], "a") as ledger:
        ledger.write(n + "\n")
    return n


if __name__ == "__main__":
    queue, jobs = Queue(connection=Redis.from_url(os.environ["REDIS_URL"])), {}
    for line in sys.stdin:
        n, kind = line.split()
        options = {"retry": Retry(max=1, interval=1), "result_ttl": -1}  # results are read at the end
        if kind == "delayed":
            jobs[n] = queue.enqueue_in(timedelta(seconds=1), "rq_app.job", n, kind, **options)
        else:
            jobs[n] = queue.enqueue("rq_app.job", n, kind, **options)
    for n, queued in jobs.items():
        while (status := queued.get_status()) != "finished":
            assert status in ("queued", "scheduled", "started"), f"job {n} is {status}"
            time.sleep(0.2)
        assert queued.return_value() == n, f"job {n} returned {queued.return_value()}"
    left = [len(queue), len(queue.scheduled_job_registry), len(queue.started_job_registry), len(queue.failed_job_registry)]
    assert not any(left), f"queued, scheduled, started, failed: {left}"
