"""Lets the suite in engine/tests/clients use the plain client, or with --async the other one."""

import asyncio
import dataclasses
import json
import logging
import os
import re
import sys
import threading
import time
from concurrent.futures import ThreadPoolExecutor
from contextvars import ContextVar
from types import SimpleNamespace

import sluice

IS_ASYNC = "--async" in sys.argv
OUTPUT = threading.Lock()
# A `Shop` has no option for it.
TRACE = ContextVar("traceparent", default=None)
clients = {}
logging.disable()


def say(n: int, **fields: object) -> None:
    with OUTPUT:
        print(json.dumps({"n": n, **fields}), flush=True)


def handler_of(n: int, fail_id: str = "", fail_times: int = 0, handler_ms: int = 0) -> object:
    def finish(event: sluice.Event) -> None:
        nonlocal fail_times
        if event.id == fail_id and fail_times:
            fail_times -= 1
            raise RuntimeError("the handler fails")
        say(n, event=vars(event))

    def block(event: sluice.Event) -> None:
        time.sleep(handler_ms / 1000)
        finish(event)

    async def wait(event: sluice.Event) -> None:
        await asyncio.sleep(handler_ms / 1000)
        finish(event)

    return wait if IS_ASYNC else block


def on_gap_of(n: int, gap_ms: int | None, fails: bool) -> object:
    handler = handler_of(n, "gap", int(fails), gap_ms)

    def on_gap(first: int, last: int) -> object:
        return handler(SimpleNamespace(id="gap", sequence=0, first=first, last=last))

    return None if gap_ms is None else on_gap


async def execute(n: int, client: str, call: str, **fields: object) -> dict:
    if call == "open":
        for name in ("timeout", "attempt_timeout"):
            fields[name] = fields.pop(f"{name}_ms") / 1000
        opened = (sluice.AsyncClient if IS_ASYNC else sluice.Client)(**fields, trace=TRACE.get)
        clients[client] = opened, threading.Event()
        return {}
    opened, stop = clients[client]
    if call == "stop":
        stop.set()
        return {}
    if call == "new_id":
        return {"id": opened.new_id()}
    if call == "consume":
        on_gap = on_gap_of(n, fields.pop("gap_ms", None), fields.get("fail_id") == "gap")
        fields = {"group": fields.pop("group"), "handler": handler_of(n, **fields), "stop": stop}
        fields["on_gap"] = on_gap
    if call == "together":
        calls = (reply(n=n, client=client, **it) for it in fields["calls"])
        return {"replies": await asyncio.gather(*calls)}
    if call.startswith("shop_"):
        TRACE.set(fields.pop("traceparent", None))
        shop = (sluice.AsyncShop if IS_ASYNC else sluice.Shop)(opened)
        method, fields = getattr(shop, call.removeprefix("shop_")), typed(fields)
        result = await (method(**fields) if IS_ASYNC else asyncio.to_thread(method, **fields))
        return {"status": kind_of(result), **dataclasses.asdict(result)}
    method, fields = getattr(opened, call), typed(fields)
    if call.startswith("list_"):
        listing = method(**fields)
        found = [it async for it in listing] if IS_ASYNC else await asyncio.to_thread(list, listing)
        return {"entries": list(map(plain, found))}
    answer = await (method(**fields) if IS_ASYNC else asyncio.to_thread(method, **fields))
    return {} if answer is None else plain(answer)


def typed(fields: dict) -> dict:
    for name in fields.keys() & {"items", "new_items", "draws"}:
        fields[name] = ((item["product"], item["quantity"]) for item in fields[name])
    if "timeout_ms" in fields:
        fields["timeout"] = fields.pop("timeout_ms") / 1000
    return fields


def plain(value: object) -> object:
    if isinstance(value, tuple):
        return list(map(plain, value))
    if dataclasses.is_dataclass(value):
        return {name: plain(it) for name, it in vars(value).items() if it is not None}
    return value


def kind_of(value: object) -> str:
    return re.sub(r"\B(?=[A-Z])", "_", type(value).__name__).lower()


async def reply(**command: object) -> dict:
    try:
        return await execute(**command)
    except sluice.SluiceError as error:
        status = error.answer.status if isinstance(error, sluice.Rejected) else None
        return {"error": kind_of(error), "id": error.id, "status": status, "message": str(error)}
    except Exception as error:  # noqa: BLE001
        return {"error": "other", "message": repr(error)}


async def answer(command: dict) -> None:
    say(command["n"], **await reply(**command))


async def main() -> None:
    asyncio.get_running_loop().set_default_executor(ThreadPoolExecutor(200))
    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            tasks.create_task(answer(json.loads(line)))
        os._exit(0)


asyncio.run(main())
