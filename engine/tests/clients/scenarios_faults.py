"""After each fault, the stock on the server must be what the client has said."""

import asyncio
import itertools
import random
from collections.abc import Callable

import wire
from proxy import (
    Passage,
    answer,
    cut_reply,
    delay,
    deliver,
    lose_reply,
    lose_request,
    outcome_of_node,
    repeat,
    stall,
)
from stage import PATIENT_MS, Client, Stage, expect, outcome, scenario

NO_ANSWER = ("unavailable", "outcome_unknown")


@scenario(since="0cc466a9")
async def each_call_takes_effect_once(stage: Stage) -> None:
    shop = await stage.client()
    for fault in (lose_reply, lose_request, cut_reply, repeat, delay):
        for kind in ("hold", "settle", "cancel", "return"):
            stage.proxy.plan(kind, itertools.cycle([fault, deliver]))
        unpaid = await shop.hold("held")
        await stage.stock(held=1)
        bob = {"cart": f"{stage.name}-{fault.__name__}", "user": "bob"}
        await shop.hold("held", quantity=3, **bob)
        held = await shop.hold("held", quantity=2, **bob)
        await shop.cancel("cancelled", id=unpaid["order"], ok=True)
        await shop.settle(held, "sold")
        await shop.return_units("done", order=held["order"], items=stage.items(1), ok=True)
        await stage.stock(sold=1)
        await shop.shop_take_back("taken_back", reference=held["reference"])
        await stage.stock()


async def time_out(stage: Stage, kind: str, fault: Callable, call: str, **fields: object) -> dict:
    """Makes a call whose attempts all meet the fault."""
    stage.proxy.always(kind, fault)
    reply = await getattr(await stage.hasty_client(), call)(**fields)
    stage.must_have_seen(kind)
    stage.proxy.heal()
    return expect(reply, "outcome_unknown")


@scenario()
async def a_release_stops_late_and_stalled_holds(stage: Stage) -> None:
    for fault in (delay, stall):
        cart = {"cart": f"{stage.name}-{fault.__name__}", "user": "ada"}
        await time_out(stage, "hold", fault, "hold", **cart)
        await (await stage.client()).shop_release("released", **cart)
        await stage.stock()


@scenario()
async def a_repeat_finds_the_hold(stage: Stage) -> None:
    await time_out(stage, "hold", lose_reply, "hold", cart=stage.name)
    held = await (await stage.client()).buy(cart=stage.name)
    assert held["order"] == f"{stage.name}#1"
    await stage.stock(sold=1)


@scenario()
async def a_lost_change_payment_and_return_stay_unknown(stage: Stage) -> None:
    shop = await stage.client()
    await shop.hold("held", cart=stage.name, revision=1)
    await time_out(stage, "hold", delay, "hold", cart=stage.name, quantity=3, revision=2)
    await stage.stock(held=3)
    held = await shop.shop_show("held_cart", cart=stage.name)
    await time_out(stage, "settle", delay, "settle", held=held)
    await stage.stock(sold=3)
    assert (await shop.settle(held, "sold"))["repeated"]
    parcel = {"reference": held["reference"], "id": f"{stage.name}-back", "items": stage.items(1)}
    await time_out(stage, "return", delay, "shop_take_back", **parcel)
    await stage.stock(sold=2)
    assert (await shop.shop_take_back("taken_back", **parcel))["repeated"]


@scenario(http_only=True, staff=True)
async def unknown_outcome_names_its_id(stage: Stage) -> None:
    shop, delivery = await stage.client(), {"product": stage.name, "quantity": 5}
    order = {"order": (await shop.buy(quantity=3))["order"], "items": stage.items(1)}
    for fault, sold, free in [(lose_reply, 2, "13"), (delay, 1, "19")]:
        for kind, call, fields in [("restock", "restock", delivery), ("return", "return_units", order)]:
            lost = await time_out(stage, kind, fault, call, **fields)
            await shop.call(call, "done", id=lost["id"], **fields)
        assert (await stage.stock(sold=sold))["free"] == free


def problem(status: int, code: str) -> object:
    return answer(status, {"status": status, "code": code, "detail": "", "retry_after_ms": 1})


@scenario(http_only=True)
async def a_gateway_cannot_hide_a_hold(stage: Stage) -> None:
    shop = await stage.client()
    plans = [
        [answer(502, "<html>"), answer(200, "{}"), answer(404, ""), answer(200, "null")],
        [problem(503, "outcome_unknown"), problem(503, "unavailable")],
        [lose_reply, problem(429, "limited")],
    ]
    for units, plan in enumerate(plans, 1):
        stage.proxy.plan("hold", plan)
        held = await shop.hold("held")
        await stage.stock(held=units)
    for kind in ("hold", "settle"):
        stage.proxy.plan(kind, [lose_reply, problem(403, "forbidden")])
    await shop.hold("outcome_unknown")
    await shop.settle(held, "outcome_unknown")
    await stage.stock(held=3, sold=1)


@scenario(http_only=True)
async def a_full_cluster_cannot_hide_a_hold(stage: Stage) -> None:
    shop, full = await stage.client(), {"status": 409, "code": "full", "detail": ""}
    stage.proxy.plan("hold", [lose_reply, outcome_of_node(409, full)])
    await shop.hold("outcome_unknown", quantity=3)
    await stage.stock(held=3)


