"""Increments counters under redis-py's and django-redis's locks until stdin closes. Usage: HOST SLOTS"""
import random
import select
import sys

import redis
from django.conf import settings
from django.core.cache import cache

host, slots = sys.argv[1], int(sys.argv[2])
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://{host}:6379/1"}})
r = redis.Redis(host)

while not select.select([sys.stdin], [], [], 0)[0]:
    slot = random.randrange(slots)
    with r.lock(f"py:lock:{slot}", timeout=60) as lock:
        n = int(r.get(f"py:{slot}") or 0) + 1
        lock.extend(1)
        lock.reacquire()
        r.set(f"py:{slot}", n)
    print("redis-py", slot, n)

    with cache.lock(f"lock:{slot}"):
        n = cache.get(f"locked:{slot}", 0) + 1
        cache.set(f"locked:{slot}", n)
    print("django-lock", slot, n)

    cache.add(f"counter:{slot}", 0)
    print("django-incr", slot, cache.incr(f"counter:{slot}"), flush=True)

assert not r.exists(cache.make_key("counter:0")), "a key of database 1 is visible in database 0"
