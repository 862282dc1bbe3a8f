"""The consumer loop. It may deliver an event again, and never skips one."""

import asyncio

import wire
from proxy import Passage, deliver, lose_reply, lose_request, repeat
from servers import until
from stage import Client, Stage, TooSlow, scenario

GAP = str(2**53 + 1), str(2**64 - 1)


async def prepare(stage: Stage, orders: int, *flags: str) -> list[str]:
    """Creates a group that has an event for each of the returned ids."""
    selection = ["--from=end", f"--product={stage.name}", "--kind=reserved", "--retry-delay=10ms"]
    await stage.create_group(*selection, *flags)
    shop = await stage.client()
    return [(await shop.hold("held", note="für"))["order"] for _ in range(orders)]


def consume(stage: Stage, worker: Client, **handler: object) -> asyncio.Task:
    return asyncio.create_task(worker.consume("", group=stage.name, **handler))


def handled(*workers: Client) -> list[str]:
    return list(dict.fromkeys(event["id"] for worker in workers for event in worker.events))


async def finish(stage: Stage, worker: Client, loop: asyncio.Task, last: str) -> dict:
    """Stops the loop when the server has the acknowledgement of the last order."""
    await until(lambda: last in handled(worker) or loop.done())
    assert not loop.done(), loop.result()
    group, sequence = f"groups/{stage.name}", max(int(it["sequence"]) for it in worker.events)
    while int((await stage.ask("GET", group))["cursor"]) < sequence:
        await asyncio.sleep(0.1)
    await worker.stop()
    await loop
    return await stage.ask("GET", group)


@scenario(since="0cc466a9")
async def a_failed_event_comes_again(stage: Stage) -> None:
    orders, worker = await prepare(stage, 4), await stage.client()
    stage.proxy.plan("poll", [lose_reply, lose_request])
    stage.proxy.plan("ack", [lose_request, lose_reply, repeat])
    loop = consume(stage, worker, fail_id=orders[1], fail_times=2)
    group = await finish(stage, worker, loop, orders[-1])
    assert (handled(worker), group["dead_letters"], group["members"]) == (orders, 0, 0)
    first = [str(worker.events[0][it]) for it in ("kind", "product", "user", "quantity", "note")]
    assert first == ["reserved", stage.name, "ada", "1", "für"]


@scenario(since="0cc466a9")
async def a_group_has_no_limit_of_attempts_unless_it_asks(stage: Stage) -> None:
    orders, worker = await prepare(stage, 3), await stage.client()
    loop = consume(stage, worker, fail_id=orders[1], fail_times=8)
    group = await finish(stage, worker, loop, orders[-1])
    assert (handled(worker), group["dead_letters"]) == (orders, 0)


@scenario()
async def a_dead_letter_is_redriven(stage: Stage) -> None:
    orders, worker = await prepare(stage, 3, "--max-attempts=2"), await stage.client()
    loop = consume(stage, worker, fail_id=orders[0], fail_times=1000)
    group = await finish(stage, worker, loop, orders[-1])
    assert (handled(worker), group["dead_letters"]) == (orders[1:], 1)
    await stage.nodes[0].command("dead", "redrive", stage.name, "--all")
    worker = await stage.client()
    assert (await finish(stage, worker, consume(stage, worker), orders[0]))["dead_letters"] == 0


@scenario()
async def a_stopped_worker_leaves_the_rest(stage: Stage) -> None:
    orders, first, second = await prepare(stage, 8), await stage.client(), await stage.client()
    loop = consume(stage, first, handler_ms=300)
    await until(lambda: first.events or loop.done())
    await first.stop()
    await loop
    orders.append((await second.hold("held"))["order"])
    await finish(stage, second, consume(stage, second), orders[-1])
    assert handled(first, second) == orders


@scenario()
async def a_handler_outlasts_the_session_timeout(stage: Stage) -> None:
    [order], worker = await prepare(stage, 1, "--session-timeout=2s"), await stage.client()
    await finish(stage, worker, consume(stage, worker, handler_ms=4000), order)


