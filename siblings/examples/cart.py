"""The Dynamo paper's shopping cart, with a checkout that never oversells.

This is the Go program in the folder cart, on redis-py, with the same commands and data.
Every command is idempotent, so it can be repeated after any error.
"""

import contextlib
import json
import os
import random
import sys
import time
from collections.abc import Callable
from dataclasses import asdict, dataclass, field
from functools import partial

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry

USAGE = """usage:
  cart.py put CUSTOMER ITEM QUANTITY
  cart.py remove CUSTOMER ITEM
  cart.py show CUSTOMER
  cart.py supply ITEM TOTAL
  cart.py checkout CUSTOMER ORDER ITEM=QUANTITY [ITEM=QUANTITY ...]"""

# All times are in milliseconds.
DAY = 24 * 3600 * 1000
ITEM_LIFETIME = 30 * DAY
LINE_LIFETIME = ITEM_LIFETIME + DAY  # a removal outlasts its item, also with clock skew
RESERVATION_LIFETIME = 15 * 60 * 1000

MAX_LINES = 1000  # of a cart, with those of removed items
MAX_UNITS = 1000  # of a supply, which bounds the claims in its key
MAX_ATTEMPTS = 100  # of an update of stock


class RefusedError(Exception):
    """The shop does not do what was asked."""


class SoldOutError(RefusedError):
    """The stock does not cover an order."""


class OrderReusedError(RefusedError):
    """An order's ID has a claim of another customer or quantity."""


def now() -> int:
    return time.time_ns() // 1_000_000


@dataclass(frozen=True, order=True)
class Line:
    """A change of one item. Of two lines, the greater one wins."""

    changed: int = 0
    quantity: int = (
        0  # 0 is a tombstone: without it, a merge would bring a removed item back
    )


type Cart = dict[str, Line]


def read_cart(r: redis.Redis, customer: str) -> tuple[Cart, str]:
    """Return the later change of each item, without old lines, and the context."""
    context, siblings = r.execute_command("DGET", f"cart:{customer}")
    cart: Cart = {}
    for sibling in siblings:
        for item, line in json.loads(sibling).items():
            cart[item] = max(cart.get(item, Line()), Line(**line))
    oldest = now() - LINE_LIFETIME
    cart = {item: line for item, line in cart.items() if line.changed >= oldest}
    return cart, context or ""


def put(
    r: redis.Redis, customer: str, quantities: dict[str, int], limit: int = MAX_LINES
) -> None:
    """Set the quantities of some items. Zero removes an item."""
    try:
        cart, context = read_cart(r, customer)
    except redis.ResponseError as error:
        if not str(error).startswith("NOQUORUM"):
            raise
        cart, context = {}, ""  # this side of a partition cannot read: add a sibling
    for item, quantity in quantities.items():
        if item not in cart and len(cart) >= limit:
            raise RefusedError(f"the cart has {limit} lines, and takes no other item")
        cart[item] = Line(max(now(), cart.get(item, Line()).changed + 1), quantity)
    key, value = f"cart:{customer}", json.dumps(cart, default=asdict)
    r.execute_command("DPUT", key, value, "CONTEXT", context, "PX", LINE_LIFETIME)


@dataclass(frozen=True)
class Claim:
    """A reservation, which can be given up, or a sale, which is never undone."""

    customer: str = ""
    quantity: int = 0
    sold: bool = False
    until: int = 0  # when the reservation lapses


@dataclass
class Stock:
    """One item's supply, sold units included, and its claims by the orders' IDs."""

    item: str
    supply: int = 0
    claims: dict[str, Claim] = field(default_factory=dict)

    def record(self, order: str, new: Claim) -> None:
        old = self.claims.get(order, Claim())
        quantity, until = max(old.quantity, new.quantity), max(old.until, new.until)
        customer = max(old.customer, new.customer)
        self.claims[order] = Claim(customer, quantity, old.sold or new.sold, until)

    def take(self, order: str, claim: Claim) -> None:
        """Record a claim, and check the stock, also for an order that is there."""
        self.claims = {
            name: c for name, c in self.claims.items() if c.sold or c.until >= now()
        }
        old = self.claims.get(order, claim)
        if (old.customer, old.quantity) != (claim.customer, claim.quantity):
            raise OrderReusedError(f"{self.item}: another order has this ID")
        self.record(order, claim)
        is_sale = self.claims[order].sold  # a sale does not yield to reservations
        taken = sum(c.quantity for c in self.claims.values() if c.sold or not is_sale)
        if taken > self.supply:
            raise SoldOutError(f"{self.item}: sold out")

    def release(self, order: str) -> None:
        """Give up a reservation. A sale stays, because it may have been confirmed."""
        if order not in self.claims or self.claims[order].sold:
            raise RefusedError("the order has no reservation")
        del self.claims[order]

    def raise_supply(self, total: int) -> None:
        if total < self.supply:
            raise RefusedError(f"the supply is {self.supply}, and cannot fall")
        self.supply = total


