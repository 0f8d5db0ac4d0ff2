"""redis-py's part of incrementWithAllClients: see client_libraries_test.go.

usage: counters.py ROUNDS PORT
"""

import sys

import redis


def add_one(pipe):
    n = int(pipe.get("watched") or 0)
    pipe.multi()
    pipe.set("watched", n + 1)
    pipe.incr("watched:redis-py")


rounds, port = int(sys.argv[1]), int(sys.argv[2])
r = redis.Redis(port=port, decode_responses=True)
count = r.register_script("-- redis-py\nredis.call('INCR', KEYS[2]) return redis.call('INCR', KEYS[1])")
for n in range(rounds):
    with r.pipeline(transaction=False) as pipe:
        for i in range(50):
            pipe.set(f"redis-py:{i}", n).get(f"redis-py:{i}")
        assert pipe.execute() == [True, str(n)] * 50
    r.transaction(add_one, "watched")
    assert count(keys=["scripted", "scripted:redis-py"]) > n
    with r.lock("lock", timeout=60, sleep=0.02):
        r.set("locked", int(r.get("locked") or 0) + 1)
