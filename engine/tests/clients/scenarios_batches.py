"""Calls that wait at the same moment share a request, and each still has its own rules."""

import asyncio
from collections import Counter
from collections.abc import Callable

import wire
from proxy import Passage, delay, deliver, lose_reply, lose_request, stall
from scenarios_faults import problem, rush
from servers import start_balancer, until
from stage import (
    PATIENT_MS,
    Client,
    Stage,
    TooSlow,
    expect,
    hold_call,
    outcome,
    scenario,
)

# The requests that a lane has in flight.
BATCHES_MAX = 4
TRACE = "00-{:032x}-00f067aa0ba902b7-01"


def holds(stage: Stage, count: int, product: str = "", **fields: object) -> list[dict]:
    users = (f"{nth}@example.com" for nth in range(count))
    return [hold_call(product or stage.name) | {"user": user, **fields} for user in users]


def tally(replies: list[dict]) -> dict:
    return dict(Counter(map(outcome, replies)))


class Jam:
    """Stops the requests with holds until `open`. Then those with several meet `fault`."""

    def __init__(self, stage: Stage, fault: Callable = deliver) -> None:
        self.stage, self.fault = stage, fault
        self._is_open, self._fillers = asyncio.Event(), []
        stage.proxy.always("hold", self._stop)

    async def fill(self, shop: Client) -> None:
        """Uses up the room of the lane, with holds of another product."""
        for sent in range(1, BATCHES_MAX + 1):
            self._fillers.append(asyncio.create_task(shop.hold(product="none")))
            await until(lambda sent=sent: self.stage.proxy.seen["hold"] == sent)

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
        self.must_have_seen_batch(len(calls))
        return replies.result()

    def must_have_seen_batch(self, calls: int) -> None:
        if max(len(wire.calls(it)) for it in self.stage.proxy.messages) < calls:
            raise TooSlow

    async def _stop(self, passage: Passage) -> bytes | None:
        await self._is_open.wait()
        return await (self.fault if len(wire.calls(passage.message)) > 1 else deliver)(passage)


def once(fault: Callable) -> Callable:
    faults = [fault]
    return lambda passage: (faults.pop() if faults else deliver)(passage)


@scenario(http_only=True, nodes="own")
async def a_bad_call_fails_alone_and_each_call_has_its_trace(stage: Stage) -> None:
    shop, calls = await stage.client(), holds(stage, 9)
    selection = ["--from=end", f"--product={stage.name}", "--kind=reserved"]
    await stage.create_group(*selection)
    for nth, call in enumerate(calls):
        call |= {"cart": f'{stage.name}/"ü\\😀-{nth}', "traceparent": TRACE.format(nth + 1)}
    calls[3]["note"] = "x" * 257
    calls[5]["traceparent"] = 'x"\r\nHost: y'
    replies = await Jam(stage).pass_together(shop, calls)
    assert tally(replies) == {"held": 8, "rejected:invalid": 1}, replies
    assert b"\r\nsluice-lane: take\r\n" in stage.proxy.messages[-1].lower()
    del calls[5]["traceparent"], calls[3], replies[3]
    assert [it["order"] for it in replies] == [f"{it['cart']}#1" for it in calls]
    calls.append({"cart": stage.name, "traceparent": TRACE.format(99)})
    await shop.hold("held", **calls[-1])
    events = (await stage.ask("POST", f"groups/{stage.name}/members/1/poll"))["events"]
    traces = {it["id"]: it.get("traceparent") for it in events}
    assert traces == {f"{it['cart']}#1": it.get("traceparent") for it in calls}, traces


@scenario(http_only=True)
async def a_refusal_after_a_lost_batch_stays_true(stage: Stage) -> None:
    shop = await stage.client()
    replies = await Jam(stage, once(delay)).pass_together(shop, holds(stage, 30))
    assert tally(replies) == {"held": 10, "refused:insufficient": 20}, replies
    await shop.together([{"call": "cancel", "id": it["order"]} for it in replies if "order" in it])
    await stage.stock()