def read_stock(r: redis.Redis, item: str) -> tuple[Stock, str]:
    """Return all claims, also of uncertain writes, and the context for IFCONTEXT."""
    context, siblings = r.execute_command("DGET", f"stock:{item}")
    stock = Stock(item)
    for sibling in map(json.loads, siblings):
        stock.supply = max(stock.supply, sibling["supply"])
        for order, claim in sibling["claims"].items():
            stock.record(order, Claim(**claim))
    return stock, context if siblings else ""


def update_stock(r: redis.Redis, item: str, change: Callable[[Stock], None]) -> None:
    """Read, change and write. If another client has written first, start over."""
    for attempt in range(MAX_ATTEMPTS):
        stock, context = read_stock(r, item)
        change(stock)
        members = {"supply": stock.supply, "claims": stock.claims}
        value = json.dumps(members, default=asdict)
        if r.execute_command("DPUT", f"stock:{item}", value, "IFCONTEXT", context):
            return
        time.sleep(random.uniform(0, min(0.1, 0.001 * 2**attempt)))
    raise RefusedError(f"{item}: too many concurrent writes")


def checkout(r: redis.Redis, customer: str, order: str, items: dict[str, int]) -> None:
    """Reserve all items, then sell them. A step writes even if it finds its claim."""
    try:
        for sold, until in (False, now() + RESERVATION_LIFETIME), (True, 0):
            for item, quantity in sorted(items.items()):
                claim = Claim(customer, quantity, sold, until)
                update_stock(r, item, partial(Stock.take, order=order, claim=claim))
    except (SoldOutError, OrderReusedError):
        for item in items:  # errors do not matter, because a reservation also lapses
            with contextlib.suppress(RefusedError, redis.RedisError):
                update_stock(r, item, partial(Stock.release, order=order))
        raise
    put(r, customer, dict.fromkeys(items, 0), limit=sys.maxsize)


def parse_units(text: str) -> int:
    if not text.isdecimal() or not 1 <= int(text) <= MAX_UNITS:
        raise RefusedError(f"the number of units must be from 1 to {MAX_UNITS}")
    return int(text)


def require_strict_stock(r: redis.Redis) -> None:
    """Refuse a cluster that would sell twice in a partition."""
    prefixes = r.config_get("strict-prefixes").get("strict-prefixes", "")
    if "stock:" not in str(prefixes).split():
        raise RefusedError("add stock: to the cluster's strict-prefixes first")


def run(r: redis.Redis, args: list[str]) -> None:
    match args:
        case ["put", customer, item, quantity]:
            put(r, customer, {item: parse_units(quantity)})
        case ["remove", customer, item]:
            put(r, customer, {item: 0})
        case ["show", customer]:
            for item, line in sorted(read_cart(r, customer)[0].items()):
                if line.quantity > 0 and now() - line.changed < ITEM_LIFETIME:
                    print(f"{item}={line.quantity}")
        case ["supply", item, total]:
            change = partial(Stock.raise_supply, total=parse_units(total))
            require_strict_stock(r)
            update_stock(r, item, change)
        case ["checkout", customer, order, *lines] if lines:
            items: dict[str, int] = {}
            for item, _, quantity in (text.partition("=") for text in lines):
                items[item] = items.get(item, 0) + parse_units(quantity)
            require_strict_stock(r)
            checkout(r, customer, order, items)
            print(order, "is confirmed")
        case _:
            raise RefusedError(USAGE)


def main() -> None:
    url = os.environ.get("REDIS_URL", "redis://127.0.0.1:7001")
    # A retry of IFCONTEXT would conflict with its first attempt, and repeat the change.
    never = Retry(NoBackoff(), retries=0)
    with redis.Redis.from_url(url, decode_responses=True, retry=never) as r:
        try:
            run(r, sys.argv[1:])
        except (RefusedError, redis.RedisError) as error:
            sys.exit(str(error))


if __name__ == "__main__":
    main()
