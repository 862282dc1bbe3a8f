"""The requests that a cart, a stock and a return need, and what their late copies do."""

import asyncio
import time
from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

import wire
from proxy import Passage, delay, deliver, lose_reply
from scenarios_batches import Jam
from servers import until
from stage import Stage, TooSlow, scenario

CARD = "card:0000000a-000000000000000b"


@contextmanager
def requests(stage: Stage, count: int) -> Iterator[None]:
    before = len(stage.proxy.messages)
    yield
    sent = stage.proxy.messages[before:]
    assert len(sent) == count, sent


@scenario(http_only=True, since="93e47def")
async def each_step_of_a_cart_is_one_request(stage: Stage) -> None:
    shop, cart = await stage.client(), {"cart": stage.name, "user": "ada"}
    with requests(stage, 9):
        await shop.confirm_cart("unknown_reservation", items=stage.items(1), ok=False, **cart)
        await shop.hold_cart("insufficient", items=stage.items(11), **cart)
        for units in (1, 1, 0, 3, 2):
            hold = await shop.hold_cart(items=stage.items(units), ok=True, **cart)
        await shop.confirm_cart("changed", items=stage.items(3), ok=False, **cart)
        sale = await shop.confirm_cart("confirmed", items=stage.items(2), keys=[CARD], **cart)
    assert (hold["id"], int(hold["version"])) == (sale["id"], 2) == (f"{stage.name}#2", 2)
    assert (await shop.show_order(id=sale["id"]))["keys"] == [CARD]
    await stage.stock(sold=2)


@scenario(http_only=True, since="93e47def")
async def carts_that_wait_share_a_request(stage: Stage) -> None:
    shop, jam = await stage.client(), Jam(stage)
    await jam.fill(shop)
    hold = partial(shop.hold_cart, "reserved", user="ada", items=stage.items(1))
    holds = asyncio.gather(*(hold(cart=f"{stage.name}-{nth}") for nth in range(10)))
    await asyncio.sleep(stage.short_ms / 1000)
    await jam.open()
    await holds
    if stage.proxy.seen["cart"] > 1:
        raise TooSlow
    await stage.stock(held=10)


@scenario(http_only=True, since="93e47def")
async def a_refused_login_leaves_the_hold_untouched(stage: Stage) -> None:
    shop = await stage.client()
    await stage.ask("PATCH", f"products/{stage.name}", per_user_limit=3)
    await shop.reserve("reserved", user="ada", quantity=3)
    hold = await shop.hold_cart("reserved", cart=stage.name, user="guest", items=stage.items(3))
    before = await shop.show_order("reserved", id=hold["id"])
    with requests(stage, 1):
        await shop.hold_cart("limit_reached", cart=stage.name, user="ada", items=stage.items(1))
    assert await shop.show_order(id=hold["id"]) == before


@scenario(http_only=True, since="93e47def")
async def a_cart_has_a_revision_and_terms(stage: Stage) -> None:
    shop = await stage.client()
    hold = partial(shop.hold_cart, cart=stage.name, user="ada")
    terms = {"note": "für", "keys": [CARD], "hold_ms": 400_000}
    held = await hold("reserved", items=stage.items(2), revision=5, **terms)
    assert int(held["deadline_ms"]) < time.time() * 1000 + 500_000
    order = await shop.show_order(id=held["id"])
    assert (order["note"], order["keys"]) == ("für", [CARD])
    with requests(stage, 1):
        older = await hold("changed", items=stage.items(1), revision=4, ok=False)
    assert int(older["revision"]) == 5
    await stage.stock(held=2)


@scenario(http_only=True, since="93e47def")
async def a_late_copy_does_not_undo_a_newer_cart(stage: Stage) -> None:
    hold = partial((await stage.client()).hold_cart, cart=stage.name, user="ada", ok=True)
    for earlier, later in [(1, 2), (0, 3), (4, 0)]:
        stage.proxy.plan("cart", [delay, lose_reply])
        await hold(items=stage.items(earlier))
        await hold(items=stage.items(later))
        await stage.stock(held=later)
    assert not stage.proxy.seen["resolve"] and not stage.proxy.seen["cancel"]


