"""Holds carts and confirms them like a worker of gunicorn, with the package or with redis-py."""

import importlib
import itertools
import statistics
import sys
import time
from collections.abc import Callable

import sluice

PRODUCTS = [f"SNK-AIR-{number}" for number in range(10)]
HOLD_MS = 900_000
SHOP, LIBRARY, URL, *SCRIPTS = sys.argv[1:]
BUYERS = itertools.count()

# Tells whether it has succeeded.
Confirm = Callable[[], bool]
# Takes a cart's name, its user and a product. The result is None if the product is sold out.
Hold = Callable[[str, str, str], Confirm | None]


def with_sluice() -> Hold:
    client = sluice.Client(URL)

    def hold(cart: str, user: str, product: str) -> Confirm | None:
        answer = client.hold_cart(cart, user, {product: 1})
        if answer.status == "insufficient":
            return None
        return lambda: answer.ok and client.confirm(str(answer.id), version=answer.version).ok

    return hold


def with_redis() -> Hold:
    assert importlib.import_module("redis.utils").HIREDIS_AVAILABLE
    run: Callable[..., int] = importlib.import_module("redis").Redis.from_url(URL).evalsha

    def hold(cart: str, user: str, product: str) -> Confirm | None:
        keys = f"hold:{cart}", f"stock:{product}", "buyers", "deadlines", "events"
        answer = run(SCRIPTS[0], 5, *keys, cart, product, user, int(time.time() * 1000) + HOLD_MS)
        if answer == -1:
            return None
        return lambda: answer == 1 and run(SCRIPTS[1], 2, "deadlines", "events", cart) == 1

    return hold


def buy(hold: Hold, seconds: float) -> None:
    """Runs one round, and prints its figures."""
    times = [time.monotonic()]
    checkouts = 0
    sold = 0
    while times[-1] < times[0] + seconds:
        buyer = next(BUYERS)
        cart = f"2026-{SHOP}-{buyer}"
        confirm = hold(cart, f"buyer-{SHOP}-{buyer}@example.com", PRODUCTS[buyer % len(PRODUCTS)])
        times.append(time.monotonic())
        checkouts += 1
        if confirm is None:
            continue
        if not confirm():
            raise RuntimeError(f"the cart {cart} was refused")
        times.append(time.monotonic())
        sold += 1
    median = statistics.median(end - start for start, end in itertools.pairwise(times))
    print(checkouts, sold, checkouts / (times[-1] - times[0]), 1000 * median, flush=True)


def main() -> None:
    hold = with_sluice() if LIBRARY == "sluice" else with_redis()
    for line in sys.stdin:
        callers, seconds = line.split()
        assert callers == "1"
        buy(hold, float(seconds))


main()
