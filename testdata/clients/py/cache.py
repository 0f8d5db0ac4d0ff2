"""Django's cache on a bounded cluster: it writes pages, and reads a few of them again and again.

Arguments: the URL of a node, a prefix for the keys, and how many pages of 2,000 bytes to write.
Any error fails the program, and so does a wrong page.
"""

import sys

from django.conf import settings
from django.core.cache import cache

HOT_PAGES = 20

url, prefix, pages = sys.argv[1], sys.argv[2], int(sys.argv[3])
settings.configure(CACHES={"default": {"BACKEND": "django_redis.cache.RedisCache", "LOCATION": url}})


def render(name: str) -> str:
    return name.ljust(2000, ".")


hits = 0
for first in range(0, pages, 10):
    names = [f"{prefix}:{n}" for n in range(first, first + 10)]
    cache.set_many({name: render(name) for name in names}, timeout=600)
    hot = f"hot:{first // 10 % HOT_PAGES}"
    page = cache.get(hot)
    if page is None:
        cache.set(hot, render(hot), timeout=600)
    else:
        assert page == render(hot), hot
        hits += 1
print(hits, "hits in", pages // 10, "reads")
