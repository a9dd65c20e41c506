from celery import Celery, bootsteps

from common import HOSTS, TOKEN, produce, record

url = ";".join(f"sentinel://:{TOKEN}@{host}:6379/0" for host in HOSTS)
sentinel = {"password": TOKEN, "socket_connect_timeout": 0.1, "socket_timeout": 0.3}
options = {"master_name": "mymaster", "socket_timeout": 1, "sentinel_kwargs": sentinel}
app = Celery("celery_app", broker=url, broker_transport_options=options)


class Ping(bootsteps.StartStopStep):
    requires = ["celery.worker.consumer.tasks:Tasks"]

    def start(self, consumer):
        consumer.timer.call_repeatedly(1, consumer.connection.clone().default_channel.client.ping)


app.steps["consumer"].add(Ping)


@app.task(name="job")
def job(name):
    record("LEDGER", name)


if __name__ == "__main__":
    produce(lambda name: [job.apply_async((name,), queue=queue) for queue in ("celery-held", "celery")])
