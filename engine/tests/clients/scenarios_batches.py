"""Calls that wait at the same moment share a request, and each still has its own rules."""

import asyncio
from collections import Counter
from collections.abc import Callable

import wire
from proxy import Passage, delay, deliver, lose_reply, lose_request, stall
from scenarios_faults import problem, rush
from servers import start_balancer, until
from stage import PATIENT_MS, Client, Stage, TooSlow, expect, outcome, scenario

# The requests that a lane has in flight.
BATCHES_MAX = 4
TRACE = "00-{:032x}-00f067aa0ba902b7-01"


def reserves(stage: Stage, count: int, **fields: object) -> list[dict]:
    return [
        {"call": "reserve", "product": stage.name, "user": f"{nth}@example.com", **fields}
        for nth in range(count)
    ]


def tally(replies: list[dict]) -> dict:
    return dict(Counter(map(outcome, replies)))


class Jam:
    """Holds the requests of reserves until `open`. Then batches meet `fault`."""

    def __init__(self, stage: Stage, fault: Callable = deliver) -> None:
        self.stage, self.fault = stage, fault
        self._is_open, self._fillers = asyncio.Event(), []
        stage.proxy.always("take", self._hold)

    async def fill(self, shop: Client) -> None:
        """Uses up the room of the lane, with reserves of another product."""
        for sent in range(1, BATCHES_MAX + 1):
            self._fillers.append(asyncio.create_task(shop.reserve(product="none")))
            await until(lambda sent=sent: self.stage.proxy.seen["take"] == sent)

    async def open(self) -> None:
        self._is_open.set()
        await asyncio.gather(*self._fillers)

    async def pass_together(self, shop: Client, calls: list[dict]) -> list[dict]:
        """Lets the calls gather in the client, and then go."""
        await self.fill(shop)
        replies = asyncio.create_task(shop.together(calls))
        await asyncio.sleep(self.stage.short_ms / 1000)
        await self.open()
        await replies
        if max(len(wire.calls(it)) for it in self.stage.proxy.messages) < len(calls):
            raise TooSlow
        return replies.result()

    async def _hold(self, passage: Passage) -> bytes | None:
        await self._is_open.wait()
        return await (self.fault if wire.calls(passage.message) else deliver)(passage)


def once(fault: Callable) -> Callable:
    faults = [fault]
    return lambda passage: (faults.pop() if faults else deliver)(passage)


@scenario(http_only=True, nodes="own")
async def a_bad_call_fails_alone_and_each_call_has_its_trace(stage: Stage) -> None:
    shop, calls = await stage.client(), reserves(stage, 9)
    selection = ["--from=end", f"--product={stage.name}", "--kind=reserved"]
    await stage.create_group(*selection)
    for nth, call in enumerate(calls):
        call |= {"id": f'{stage.name}/"ü\\😀-{nth}', "traceparent": TRACE.format(nth + 1)}
    calls[3]["quantity"] = 0
    calls[5]["traceparent"] = 'x"\r\nHost: y'
    replies = await Jam(stage).pass_together(shop, calls)
    assert tally(replies) == {"reserved": 8, "rejected:invalid": 1}, replies
    assert b"\r\nsluice-lane: take\r\n" in stage.proxy.messages[-1].lower()
    assert [it["id"] for it in replies] == [it["id"] for it in calls]
    calls.append({"id": stage.name, "traceparent": TRACE.format(99)})
    await shop.reserve("reserved", **calls[-1])
    del calls[5]["traceparent"], calls[3]
    events = (await stage.ask("POST", f"groups/{stage.name}/members/1/poll"))["events"]
    traces = [{it["id"]: it.get("traceparent") for it in each} for each in (calls, events)]
    assert traces[0] == traces[1], traces


@scenario(http_only=True)
async def a_refusal_after_a_lost_batch_counts_once_it_is_resolved(stage: Stage) -> None:
    shop = await stage.client()
    replies = await Jam(stage, once(delay)).pass_together(shop, reserves(stage, 30))
    assert tally(replies) == {"reserved": 10, "insufficient": 20}, replies
    refused = [it["id"] for it in replies if not it["ok"]]
    # The leader remembers its refusals too. Only the log shows that the next one would.
    port = wire.Http(stage.nodes[0].http)
    found = [await port.exchange(wire.request("GET", f"reservations/{id}", {})) for id in refused]
    unresolved = [it for it in found if b"unknown_reservation" in it]
    assert not unresolved, (
        f"wrong stock is possible: {len(unresolved)} refusals can still take units"
    )
    await shop.together([{"call": "cancel", "id": it["id"]} for it in replies if it["ok"]])
    await stage.stock()


