"""A shop's sessions, cart and counter through redis-py, in one site: see sites_test.go.

usage: shop.py SITE SETTINGS

A plain, a Sentinel and a cluster client each serve a visitor in turn, until the key app:closed exists.
"""

import itertools
import json
import sys
import time

import redis
from redis.cluster import RedisCluster
from redis.sentinel import Sentinel

site, settings = sys.argv[1], json.loads(sys.argv[2])
host, port = settings["sentinels"][0]["host"], settings["sentinels"][0]["port"]
login = {"username": settings["username"], "password": settings["password"]}
sentinel = Sentinel([(host, port)])
cluster = RedisCluster(host=host, port=9379, **login)
clients = [redis.Redis(host=host, **login), sentinel.master_for("mymaster", **login), cluster]


def visit(r, n: int) -> None:
    """Every visitor logs in, and adds an item. Odd ones then undo both for the visitor before."""
    r.set(f"app:session:{site}:{n}", n, ex=3600)
    r.sadd("app:cart", f"{site}:{n}")
    r.incr("app:visits")
    r.hincrby("app:sales", "total", 1)
    assert r.get(f"app:session:{site}:{n}") == str(n).encode()
    if n % 2:
        r.delete(f"app:session:{site}:{n - 1}")
        r.srem("app:cart", f"{site}:{n - 1}")


for n in itertools.count():
    try:
        if clients[0].exists("app:closed"):
            break
        visit(clients[n % 3], n)
        print("acked", n, flush=True)
    except redis.RedisError as error:
        print("failed", n, repr(error), flush=True)
    time.sleep(0.1)

cluster.nodes_manager.initialize()
told = [sentinel.discover_master("mymaster"), *sentinel.discover_slaves("mymaster")]
others = [each["ip"] for each in sentinel.sentinels[0].sentinel_sentinels("mymaster")]
print("sees", *sorted({*(h for h, _ in told), *others, *(node.host for node in cluster.get_nodes())}), flush=True)
