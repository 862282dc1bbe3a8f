"""Buys with the package or with redis-py, in tasks or in threads."""

import asyncio
import importlib
import itertools
import sys
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from typing import Any

import sluice

PRODUCTS = ["SNK-AIR-42", "LACES", "SOCKS"]
SKU = PRODUCTS[0]
MODE, LIBRARY, URL, *SCRIPTS = sys.argv[1:]
IS_ASYNC = MODE == "asyncio"
BUYERS = itertools.count()

# Takes the buyer and the order number. Its result equals `True` if it has got its units.
Job = Callable[[str, str], Any]


def with_sluice() -> dict[str, Job]:
    client = sluice.AsyncClient(URL) if IS_ASYNC else sluice.Client(URL)
    items = dict.fromkeys(PRODUCTS, 1)
    return {
        "reserve": lambda user, order: client.reserve(SKU, user, id=order),
        "basket": lambda user, order: client.basket(user, items, id=order),
    }


def with_redis() -> dict[str, Job]:
    assert importlib.import_module("redis.utils").HIREDIS_AVAILABLE
    library = importlib.import_module("redis.asyncio" if IS_ASYNC else "redis")
    run = library.Redis.from_url(URL).evalsha
    keys, prefixes = (
        (f"product:{SKU}", f"buyers:{SKU}", "events"),
        ("product:", "buyers:", "events"),
    )
    return {
        "reserve": lambda user, _: run(SCRIPTS[0], 3, *keys, user, 1, int(time.time() * 1000)),
        "basket": lambda user, _: run(
            SCRIPTS[1], 3, *prefixes, user, 1, int(time.time() * 1000), *PRODUCTS
        ),
    }


def check(result: sluice.Answer | int) -> None:
    if not (result == 1 if isinstance(result, int) else result.ok):
        raise RuntimeError(f"refused: {result}")


def in_thread(buy: Job, end: float) -> int:
    calls = 0
    while time.monotonic() < end:
        buyer = next(BUYERS)
        check(buy(f"buyer-{buyer}@example.com", f"2026-{buyer}"))
        calls += 1
    return calls


async def in_task(buy: Job, end: float) -> int:
    calls = 0
    while time.monotonic() < end:
        buyer = next(BUYERS)
        check(await buy(f"buyer-{buyer}@example.com", f"2026-{buyer}"))
        calls += 1
    return calls


async def in_tasks(buy: Job, end: float, callers: int) -> int:
    return sum(await asyncio.gather(*(in_task(buy, end) for _ in range(callers))))


def main() -> None:
    jobs = with_sluice() if LIBRARY == "sluice" else with_redis()
    with asyncio.Runner() as loop, ThreadPoolExecutor(10_000) as threads:
        for line in sys.stdin:
            job, count, seconds = line.split()
            buy, callers, end = jobs[job], int(count), time.monotonic() + float(seconds)
            if IS_ASYNC:
                calls = loop.run(in_tasks(buy, end, callers))
            else:
                calls = sum(threads.map(in_thread, [buy] * callers, [end] * callers))
            print(calls, flush=True)


main()
