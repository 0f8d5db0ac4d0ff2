"""Fills a cart and a profile through redis-py until its time is up, and prints how many rounds it
has made. carts_test.go says what a round is.

usage: carts.py SECONDS PORT...
"""

import sys
import time

import redis
from redis.cluster import ClusterNode, RedisCluster

RedisCluster.__deepcopy__ = lambda client, _: client  # load.py says why


def again(call):
    """Repeats what fails: it may all be done twice."""
    until = time.time() + 8
    while True:
        try:
            return call()
        except redis.RedisError:
            if time.time() > until:
                raise
            time.sleep(0.05)


def main():
    seconds, ports = float(sys.argv[1]), [int(a) for a in sys.argv[2:]]
    r = again(
        lambda: RedisCluster(
            startup_nodes=[ClusterNode("127.0.0.1", port) for port in ports], decode_responses=True, socket_timeout=2
        )
    )
    cart, profile = "cart:redis-py", "profile:redis-py"
    n, until = 0, time.time() + seconds
    while time.time() < until:
        again(lambda: r.sadd(cart, f"new:{n}"))
        again(lambda: r.srem(cart, f"old:{n}"))
        again(lambda: r.hset(profile, mapping={f"f{n % 10}": n, "last": n}))
        again(lambda: r.hincrby(profile, "visits", 1))
        seen = again(lambda: (r.sismember(cart, f"new:{n}"), r.sismember(cart, f"old:{n}"), r.hget(profile, "last")))
        if seen != (True, False, str(n)):
            raise SystemExit(f"round {n}: {seen}")
        n += 1
    print(n)


main()
