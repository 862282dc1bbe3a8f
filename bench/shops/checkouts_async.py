"""Holds carts and sells them with asyncio, through the package or in batches for a durable Valkey."""

import asyncio
import importlib
import itertools
import json
import sys
import time
from pathlib import Path
from typing import Any

import sluice
from sluice.shop import Held, Refused, Sold

PRODUCTS = [f"SNK-AIR-{number}" for number in range(10)]
HOLD_MS = 900_000
TIMED_EVERY = 7
CONNECTIONS, CALLS_MAX, FULL_BATCH = 4, 256, 96
SHOP, LIBRARY, URL = sys.argv[1:]
BUYERS = itertools.count()


class SluiceStock:
    def __init__(self) -> None:
        self.shop = sluice.AsyncShop(URL)

    async def hold(self, cart: str, user: str, product: str) -> str | None:
        """The reference, or nothing if the product is sold out."""
        # The tutorial passes the door's header, which is absent in a drop without a waiting room.
        answer = await self.shop.hold(cart, user, {product: 1}, ticket=None)
        if isinstance(answer, Held):
            return answer.reference
        assert isinstance(answer, Refused) and answer.reason == "insufficient", answer
        return None

    async def settle(self, reference: str, payment: str) -> None:
        answer = await self.shop.settle(reference, payment)
        assert isinstance(answer, Sold), answer


class BatchedValkey:
    """The durable peer of batched.mjs, with its rule for when a batch leaves."""

    def __init__(self) -> None:
        assert importlib.import_module("redis.utils").HIREDIS_AVAILABLE
        redis = importlib.import_module("redis.asyncio").Redis
        self.idle = [redis.from_url(URL) for _ in range(CONNECTIONS)]
        self.digest = importlib.import_module("redis").Redis.from_url(URL).script_load(
            Path(__file__).with_name("batch.lua").read_text()
        )
        self.loop = asyncio.get_running_loop()
        self.texts: list[str] = []
        self.waiting: list[asyncio.Future[str]] = []
        self.flights: set[asyncio.Task[None]] = set()
        self.is_planned = False

    async def hold(self, cart: str, user: str, product: str) -> str | None:
        answer = await self.call("h", cart, user, product)
        assert answer in "yo", answer
        return cart if answer == "y" else None

    async def settle(self, reference: str, payment: str) -> None:
        answer = await self.call("s", reference, payment, "")
        assert answer == "y", answer

    def call(self, *texts: str) -> asyncio.Future[str]:
        self.texts += texts
        self.waiting.append(answer := self.loop.create_future())
        if len(self.idle) == CONNECTIONS and len(self.waiting) >= FULL_BATCH:
            self.flush()
        elif not self.is_planned:
            self.is_planned = True
            self.loop.call_soon(self.flush)
        return answer

    def flush(self) -> None:
        self.is_planned = False
        while self.waiting and self.idle:
            flight = self.fly(self.idle.pop(), self.texts[: 4 * CALLS_MAX], self.waiting[:CALLS_MAX])
            del self.texts[: 4 * CALLS_MAX], self.waiting[:CALLS_MAX]
            self.flights.add(task := asyncio.Task(flight, eager_start=True, loop=self.loop))
            task.add_done_callback(self.flights.discard)

    async def fly(self, redis: Any, texts: list[str], callers: list[asyncio.Future[str]]) -> None:
        pipeline = redis.pipeline(transaction=False)
        pipeline.evalsha(self.digest, 0, int(time.time() * 1000) + HOLD_MS, 1, json.dumps(texts))
        letters, _, synced = await pipeline.wait(1, 10_000).waitaof(1, 1, 10_000).execute()
        self.idle.append(redis)
        for caller, letter in zip(callers, letters.decode(), strict=True):
            caller.set_result(letter if all(synced) else "not synced")
        self.loop.call_soon(self.flush)


class Round:
    def __init__(self, stock: SluiceStock | BatchedValkey) -> None:
        self.stock = stock
        self.has_ended = False
        self.checkouts = self.sold = 0
        self.times: list[float] = []

    async def run(self, callers: int, length: float) -> None:
        began = time.monotonic()
        asyncio.get_running_loop().call_later(length, setattr, self, "has_ended", True)
        await asyncio.gather(*(self.buy() for _ in range(callers)))
        seconds = time.monotonic() - began
        self.times.sort()
        percentiles_ms = [1000 * self.times[int(len(self.times) * share)] for share in (0.5, 0.99)]
        print(self.checkouts, self.sold, 0, seconds, *percentiles_ms, flush=True)

    async def buy(self) -> None:
        while not self.has_ended:
            buyer = next(BUYERS)
            cart = f"2026-{SHOP}-{buyer}"
            user = f"buyer-{SHOP}-{buyer}@example.com"
            began = time.monotonic() if self.checkouts % TIMED_EVERY == 0 else 0
            self.checkouts += 1
            reference = await self.stock.hold(cart, user, PRODUCTS[buyer % len(PRODUCTS)])
            if began:
                self.times.append(time.monotonic() - began)
            if reference:
                await self.stock.settle(reference, f"pi_{cart}")
                self.sold += 1


async def main() -> None:
    stock = SluiceStock() if LIBRARY == "sluice" else BatchedValkey()
    while line := await asyncio.to_thread(sys.stdin.readline):
        _, callers, seconds = line.split()
        await Round(stock).run(int(callers), float(seconds))


asyncio.run(main())
