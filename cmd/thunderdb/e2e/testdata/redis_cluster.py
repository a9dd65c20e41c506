"""Runs the lines "set KEY" and "scan" with redis-py's cluster client, and answers each with a line."""
import logging
import sys

from redis.cluster import ClusterNode, RedisCluster
from redis.exceptions import RedisClusterException

logging.disable()  # it logs every retry
sys.unraisablehook = lambda _: None  # the bug below also makes destructors fail
seeds = [addr.split(":") for addr in sys.argv[1:]]
db = None

for line in sys.stdin:
    verb, *args = line.split()
    try:
        if db is None:
            db = RedisCluster(startup_nodes=[ClusterNode(host, int(port)) for host, port in seeds])
        if verb == "set":
            db.set(args[0], "v")
            print("ok", flush=True)
        else:
            db.publish("channel", "needs the flags of COMMAND")
            print("ok", *(key.decode() for key in db.scan_iter(count=1000)), flush=True)
    except Exception as error:
        print(repr(error), flush=True)
        # Version 4.3 never recovers from the loss of its first master, with Redis too (redis/redis-py#2377).
        if isinstance(error, RedisClusterException) and "cannot pickle" in str(error):
            db = None
