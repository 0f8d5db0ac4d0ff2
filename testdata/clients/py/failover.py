"""redis-py's part of TestSentinelFailover: see sentinel_test.go.

usage: failover.py SETTINGS
"""

import itertools
import json
import sys
import time
from typing import Any

import redis
from redis.sentinel import Sentinel


def connect(settings: dict[str, Any]) -> redis.Redis:
    tls = {"ssl": True, "ssl_ca_certs": settings["ca"]} if settings["ca"] else {}
    sentinels = Sentinel(
        [(each["host"], each["port"]) for each in settings["sentinels"]],
        sentinel_kwargs={"socket_timeout": 0.5, "retry": None, **tls},
    )
    return sentinels.master_for(
        "mymaster", socket_timeout=1, username=settings["username"] or None, password=settings["password"], **tls
    )


def main() -> None:
    settings = json.loads(sys.argv[1])
    r = connect(settings)
    for n in itertools.count():
        try:
            r.sadd(settings["key"], n)
            print("acked", n, flush=True)
        except redis.RedisError as error:
            print("failed", repr(error), flush=True)
        time.sleep(settings["pause"] / 1000)


main()
