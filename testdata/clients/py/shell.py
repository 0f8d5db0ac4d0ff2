"""Carries out what it is told through redis-py as a cluster client, all of it at
the same time.

usage: shell.py PORT...
A line of input is [number, command, argument...], one of output [number, reply]
or [number, null, error].
"""

import json
import sys
import threading
from concurrent.futures import ThreadPoolExecutor

from redis.cluster import ClusterNode, RedisCluster

RedisCluster.__deepcopy__ = lambda client, _: client  # load.py says why

mine = threading.local()


def client():
    # Each thread has a client of its own. When a node stops, threads that share one may
    # be left with one connection for two of them, and get each other's replies.
    if not hasattr(mine, "client"):
        nodes = [ClusterNode("127.0.0.1", int(port)) for port in sys.argv[1:]]
        mine.client = RedisCluster(startup_nodes=nodes, decode_responses=True)
    return mine.client


def carry_out(line):
    number, *command = json.loads(line)
    try:
        answer = [number, client().execute_command(*command)]
    except Exception as error:  # whatever reaches the application
        answer = [number, None, f"{type(error).__name__}: {error}"]
    sys.stdout.write(json.dumps(answer) + "\n")
    sys.stdout.flush()


with ThreadPoolExecutor(8) as pool:
    for line in sys.stdin:
        pool.submit(carry_out, line)
