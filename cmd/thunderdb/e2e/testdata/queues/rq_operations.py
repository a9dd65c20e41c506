"""Operations on RQ's queues; queues_programs_long_test.go describes the arguments."""
import os
import sys
from datetime import timedelta

from redis import Redis
from rq import Queue
from rq.job import Job

from operations import concurrently, delay, job


def batches(items):
    return (items[start:start + 1000] for start in range(0, len(items), 1000))


def add(queue, kind, numbers):
    if delay(kind):  # RQ has no bulk call for these.
        concurrently(lambda n: queue.enqueue_in(timedelta(seconds=delay(kind)), job, n, kind), numbers)
        return
    for batch in batches(numbers):
        queue.enqueue_many([Queue.prepare_data(job, (n, kind)) for n in batch])


def print_numbers(redis, ids):
    for batch in batches(ids):
        for found in filter(None, Job.fetch_many(batch, redis)):
            print(found.args[0])


if __name__ == "__main__":
    redis = Redis.from_url(os.environ["REDIS_URL"])
    queue = Queue(sys.argv[2], connection=redis)
    match sys.argv[1:]:
        case "add", _, kind, first, count:
            add(queue, kind, range(int(first), int(first) + int(count)))
        case "queued", _:
            print_numbers(redis, queue.job_ids)
        case "scheduled", _:
            print_numbers(redis, queue.scheduled_job_registry.get_job_ids())
        case "empty", _:
            ids = queue.job_ids
            removed = queue.empty()
            records = sum(redis.exists(*map(Job.key_for, batch)) for batch in batches(ids))
            assert (removed, records, len(queue)) == (len(ids), 0, 0), f"removed {removed} of {len(ids)} jobs; {records} records remain"
