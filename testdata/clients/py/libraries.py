"""The part of redis-py and GLIDE in TestLibraries: see libraries_test.go.

usage: libraries.py SETTINGS
"""

import json
import os
import sys
import threading
import time
from dataclasses import dataclass
from itertools import cycle
from typing import Any

import glide_sync as glide
import redis
from redis.cache import CacheConfig
from redis.cluster import ClusterNode, LoadBalancingStrategy


@dataclass
class Row:
    name: str
    library: str
    mode: str
    variant: str
    nodes: list[dict[str, Any]]
    keys: list[str]


class WrongResult(Exception):
    pass


def want(what: str, wanted: object, got: object) -> None:
    if got != wanted:
        raise WrongResult(f"{what}: {got!r}, want {wanted!r}")


def await_member(reader: Any, key: str, n: int) -> None:
    """Gives a replica or a cache five seconds to catch up."""
    for _ in range(250):
        if str(n).encode() in reader.smembers(key):
            return
        time.sleep(0.02)
    raise WrongResult(f"{key} lacks {n}")


class RedisPy:
    def __init__(self, row: Row) -> None:
        self.r = self.connect(row, "")
        self.reader = self.connect(row, row.variant) if row.variant else None

    @staticmethod
    def connect(row: Row, variant: str) -> Any:
        options: dict[str, Any] = {}
        if variant == "cache":
            options.update(protocol=3, cache_config=CacheConfig())
        if row.mode == "plain":
            return redis.Redis(**row.nodes[0], **options)
        if row.mode == "cluster":
            if variant == "replicas":
                options.update(
                    load_balancing_strategy=LoadBalancingStrategy.ROUND_ROBIN_REPLICAS
                )
            nodes = [ClusterNode(**node) for node in row.nodes]
            return redis.RedisCluster(startup_nodes=nodes, **options)
        sentinels = redis.Sentinel(
            [(node["host"], node["port"]) for node in row.nodes],
            sentinel_kwargs={"socket_timeout": 0.5, "retry": None},
            **options,
        )
        find = sentinels.slave_for if variant == "replicas" else sentinels.master_for
        return find("mymaster")

    def add(self, key: str, n: int) -> None:
        self.r.sadd(key, n)
        if self.reader:
            await_member(self.reader, key, n)

    def call(self, function: str, key: str) -> object:
        return self.r.fcall(function, 1, key)

    def scan(self, pattern: str) -> set[bytes]:
        return set(self.r.scan_iter(pattern, 1000))


class Glide:
    def __init__(self, row: Row) -> None:
        self.row = row
        nodes = [glide.NodeAddress(**node) for node in row.nodes]
        self.r: Any
        if row.mode == "plain":
            self.r = glide.GlideClient.create(glide.GlideClientConfiguration(nodes))
        else:
            source = glide.ReadFrom["PREFER_REPLICA" if row.variant else "PRIMARY"]
            config = glide.GlideClusterClientConfiguration(nodes, read_from=source)
            self.r = glide.GlideClusterClient.create(config)

    def add(self, key: str, n: int) -> None:
        self.r.sadd(key, [str(n)])
        if self.row.variant:
            await_member(self.r, key, n)

    def call(self, function: str, key: str) -> object:
        return self.r.fcall(function, [key])

    def scan(self, pattern: str) -> set[bytes]:
        plain = self.row.mode == "plain"
        cursor: Any = b"0" if plain else glide.ClusterScanCursor()
        found: set[bytes] = set()
        while True:
            cursor, keys = self.r.scan(cursor, match=pattern, count=1000)
            found.update(keys)
            if cursor == b"0" if plain else cursor.is_finished():
                return found


settings: dict[str, Any] = json.loads(sys.argv[1])
clients: dict[str, RedisPy | Glide] = {}
checking = threading.Event()


def check_features(client: RedisPy | Glide) -> None:
    name = f"f{time.time_ns()}"
    keys = [f"{name}:{i}" for i in range(30)]
    client.r.function_load(
        f"#!lua name={name}\nredis.register_function('{name}', function() return 1 end)"
    )
    for key in keys:
        client.r.set(key, "v")
        want("FCALL", 1, client.call(name, key))
    client.r.function_delete(name)
    want("SCAN", len(keys), len(client.scan(f"{name}*")))
    client.r.flushall()
    want("keys after FLUSHALL", 0, sum(bool(client.r.getdel(key)) for key in keys))


def report(name: str, line: str) -> None:
    os.write(1, f"@{name} {line}\n".encode())


def describe(error: Exception) -> str:
    return (
        f"wrong {error}"
        if isinstance(error, WrongResult)
        else f"failed {type(error).__name__}: {error}"
    )


def run_rounds(row: Row) -> None:
    for n, key in enumerate(cycle(row.keys)):
        if checking.wait(settings["pause"] / 1000):
            return
        try:
            if row.name not in clients:
                clients[row.name] = (
                    Glide(row) if row.library == "GLIDE" else RedisPy(row)
                )
            clients[row.name].add(key, n)
            report(row.name, f"acked {n}")
        except Exception as error:  # noqa: BLE001 (the test judges every error)
            report(row.name, describe(error))


def main() -> None:
    for row in settings["rows"]:
        threading.Thread(target=run_rounds, args=[Row(**row)], daemon=True).start()
    for name in map(str.strip, sys.stdin):
        checking.set()
        try:
            check_features(clients[name])
            report(name, "checked ok")
        except Exception as error:  # noqa: BLE001 (the test judges every error)
            report(name, f"checked {describe(error)}")


main()