@scenario(http_only=True)
async def later_servers_and_other_framings(stage: Stage) -> None:
    async def newer(passage: Passage) -> bytes:
        reply, added = await deliver(passage), {"later": [{"a": -1.5e30}, None]}
        return wire.body_of(wire.changed(passage.message, reply, lambda it: added | it))

    async def chunked(passage: Passage) -> bytes:
        chunks = b"".join(b"1\r\n%c\r\n" % byte for byte in await newer(passage))
        return b"HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n" + chunks + b"0\r\n\r\n"

    async def until_close(passage: Passage) -> None:
        passage.client.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" + await newer(passage))

    shop = await stage.client()
    for framing in (chunked, until_close):
        stage.proxy.plan("hold", [framing])
        held = await shop.hold("held")
        assert stage.proxy.seen["hold"] == 1
    for status, body in [(200, {"status": "later"}), (409, {"status": 409, "code": "later"})]:
        stage.proxy.plan("settle", [outcome_of_node(status, body)])
        await shop.settle(held, "outcome_unknown")
    await stage.stock(held=1, sold=1)


@scenario(http_only=True)
async def a_trickle_does_not_extend_the_timeout(stage: Stage) -> None:
    async def trickle(passage: Passage) -> None:
        passage.client.write(b"HTTP/1.1 200 OK\r\nContent-Length: 100000\r\n\r\n")
        while not passage.client.is_closing():
            passage.client.write(b" ")
            await asyncio.sleep(0.1)

    await time_out(stage, "hold", trickle, "hold")


@scenario()
async def moves_to_the_node_that_answers(stage: Stage) -> None:
    urls = [stage.proxy.dead_url, *stage.proxy.urls[:2]]
    shop = await stage.client(nodes=urls, attempt_timeout_ms=1500)
    for silent in (0, 1):
        stage.proxy.silent = {silent}
        stage.proxy.cut()
        await shop.hold("held")
    await stage.stock(held=2)


@scenario()
async def no_connection_means_nothing_was_done(stage: Stage) -> None:
    held = await (await stage.client()).hold("held")
    shop = await stage.client(nodes=[stage.proxy.dead_url], timeout_ms=200)
    await shop.hold("unavailable")
    await shop.settle(held, "unavailable")


@scenario()
async def fails_fast_and_recovers(stage: Stage) -> None:
    shop = await stage.client(timeout_ms=1500, attempt_timeout_ms=1000)
    stage.proxy.silent = {0, 1, 2}
    # A slow connect can also make one call unavailable.
    for _ in range(20):
        while outcome(await shop.cancel(*NO_ANSWER, id=stage.name)) != "unavailable":
            pass
    # A package that waited would send. The Rust client would exceed the time of a scenario.
    for _ in range(250 if stage.driver.is_native else 10):
        await shop.hold("unavailable")
    assert not stage.proxy.seen["hold"]
    stage.proxy.heal()
    while outcome(await shop.hold("held", *NO_ANSWER, cart=stage.name)) != "held":
        await asyncio.sleep(0.05)
    await stage.stock(held=1)


async def rush(shop: Client, buyers: int) -> list[str]:
    """Returns the references of those who have bought a unit."""

    async def buy(user: int) -> str | None:
        held = await shop.hold("held", "refused:insufficient", user=str(user))
        if outcome(held) == "held":
            await shop.settle(held, "sold")
        return held.get("reference")

    return list(filter(None, await asyncio.gather(*map(buy, range(buyers)))))


@scenario(since="0cc466a9")
async def a_rush_on_a_bad_network(stage: Stage) -> None:
    faults = [deliver, deliver, lose_request, lose_reply, cut_reply, repeat, delay]
    for kind in ("hold", "settle", "give_up"):
        stage.proxy.plan(kind, random.choices(faults, k=8 if stage.driver.is_native else 50))
    shop = await stage.client()
    winners = await rush(shop, 25)
    assert len(winners) == len(set(winners)) == 10
    # Now the delayed requests of those who were refused would find units.
    stage.proxy.heal()
    await asyncio.gather(*(shop.shop_take_back("taken_back", reference=it) for it in winners[:5]))
    await stage.stock(sold=5)


@scenario(nodes="cluster", since="0cc466a9")
async def the_leader_crashes_in_a_rush(stage: Stage) -> None:
    async def crash_before_reply(passage: Passage) -> None:
        await deliver(passage)
        await stage.crash_leader()

    stage.proxy.plan("hold", [crash_before_reply] * 5)
    # The crash waits for all scenarios on the cluster. The Rust client allows no longer timeout.
    shop = await stage.client(timeout_ms=PATIENT_MS * (1 if stage.driver.is_native else 3))
    assert len(await rush(shop, 15)) == 10
    await stage.stock(sold=10)


@scenario(nodes="cluster")
async def a_refusal_outlasts_its_leader(stage: Stage) -> None:
    shop, everything = await stage.client(), {"cart": stage.name, "user": "bob"}
    await shop.hold("held", quantity=10, **everything)
    stage.proxy.plan("hold", [delay])
    await shop.hold("refused:insufficient")
    await stage.crash_leader()
    await shop.shop_release("released", **everything)
    late = stage.proxy.delayed.pop()
    for node in stage.nodes:
        if stage.driver.is_native:
            await wire.Native(node.native).send(late.port.hello, late.message)
        else:
            await stage.proxy.send_late(wire.Http(node.http), late.message)
    await stage.stock()
