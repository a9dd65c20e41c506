"""The manual's failover recipes without Sentinel; sentinel_test.go describes the input and output."""
import functools
import http.client
import logging
import os

from redis import Redis
from redis.cluster import ClusterNode, RedisCluster

from common import HOSTS, TOKEN, produce

logging.disable()  # The cluster client logs every retry.


@functools.cache
def cluster():
    seeds = [ClusterNode(host, 7000) for host in HOSTS]
    return RedisCluster(startup_nodes=seeds, password=TOKEN, socket_connect_timeout=0.3, socket_timeout=1)


def set_in_cluster(job):
    try:
        cluster().set("py:" + job, 1)
    except Exception:
        cluster.cache_clear()  # Version 4.3 needs a new client.
        raise


@functools.cache
def single(host):
    return Redis(host, password=TOKEN, socket_connect_timeout=1, socket_timeout=5)


@functools.cache
def django_cache():
    from django.conf import settings
    from django.core.cache import cache

    options = {"SOCKET_CONNECT_TIMEOUT": 1, "SOCKET_TIMEOUT": 5}
    settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": f"redis://:{TOKEN}@db", "OPTIONS": options}})
    return cache


def enqueue_at_balancer(job):
    from rq import Queue

    Queue(connection=single("127.0.0.1")).enqueue("common.record", "LEDGER", job)


def put_at_balancer(job):
    connection = http.client.HTTPConnection("127.0.0.1", 8080, timeout=5)
    connection.request("PUT", "/v1/kv/http:" + job, "1", {"Authorization": "Bearer " + TOKEN, "ThunderDB-Timeout": "4s"})
    status = connection.getresponse().status
    assert status < 300, status


produce({
    "redis-py cluster": set_in_cluster,
    "redis-py DNS": lambda job: single("db").set("py:" + job, 1),
    "redis-py balancer": lambda job: single("127.0.0.1").set("py:" + job, 1),
    "django-redis DNS": lambda job: django_cache().set(job, 1),
    "RQ balancer": enqueue_at_balancer,
    "HTTP balancer": put_at_balancer,
}[os.environ["E2E_SENTINEL_CLIENT"]])
