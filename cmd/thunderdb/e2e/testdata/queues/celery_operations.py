"""Operations on Celery's queues; queues_programs_long_test.go describes the arguments."""
import base64
import json
import os
import sys

from celery import Celery
from redis import Redis

import operations

app = Celery("celery_operations", broker=os.environ["REDIS_URL"])
job = app.task(operations.job, name="job")


def number(message):
    args, _, _ = json.loads(base64.b64decode(message["body"]))
    return args[0]


if __name__ == "__main__":
    redis = Redis.from_url(os.environ["REDIS_URL"])  # Celery has no call that lists the broker's messages.
    match sys.argv[1:]:
        case "add", queue, kind, first, count:
            numbers = range(int(first), int(first) + int(count))
            operations.concurrently(lambda n: job.apply_async((n, kind), queue=queue, countdown=operations.delay(kind)), numbers)
        case "queued", queue:
            for start in range(0, redis.llen(queue), 1000):
                for text in redis.lrange(queue, start, start + 999):
                    print(number(json.loads(text)))
        case "scheduled", queue:
            for text in dict(redis.hscan_iter("unacked", count=1000)).values():
                message, _, routing_key = json.loads(text)
                if routing_key == queue:
                    print(number(message))
        case "empty", queue:
            length = redis.llen(queue)
            app.select_queues([queue])
            removed = app.control.purge()
            assert removed == length, f"removed {removed} of {length} tasks"
