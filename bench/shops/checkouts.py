"""Holds carts and sells them, with the package or with redis-py.

It is a worker with one caller, as in gunicorn, or it has a task of asyncio for each caller.
"""

import asyncio
import importlib
import itertools
import sys
import time
from typing import Any

import sluice
from sluice.shop import Held, Refused, Sold

PRODUCTS = [f"SNK-AIR-{number}" for number in range(10)]
HOLD_MS = 900_000
MODE, SHOP, LIBRARY, URL, *SCRIPTS = sys.argv[1:]
IS_ASYNC = MODE == "asyncio"
BUYERS = itertools.count()


class SluiceStock:
    """With asyncio, the results of `hold` and `settle` must be awaited."""

    def __init__(self) -> None:
        self.shop = sluice.AsyncShop(URL) if IS_ASYNC else sluice.Shop(URL)

    def hold(self, cart: str, user: str, product: str) -> Any:
        # The tutorial passes the door's header, which is absent in a drop without a waiting room.
        return self.shop.hold(cart, user, {product: 1}, ticket=None)

    def settle(self, cart: str, held: Held) -> Any:
        return self.shop.settle(held.reference, f"pi_{cart}")

    def is_ok(self, answer: object) -> bool:
        return isinstance(answer, (Held, Sold))

    def is_sold_out(self, answer: object) -> bool:
        return isinstance(answer, Refused) and answer.reason == "insufficient"


class RedisStock:
    """Each caller gets a connection."""

    def __init__(self) -> None:
        assert importlib.import_module("redis.utils").HIREDIS_AVAILABLE
        library = importlib.import_module("redis.asyncio" if IS_ASYNC else "redis")
        self.run = library.Redis.from_url(URL, max_connections=10_000).evalsha

    def hold(self, cart: str, user: str, product: str) -> Any:
        keys = f"hold:{cart}", f"stock:{product}", "buyers", "deadlines", "events"
        deadline_ms = int(time.time() * 1000) + HOLD_MS
        return self.run(SCRIPTS[0], 5, *keys, cart, product, user, deadline_ms)

    def settle(self, cart: str, _held: int) -> Any:
        return self.run(SCRIPTS[1], 2, "deadlines", "events", cart)

    def is_ok(self, answer: object) -> bool:
        return answer == 1

    def is_sold_out(self, answer: object) -> bool:
        return answer == -1


class Round:
    def __init__(self, stock: SluiceStock | RedisStock, seconds: float) -> None:
        self.stock = stock
        self.began = time.monotonic()
        self.end = self.began + seconds
        self.hold_times: list[float] = []
        self.settle_times: list[float] = []

    async def run(self, callers: int) -> None:
        await asyncio.gather(*(self.buy() for _ in range(callers)))
        seconds = time.monotonic() - self.began
        times = sorted(self.hold_times + self.settle_times)
        percentiles_ms = [1000 * times[int(len(times) * share)] for share in (0.5, 0.99)]
        print(len(self.hold_times), len(self.settle_times), 0, seconds, *percentiles_ms, flush=True)

    async def buy(self) -> None:
        """Without asyncio, the calls block, and the event loop has nothing to do."""
        stock = self.stock
        while (began := time.monotonic()) < self.end or not self.hold_times:
            buyer = next(BUYERS)
            cart = f"2026-{SHOP}-{buyer}"
            user = f"buyer-{SHOP}-{buyer}@example.com"
            call = stock.hold(cart, user, PRODUCTS[buyer % len(PRODUCTS)])
            held = await call if IS_ASYNC else call
            answered = time.monotonic()
            self.hold_times.append(answered - began)
            if stock.is_sold_out(held):
                continue
            self.check(held)
            call = stock.settle(cart, held)
            self.check(await call if IS_ASYNC else call)
            self.settle_times.append(time.monotonic() - answered)

    def check(self, answer: object) -> None:
        if not self.stock.is_ok(answer):
            raise RuntimeError(f"refused: {answer}")


def main() -> None:
    stock = SluiceStock() if LIBRARY == "sluice" else RedisStock()
    with asyncio.Runner() as loop:
        for line in sys.stdin:
            _, callers, seconds = line.split()
            assert IS_ASYNC or callers == "1"
            loop.run(Round(stock, float(seconds)).run(int(callers)))


main()