@scenario(http_only=True, since="93e47def")
async def an_overtaken_tab_succeeds_only_with_the_same_cart(stage: Stage) -> None:
    slow, fast, may_pass = await stage.client(), await stage.client(), asyncio.Semaphore(0)
    cart = {"cart": stage.name, "user": "ada"}

    async def wait(passage: Passage) -> bytes:
        await may_pass.acquire()
        return await deliver(passage)

    for units, status in [(2, "reserved"), (1, "changed")]:
        stage.proxy.plan("cart", [wait])
        first = asyncio.create_task(slow.hold_cart(status, items=stage.items(units), **cart))
        await until(lambda: stage.proxy.seen["cart"])
        await fast.hold_cart("reserved", items=stage.items(2), **cart)
        may_pass.release()
        await first
        await stage.stock(held=2)


@scenario(http_only=True, since="93e47def")
async def a_clock_that_is_ahead_does_not_block_a_cart(stage: Stage) -> None:
    shop, ahead_us = await stage.client(), int(time.time() + 3600) * 10**6
    await stage.ask("PUT", f"carts/{stage.name}", user="ada", items=[], sent_us=ahead_us)
    for units in (1, 2):
        with requests(stage, 2):
            await shop.hold_cart("reserved", cart=stage.name, user="ada", items=stage.items(units))
    await stage.stock(held=2)


@scenario(http_only=True, since="93e47def")
async def each_stock_is_one_request(stage: Stage) -> None:
    shop = await stage.client()
    await shop.reserve("reserved", quantity=2)
    with requests(stage, 20):
        for stock in [5, 12, 12, 2] * 5:
            answer = await shop.set_stock("done", product=stage.name, stock=stock, ok=True)
            assert int(answer["stock"]) == stock
    for stock, status, reached in [(7, "done", 7), (1, "insufficient", 2), (2, "done", 2)]:
        stage.proxy.plan("stock", [delay, lose_reply])
        answer = await shop.set_stock(status, product=stage.name, stock=stock)
        assert int(answer["stock"]) == reached
    await shop.set_stock("done", product=stage.name, stock=9)
    assert (await stage.stock(held=2))["stock"] == "9"


@scenario(http_only=True)
async def a_return_costs_no_more_after_attempts_were_given_up(stage: Stage) -> None:
    shop = await stage.client()
    parcel = {"order": stage.name, "key": "parcel", "items": stage.items(1)}
    await shop.basket("confirmed", id=stage.name, user="ada", items=stage.items(4), confirm=True)
    for _ in range(2):
        stage.proxy.always("take", delay)
        reply = await (await stage.hasty_client()).return_once(**parcel)
        stage.must_have_seen("take")
        assert reply["error"] == "outcome_unknown", reply
    stage.proxy.heal()
    assert (await shop.return_once("done", **parcel))["id"] == f"{stage.name}/parcel/1"
    assert not stage.proxy.seen["resolve"]
    await stage.stock(sold=3)


@scenario(http_only=True, nodes="own")
async def a_refused_return_or_exchange_is_no_error_when_repeated(stage: Stage) -> None:
    shop = await stage.client()
    with requests(stage, 4):
        for _ in range(2):
            await shop.return_units("not_sold", id="R", order="folded", items=stage.items(1))
            await shop.exchange("insufficient", id="X", order="folded", new_items=stage.items(11))


@scenario(http_only=True)
async def a_cluster_without_these_requests_gets_their_steps(stage: Stage) -> None:
    async def refuse(problem: dict, _: Passage) -> bytes:
        return wire.response(problem["status"], problem)

    old_node = {"status": 404, "code": "invalid"}
    in_upgrade = {"status": 409, "code": "needs_upgrade"}
    for problem in (old_node, in_upgrade):
        for kind in ("cart", "stock"):
            stage.proxy.always(kind, partial(refuse, problem))
        staff, shop = await stage.client(), await stage.client()
        hold = partial(shop.hold_cart, cart=stage.name, user="ada")
        for units in (1, 2):
            await staff.set_stock("done", product=stage.name, stock=5 + units)
            await hold("reserved", items=stage.items(units))
        assert stage.proxy.seen["cart"] == stage.proxy.seen["stock"] == 1
        await hold("rejected:needs_upgrade", items=stage.items(3), revision=9)
        assert (await stage.stock(held=2))["stock"] == "7"