@scenario(http_only=True, since="eeea3107")
async def a_batch_whose_answers_are_lost_or_mixed_up_takes_effect_once(stage: Stage) -> None:
    async def drop_one_answer(passage: Passage) -> bytes:
        batch = wire.document(await deliver(passage))
        return wire.response(200, batch | {"answers": batch["answers"][1:]})

    for held, fault in [
        (3, lose_reply),
        (6, drop_one_answer),
        (9, problem(503, "outcome_unknown")),
    ]:
        calls = reserves(stage, 4)
        calls[0]["quantity"] = 11
        stage.proxy.messages.clear()
        replies = await Jam(stage, once(fault)).pass_together(await stage.client(), calls)
        assert list(map(outcome, replies)) == ["insufficient"] + ["reserved"] * 3, replies
        await stage.stock(held=held)


@scenario(http_only=True)
async def a_rate_limit_applies_to_each_call(stage: Stage) -> None:
    await stage.nodes[0].command("sale", "put", stage.name, "--user-rate=1/m")
    await stage.ask("PUT", f"sales/{stage.name}/products/{stage.name}")
    await stage.ask("POST", f"sales/{stage.name}/open")
    calls = reserves(stage, 5) + reserves(stage, 5, user="bot")
    replies = await Jam(stage).pass_together(await stage.client(), calls)
    assert tally(replies[:5]) == {"reserved": 5}, replies
    assert tally(replies[5:]).keys() == {"reserved", "limited"}, replies


@scenario(http_only=True, since="eeea3107")
async def calls_for_one_id_keep_their_order(stage: Stage) -> None:
    shop, jam, order = await stage.client(), Jam(stage), {"id": stage.name}
    hold = asyncio.create_task(shop.reserve("reserved", **order))
    await until(lambda: stage.proxy.seen["take"])
    await shop.cancel("unavailable", timeout_ms=100, **order)
    paid = asyncio.create_task(shop.confirm("confirmed", **order))
    await shop.confirm("unknown_reservation", id=f"{stage.name}-other")
    assert (stage.proxy.seen["cancel"], stage.proxy.seen["confirm"]) == (0, 1)
    await jam.open()
    await asyncio.gather(hold, paid)
    # Threads start in no order.
    if not stage.driver.uses_threads:
        stage.proxy.plan("take", [lose_request, lose_reply])
        calls, ids = [], [f"{stage.name}-{nth}" for nth in range(3)]
        for id in ids:
            calls += reserves(stage, 1, id=id)
            calls += [{"call": "change", "id": id, "user": "0@example.com", "version": 2}]
            calls[-1]["items"] = stage.items(2)
            calls += [{"call": "confirm", "id": id, "version": 2}]
            calls += [{"call": "return_units", "order": id, "id": f"{id}-back"}]
            calls += [{"call": "resolve", "id": f"{id}-back"}]
            calls += [{"call": "show_reservation", "id": id}]
        statuses = list(map(outcome, await shop.together(calls)))
        assert statuses == ["reserved", "reserved", "confirmed", "done", "done", "confirmed"] * 3
    await stage.stock(sold=1)


@scenario(http_only=True)
async def a_read_delays_no_confirm_and_is_never_in_doubt(stage: Stage) -> None:
    shop, order = await stage.client(), {"id": stage.name}
    await shop.reserve("reserved", **order)
    stage.proxy.plan("read", [stall])
    read = asyncio.create_task(shop.show_order("confirmed", **order))
    await until(lambda: stage.proxy.seen["read"])
    await shop.confirm("confirmed", **order)
    stage.proxy.cut()
    await read
    stage.proxy.always("read", lose_reply)
    await shop.show_order("unavailable", timeout_ms=300, **order)


@scenario(http_only=True)
async def a_full_lane_delays_no_confirm_and_blames_no_node(stage: Stage) -> None:
    shop = await stage.client(calls_max=BATCHES_MAX + 3)
    first, second = [(await shop.reserve("reserved"))["id"] for _ in range(2)]
    jam = Jam(stage)
    await jam.fill(shop)
    late = await shop.reserve("unavailable", timeout_ms=100)
    assert "waited" in late["message"], late
    # Three may wait.
    calls = [asyncio.create_task(shop.reserve()) for _ in range(4)]
    [excess], _ = await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
    assert "already wait" in expect(excess.result(), "unavailable")["message"]
    await shop.confirm("confirmed", id=first)
    await shop.cancel("cancelled", id=second)
    await jam.open()
    assert tally(await asyncio.gather(*calls)) == {"reserved": 3, "unavailable": 1}
    assert not stage.proxy.seen["read"] and not stage.proxy.seen["resolve"]
    assert not any(late["id"].encode() in it for it in stage.proxy.messages)
    await stage.stock(held=3, sold=1)