@scenario()
async def a_worker_outlasts_an_outage(stage: Stage) -> None:
    orders, worker = await prepare(stage, 1), await stage.client(timeout_ms=3000)
    loop = consume(stage, worker)
    await until(lambda: worker.events or loop.done())
    if loop.done():
        raise TooSlow from loop.exception()
    for kind in ("poll", "ack", "read", "cancel", "hello"):
        stage.proxy.always(kind, lose_request)
    stage.proxy.cut()
    while (await worker.cancel(id=stage.name)).get("error") != "unavailable":
        pass
    await asyncio.sleep(1.5)
    stage.proxy.heal()
    orders.append((await (await stage.client()).hold("held"))["order"])
    await finish(stage, worker, loop, orders[-1])
    assert handled(worker) == orders


@scenario(http_only=True)
async def a_failure_during_a_stop_makes_no_dead_letter(stage: Stage) -> None:
    async def stop_first(passage: Passage) -> bytes:
        await worker.stop()
        return await deliver(passage)

    [order], worker = await prepare(stage, 1, "--max-attempts=1"), await stage.client()
    stage.proxy.always("ack", stop_first)
    await consume(stage, worker, fail_id=order, fail_times=1)
    assert (await stage.ask("GET", f"groups/{stage.name}"))["dead_letters"] == 0


def replace_by_gap(stage: Stage, order: str) -> None:
    """A real gap needs a million events. Like a real one, this comes until it is acknowledged."""

    async def gap(passage: Passage) -> bytes:
        batch = wire.document(reply := await deliver(passage))
        if all(event["id"] != order for event in batch.get("events", [])):
            return reply
        lost = {"status": "gap", "events": [], "gap_from": GAP[0], "gap_to": GAP[1]}
        return wire.response(200, batch | lost)

    stage.proxy.always("poll", gap)


@scenario(http_only=True)
async def a_gap_or_a_missing_group_ends_the_loop(stage: Stage) -> None:
    worker = await stage.client()
    await worker.consume("rejected:unknown_group", group=stage.name)
    [order] = await prepare(stage, 1)
    replace_by_gap(stage, order)
    await worker.consume("gap", group=stage.name)
    failure = await worker.consume("other", group=stage.name, gap_ms=700, fail_id="gap")
    assert "fails" in failure["message"], failure
    # Neither loop has acknowledged the gap.
    stage.proxy.heal()
    await finish(stage, worker, consume(stage, worker), order)


@scenario(http_only=True)
async def on_gap_outlasts_the_session_timeout(stage: Stage) -> None:
    [lost], worker = await prepare(stage, 1, "--session-timeout=2s"), await stage.client()
    replace_by_gap(stage, lost)
    loop = consume(stage, worker, gap_ms=4000)
    await until(lambda: worker.events or loop.done())
    assert not loop.done(), loop.result()
    assert (str(worker.events[0]["first"]), str(worker.events[0]["last"])) == GAP
    # On a slow machine the gap can come again, and then covers the next order too.
    while handled(worker) == ["gap"] and not loop.done():
        order = (await worker.hold("held"))["order"]
        await worker.cancel("cancelled", id=order)
        await asyncio.sleep(0.5)
    await finish(stage, worker, loop, (await worker.hold("held"))["order"])


@scenario(http_only=True)
async def a_redriven_event_outlasts_the_session_timeout(stage: Stage) -> None:
    orders = await prepare(stage, 2, "--max-attempts=1", "--session-timeout=2s")
    worker = await stage.client()
    loop = consume(stage, worker, fail_id=orders[0], fail_times=99)
    assert (await finish(stage, worker, loop, orders[-1]))["dead_letters"] == 1
    await stage.nodes[0].command("dead", "redrive", stage.name, "--all")
    worker = await stage.client()
    loop = consume(stage, worker, handler_ms=4000)
    while (await stage.ask("GET", f"groups/{stage.name}"))["dead_letters"]:
        assert len(worker.events) < 6, "the event comes again for ever"
        await asyncio.sleep(0.2)
    await worker.stop()
    await loop
