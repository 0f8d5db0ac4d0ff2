"""Celery's part of TestSentinelFailover and TestLibraries: see sentinel_apps_test.go. It forks into a worker and a
process that sends tasks.

usage: sentinel_tasks.py SETTINGS
"""

import itertools
import json
import os
import ssl
import sys
import time

from celery import Celery, bootsteps
from celery.worker.consumer import Consumer
from kombu.transport import redis, virtual
from redis import Redis

settings = json.loads(sys.argv[1])
login = f"{settings['username']}:{settings['password']}"
[row] = settings["rows"]
scheme = "redis" if row["mode"] == "plain" else "sentinel"
urls = [f"{scheme}://{login}@{each['host']}:{each['port']}" for each in row["nodes"]]
tls = {"ssl_ca_certs": settings["ca"], "ssl_cert_reqs": ssl.CERT_REQUIRED} if settings["ca"] else {}

app = Celery("tasks", broker=";".join(urls))
app.conf.update(
    broker_use_ssl=tls,
    broker_transport_options={
        "master_name": "mymaster",
        "global_keyprefix": settings["key"],
        "socket_timeout": 1,
        "sentinel_kwargs": {"socket_timeout": 0.2, "retry": None, "ssl": bool(tls), **tls},
    },
    broker_channel_error_retry=True,
    task_acks_late=True,
    worker_redirect_stdouts=False,
)


class Ping(bootsteps.StartStopStep):
    """A worker waits for tasks without a time-out. A PING that fails makes it reconnect."""

    requires = ("celery.worker.consumer.connection:Connection",)

    def start(self, c: Consumer) -> None:
        c.connection_errors += c.channel_errors  # Celery 5.2 has no broker_channel_error_retry
        # Not the channel's own client: when that reconnects, the worker stops polling for tasks.
        client = Redis(connection_pool=c.connection.channel().pool)
        self.timer = c.timer.call_repeatedly(0.5, client.ping)

    def stop(self, c: Consumer) -> None:
        self.timer.cancel()


app.steps["consumer"].add(Ping)


class QoS(redis.QoS):
    """kombu keeps the prefetch slot of a task whose ack has failed: after four, a worker idles."""

    def ack(self, delivery_tag: str) -> None:
        virtual.QoS.ack(self, delivery_tag)
        super().ack(delivery_tag)


redis.Channel.QoS = QoS


def report(line: str) -> None:
    """Writes a line in one piece: both processes share the output."""
    os.write(1, f"{line}\n".encode())


@app.task(name="work")
def work(n: int) -> None:
    report(f"done {n}")


def send_tasks() -> None:
    for n in itertools.count():
        try:
            work.delay(n)
            report(f"acked {n}")
        except Exception as error:  # kombu's and redis-py's have no other base in common
            report(f"failed {error!r}")
        time.sleep(settings["pause"] / 1000)


def supervise_worker() -> None:
    """Restarts the worker, as systemd would: kombu 5.2 can crash if a connection ends while it polls."""
    while True:
        if (worker := os.fork()) == 0:
            options = ["--concurrency=1", "--without-mingle", "--without-gossip", "--without-heartbeat"]
            app.worker_main(["--quiet", "worker", *options])
            sys.exit()
        report(f"failed the worker has exited: {os.waitpid(worker, 0)[1]}")


if os.fork() == 0:
    send_tasks()
supervise_worker()
