"""Django's cache on a bounded cluster: it writes pages, and reads a few of them again and again.

Arguments: the URL of a node, a prefix for the keys, and how many pages of 2,000 bytes to write.
A wrong page fails the program, and so does an error, except for time-outs of an overloaded machine.
"""

import sys

from django.conf import settings
from django.core.cache import cache
from redis import ResponseError

HOT_PAGES = 20

url, prefix, pages = sys.argv[1], sys.argv[2], int(sys.argv[3])
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url}})


def render(name: str) -> str:
    return name.ljust(2000, ".")


def serve(request: int) -> bool:
    """Writes ten pages, and returns whether a hot page was in the cache."""
    names = [f"{prefix}:{request}:{n}" for n in range(10)]
    cache.set_many({name: render(name) for name in names}, timeout=600)
    hot = f"hot:{request % HOT_PAGES}"
    page = cache.get(hot)
    if page is None:
        cache.set(hot, render(hot), timeout=600)
    assert page in (None, render(hot)), hot
    return page is not None


hits = failed = 0
for request in range(pages // 10):
    try:
        hits += serve(request)
    except ResponseError as error:
        failed += 1
        if failed > pages // 20 or not any(code in str(error) for code in ("NOQUORUM", "UNCERTAIN")):
            raise
print(hits, "hits and", failed, "failures in", pages // 10, "requests")