@scenario(http_only=True)
async def a_deadline_ends_only_its_own_call(stage: Stage) -> None:
    async def wait_for_resolve(passage: Passage) -> bytes:
        await until(lambda: resolved)
        return await deliver(passage)

    async def note_resolve(passage: Passage) -> bytes:
        resolved.append(await deliver(passage))
        return resolved[-1]

    resolved, calls = [], reserves(stage, 3)
    calls[0]["timeout_ms"] = 3 * stage.short_ms
    stage.proxy.always("resolve", note_resolve)
    jam = Jam(stage, wait_for_resolve)
    # If the call has not left in time, no resolve comes.
    guard = asyncio.get_running_loop().call_later(6 * stage.short_ms / 1000, resolved.append, b"")
    # The other calls must outlast the first, however long its time is.
    patient_ms = calls[0]["timeout_ms"] + PATIENT_MS
    shop = await stage.client(timeout_ms=patient_ms, attempt_timeout_ms=patient_ms)
    replies = await jam.pass_together(shop, calls)
    guard.cancel()
    if resolved[0] == b"":
        raise TooSlow
    assert list(map(outcome, replies)) == ["aborted", "reserved", "reserved"], replies
    assert stage.proxy.seen["take"] == BATCHES_MAX + 1
    await stage.stock(held=2)


async def buy_without_batches(stage: Stage, status: int, body: dict | str) -> None:
    async def refuse(_: Passage) -> bytes:
        return wire.response(status, body)

    # The client learns it for each address.
    shop = await stage.client(nodes=stage.proxy.urls[:1])
    replies = await Jam(stage, refuse).pass_together(shop, reserves(stage, 5))
    assert tally(replies) == {"reserved": 5}, replies
    # Each call now has its own request, and they do not wait for each other.
    jam = Jam(stage, refuse)
    replies = asyncio.create_task(shop.together(reserves(stage, 20)))
    await until(lambda: stage.proxy.seen["take"] == 20)
    await jam.open()
    assert tally(await replies) == {"reserved": 5, "insufficient": 15}
    assert not stage.proxy.seen["resolve"]


@scenario(http_only=True)
async def a_released_server_gets_one_request_for_each_call(stage: Stage) -> None:
    detail = "this path does not exist: /openapi.json lists all paths"
    await buy_without_batches(stage, 404, {"status": 404, "code": "invalid", "detail": detail})


@scenario(http_only=True)
async def a_gateway_may_refuse_the_route_of_batches(stage: Stage) -> None:
    await buy_without_batches(stage, 403, "<html>Forbidden</html>")


@scenario(http_only=True, nodes="own")
async def a_burst_is_no_outage(stage: Stage) -> None:
    shop = await stage.client(nodes=[stage.nodes[0].http])
    product = await stage.put(f"{stage.name}-burst", 2400)
    replies = await shop.together(reserves(stage, 2000, product=product))
    replies += await shop.together(reserves(stage, 500, product=product), threads=True)
    assert tally(replies) == {"reserved": 2400, "insufficient": 100}
    await stage.stock(held=2400, product=product)


@scenario(http_only=True, nodes="cluster")
async def checkouts_without_the_proxy_outlast_the_leader(stage: Stage) -> None:
    async def buy(urls: list[str]) -> int:
        shop, sold = await stage.client(nodes=urls), 0
        while not crash.done():
            sold += len(await rush(shop, 8))
            has_begun.release()
            await asyncio.sleep(0.05)
        return sold + len(await rush(shop, 8))

    async def crash_when_both_buy() -> None:
        for _ in range(4):
            await has_begun.acquire()
        await stage.crash_leader()

    await stage.nodes[0].command("product", "restock", stage.name, "1000000")
    ways = [[it.http for it in stage.nodes], [await start_balancer(stage.nodes)]]
    has_begun = asyncio.Semaphore(0)
    crash = asyncio.create_task(crash_when_both_buy())
    sold = await asyncio.gather(*map(buy, ways))
    assert all(count % 8 == 0 for count in sold), sold
    await stage.stock(sold=sum(sold))
