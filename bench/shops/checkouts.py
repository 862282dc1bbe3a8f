"""Holds carts and sells them, with the package or with redis-py.

It is a worker with one caller, as in gunicorn.
"""

import importlib
import itertools
import sys
import time
from typing import Any

import sluice
from sluice.shop import Held, Refused, Sold

PRODUCTS = [f"SNK-AIR-{number}" for number in range(10)]
HOLD_MS = 900_000
SHOP, LIBRARY, URL, *SCRIPTS = sys.argv[1:]
BUYERS = itertools.count()


class SluiceStock:
    def __init__(self) -> None:
        self.shop = sluice.Shop(URL)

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
    def __init__(self) -> None:
        assert importlib.import_module("redis.utils").HIREDIS_AVAILABLE
        self.run = importlib.import_module("redis").Redis.from_url(URL).evalsha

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

    def run(self) -> None:
        self.buy()
        seconds = time.monotonic() - self.began
        times = sorted(self.hold_times + self.settle_times)
        percentiles_ms = [1000 * times[int(len(times) * share)] for share in (0.5, 0.99)]
        print(len(self.hold_times), len(self.settle_times), 0, seconds, *percentiles_ms, flush=True)

    def buy(self) -> None:
        stock = self.stock
        while (began := time.monotonic()) < self.end or not self.hold_times:
            buyer = next(BUYERS)
            cart = f"2026-{SHOP}-{buyer}"
            user = f"buyer-{SHOP}-{buyer}@example.com"
            held = stock.hold(cart, user, PRODUCTS[buyer % len(PRODUCTS)])
            answered = time.monotonic()
            self.hold_times.append(answered - began)
            if stock.is_sold_out(held):
                continue
            self.check(held)
            self.check(stock.settle(cart, held))
            self.settle_times.append(time.monotonic() - answered)

    def check(self, answer: object) -> None:
        if not self.stock.is_ok(answer):
            raise RuntimeError(f"refused: {answer}")


def main() -> None:
    stock = SluiceStock() if LIBRARY == "sluice" else RedisStock()
    for line in sys.stdin:
        _, callers, seconds = line.split()
        assert callers == "1"
        Round(stock, float(seconds)).run()


main()