@scenario(http_only=True, since="0cc466a9")
async def a_batch_whose_answers_are_lost_or_mixed_up_takes_effect_once(stage: Stage) -> None:
    async def drop_one_answer(passage: Passage) -> bytes:
        reply = await deliver(passage)
        return wire.changed(passage.message, reply, lambda it: it | {"answers": it["answers"][1:]})

    for held, fault in [
        (3, lose_reply),
        (6, drop_one_answer),
        (9, problem(503, "outcome_unknown")),
    ]:
        calls = holds(stage, 4)
        calls[0]["items"] = stage.items(11)
        stage.proxy.messages.clear()
        replies = await Jam(stage, once(fault)).pass_together(await stage.client(), calls)
        assert list(map(outcome, replies)) == ["refused:insufficient"] + ["held"] * 3, replies
        await stage.stock(held=held)


@scenario(http_only=True)
async def a_rate_limit_applies_to_each_call(stage: Stage) -> None:
    await stage.apply("user_rate = '1/m'")
    await stage.start_drop()
    calls = holds(stage, 5) + holds(stage, 5, user="bot")
    replies = await Jam(stage).pass_together(await stage.client(), calls)
    assert tally(replies[:5]) == {"held": 5}, replies
    assert tally(replies[5:]).keys() == {"held", "refused:limited"}, replies


@scenario(http_only=True, since="0cc466a9")
async def calls_for_one_cart_keep_their_order(stage: Stage) -> None:
    shop, jam, cart = await stage.client(), Jam(stage), {"cart": stage.name, "user": "ada"}
    first = asyncio.create_task(shop.hold("held", **cart))
    await until(lambda: stage.proxy.seen["hold"])
    await shop.shop_release("unavailable", timeout_ms=100, **cart)
    second = asyncio.create_task(shop.hold("held", quantity=2, **cart))
    await shop.shop_show("empty_cart", cart=f"{stage.name}-other")
    assert stage.proxy.seen["hold"] == 1
    await jam.open()
    await asyncio.gather(first, second)
    await stage.stock(held=2)
    # Threads start in no order.
    if stage.driver.uses_threads:
        return
    stage.proxy.plan("hold", [lose_request, lose_reply])
    calls = []
    for nth in range(3):
        cart = {"cart": f"{stage.name}-{nth}", "user": "ada"}
        calls += [hold_call(stage.name, 2) | cart, {"call": "shop_release", **cart}]
        calls += [hold_call(stage.name) | cart, {"call": "shop_show", "cart": cart["cart"]}]
    statuses = list(map(outcome, await shop.together(calls)))
    assert statuses == ["held", "released", "held", "held_cart"] * 3
    await stage.stock(held=5)


@scenario(http_only=True, staff=True)
async def calls_for_one_id_keep_their_order(stage: Stage) -> None:
    async def wait(passage: Passage) -> bytes:
        await may_pass.wait()
        return await deliver(passage)

    shop, may_pass = await stage.client(), asyncio.Event()
    order, back = (await shop.buy())["order"], f"{stage.name}-back"
    stage.proxy.plan("return", [wait])
    returned = asyncio.create_task(shop.return_units("done", order=order, id=back))
    await until(lambda: stage.proxy.seen["return"])
    for id in (order, back):
        await shop.show_reservation("unavailable", id=id, timeout_ms=100)
    assert not stage.proxy.seen["read"]
    may_pass.set()
    await asyncio.gather(returned, shop.show_reservation("done", id=back))
    await stage.stock()


@scenario(http_only=True)
async def a_read_delays_no_hold_and_is_never_in_doubt(stage: Stage) -> None:
    shop, cart = await stage.client(), {"cart": stage.name}
    stage.proxy.plan("read", [stall])
    read = asyncio.create_task(shop.shop_show("held_cart", **cart))
    await until(lambda: stage.proxy.seen["read"])
    await shop.hold("held", **cart)
    stage.proxy.cut()
    await read
    stage.proxy.always("read", lose_reply)
    await shop.shop_show("unavailable", timeout_ms=300, **cart)


