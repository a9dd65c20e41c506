from redis.sentinel import Sentinel

from common import HOSTS, TOKEN, produce

sentinel = Sentinel([(host, 26379) for host in HOSTS], sentinel_kwargs={"password": TOKEN, "socket_timeout": 0.3})
db = sentinel.master_for("mymaster", password=TOKEN, socket_timeout=1)
produce(lambda job: db.set("py:" + job, 1))
