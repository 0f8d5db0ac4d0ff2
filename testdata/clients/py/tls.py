"""redis-py over TLS with a client certificate, alone and as a cluster client.

usage: tls.py DIR PORT   (DIR has ca.crt, app.crt and app.key)
"""

import sys
from typing import Any

import redis
from redis.cluster import RedisCluster

KEYS = 60


def main(folder: str, port: int) -> None:
    files: dict[str, Any] = {
        "ssl_ca_certs": f"{folder}/ca.crt",
        "ssl_certfile": f"{folder}/app.crt",
        "ssl_keyfile": f"{folder}/app.key",
    }
    one = redis.Redis.from_url(f"rediss://localhost:{port}", ssl_check_hostname=True, **files)
    assert one.acl_whoami() == "app"
    large = bytes(range(256)) * 20_000
    assert one.pipeline().set("py:large", large).get("py:large").execute() == [True, large]

    cluster = RedisCluster(host="127.0.0.1", port=port, ssl=True, **files)
    assert len(cluster.get_primaries()) == 3, cluster.get_nodes()
    for i in range(KEYS):
        assert cluster.set(f"py:{i}", i)
        assert one.get(f"py:{i}") == str(i).encode()


if __name__ == "__main__":
    main(sys.argv[1], int(sys.argv[2]))