@scenario(http_only=True)
async def a_full_lane_delays_no_payment_and_blames_no_node(stage: Stage) -> None:
    shop = await stage.client(calls_max=BATCHES_MAX + 3)
    first, second = [await shop.hold("held") for _ in range(2)]
    jam = Jam(stage)
    await jam.fill(shop)
    late = await shop.hold("unavailable", cart="too-late", timeout_ms=100)
    assert "waited" in late["message"], late
    # Three may wait.
    calls = [asyncio.create_task(shop.hold()) for _ in range(4)]
    [excess], _ = await asyncio.wait(calls, return_when=asyncio.FIRST_COMPLETED)
    assert "already wait" in expect(excess.result(), "unavailable")["message"]
    await shop.settle(first, "sold")
    await shop.cancel("cancelled", id=second["order"])
    await jam.open()
    assert tally(await asyncio.gather(*calls)) == {"held": 3, "unavailable": 1}
    assert not stage.proxy.seen["read"]
    assert not any(b"too-late" in it for it in stage.proxy.messages)
    await stage.stock(held=3, sold=1)


@scenario(http_only=True)
async def a_deadline_ends_only_its_own_call(stage: Stage) -> None:
    async def outlast_hasty_call(passage: Passage) -> bytes:
        await asyncio.wait([hasty])
        return await deliver(passage)

    # The other calls must outlast the hasty one, however long its time is.
    hasty_ms = 3 * stage.short_ms
    patient_ms = hasty_ms + PATIENT_MS
    shop = await stage.client(timeout_ms=patient_ms, attempt_timeout_ms=patient_ms)
    jam = Jam(stage, outlast_hasty_call)
    await jam.fill(shop)
    hasty = asyncio.create_task(shop.hold(timeout_ms=hasty_ms))
    others = asyncio.gather(shop.hold("held"), shop.hold("held"))
    await asyncio.sleep(stage.short_ms / 1000)
    await asyncio.gather(jam.open(), hasty, others)
    jam.must_have_seen_batch(3)
    expect(hasty.result(), "outcome_unknown")
    assert stage.proxy.seen["hold"] == BATCHES_MAX + 1
    await stage.stock(held=3)


@scenario(http_only=True, staff=True)
async def a_gateway_may_refuse_the_route_of_batches(stage: Stage) -> None:
    async def refuse(_: Passage) -> bytes:
        return wire.response(403, "<html>Forbidden</html>")

    async def refuse_batches(passage: Passage) -> bytes:
        return await (refuse if wire.calls(passage.message) else deliver)(passage)

    # The client learns it for each address.
    shop = await stage.client(nodes=stage.proxy.urls[:1])
    orders = [(await shop.hold("held"))["order"] for _ in range(10)]
    stage.proxy.always("cancel", refuse_batches)
    while not any(len(wire.calls(it)) > 1 for it in stage.proxy.messages):
        replies = await shop.together([{"call": "cancel", "id": it} for it in orders])
        assert tally(replies) == {"cancelled": 10}, replies
    # A frame has no other way.
    stage.proxy.always("hold", refuse)
    assert "refused the request with HTTP 403" in (await shop.hold("outcome_unknown"))["message"]
    await stage.stock()


@scenario(http_only=True, nodes="own")
async def a_burst_is_no_outage(stage: Stage) -> None:
    shop = await stage.client(nodes=[stage.nodes[0].http])
    product = await stage.put(f"{stage.name}-burst", 2400)
    replies = await shop.together(holds(stage, 2000, product=product))
    replies += await shop.together(holds(stage, 500, product=product), threads=True)
    assert tally(replies) == {"held": 2400, "refused:insufficient": 100}
    await stage.stock(held=2400, product=product)


@scenario(http_only=True, nodes="cluster")
async def checkouts_without_the_proxy_outlast_the_leader(stage: Stage) -> None:
    async def buy(urls: list[str]) -> int:
        shop, sold = await stage.client(nodes=urls), 0
        while not crash.done():
            sold += len(await rush(shop, 8))
            has_begun.release()
            await asyncio.sleep(0.2)
        return sold + len(await rush(shop, 8))

    async def crash_when_both_buy() -> None:
        for _ in range(4):
            await has_begun.acquire()
        await stage.crash_leader()

    await stage.nodes[0].command("product", "restock", stage.name, "1000000", "--delivery=DN-1")
    ways = [[it.http for it in stage.nodes], [await start_balancer(stage.nodes)]]
    has_begun = asyncio.Semaphore(0)
    crash = asyncio.create_task(crash_when_both_buy())
    sold = await asyncio.gather(*map(buy, ways))
    assert all(count % 8 == 0 for count in sold), sold
    await stage.stock(sold=sum(sold))
