"""The requests that a cart, a stock and a return need, and what their late copies do."""

from collections.abc import Iterator
from contextlib import contextmanager
from functools import partial

from proxy import delay, lose_reply
from scenarios_faults import time_out
from stage import Stage, scenario

CARD = "card:0000000a-000000000000000b"


@contextmanager
def requests(stage: Stage, count: int) -> Iterator[None]:
    before = len(stage.proxy.messages)
    yield
    sent = stage.proxy.messages[before:]
    assert len(sent) == count, sent


@scenario(http_only=True)
async def only_the_change_of_a_cart_takes_two_requests(stage: Stage) -> None:
    shop = await stage.client()
    hold = partial(shop.hold, cart=stage.name)
    with requests(stage, 3):
        await hold("refused:insufficient", quantity=11)
        for _ in range(2):
            await hold("held")
    with requests(stage, 2):
        held = await hold("held", quantity=2)
    with requests(stage, 1):
        sale = await shop.settle(held, "sold", keys=[CARD])
    assert held["order"] == sale["order"] == f"{stage.name}#1"
    assert (await shop.show_order(id=sale["order"]))["keys"] == [CARD]
    await stage.stock(sold=2)


@scenario(http_only=True, since="0cc466a9")
async def a_refused_login_leaves_the_hold_untouched(stage: Stage) -> None:
    shop = await stage.client()
    await stage.ask("PATCH", f"products/{stage.name}", per_user_limit=3)
    await shop.hold("held", user="ada", quantity=3)
    held = await shop.hold("held", cart=stage.name, user="guest", quantity=3)
    before = await shop.show_order("reserved", id=held["order"])
    await shop.hold("refused:limit_reached", cart=stage.name, user="ada")
    assert await shop.show_order(id=held["order"]) == before


@scenario(http_only=True, since="0cc466a9")
async def a_cart_has_a_revision_and_terms(stage: Stage) -> None:
    shop, cart = await stage.client(), {"cart": stage.name, "user": "ada"}
    await shop.hold("held", **cart)
    with requests(stage, 3):
        held = await shop.hold("held", quantity=2, revision=5, note="für", keys=[CARD], **cart)
        await shop.hold("refused:changed", revision=4, **cart)
        await shop.shop_release("refused:changed", revision=4, **cart)
    order = await shop.show_order(id=held["order"])
    assert (order["note"], order["keys"]) == ("für", [CARD])
    await stage.stock(held=2)


@scenario(http_only=True, since="0cc466a9", staff=True)
async def each_stock_is_one_request(stage: Stage) -> None:
    shop = await stage.client()
    await shop.hold("held", quantity=2)
    with requests(stage, 20):
        for stock in [5, 12, 12, 2] * 5:
            answer = await shop.set_stock("done", product=stage.name, stock=stock, ok=True)
            assert int(answer["stock"]) == stock
    for stock in [7, 2]:
        stage.proxy.plan("stock", [delay, lose_reply])
        answer = await shop.set_stock("done", product=stage.name, stock=stock)
        assert int(answer["stock"]) == stock
    await shop.set_stock("done", product=stage.name, stock=9)
    assert (await stage.stock(held=2))["stock"] == "9"


@scenario(http_only=True, staff=True)
async def a_refused_stock_stays_refused_after_a_lost_answer(stage: Stage) -> None:
    """The packages of 0.1.3 ask to resolve such a call, and so end in `outcome_unknown`."""
    shop = await stage.client()
    await shop.hold("held", quantity=2)
    await shop.set_stock("done", product=stage.name, stock=7)
    stage.proxy.plan("stock", [delay, lose_reply])
    answer = await shop.set_stock("insufficient", product=stage.name, stock=1)
    assert int(answer["stock"]) == 2
    await shop.set_stock("done", product=stage.name, stock=9)
    assert (await stage.stock(held=2))["stock"] == "9"


@scenario(http_only=True, staff=True)
async def a_return_keeps_its_id_after_calls_without_an_answer(stage: Stage) -> None:
    shop = await stage.client()
    order = (await shop.buy(quantity=4))["order"]
    parcel = {"order": order, "key": "parcel", "items": stage.items(1)}
    for _ in range(2):
        await time_out(stage, "return", delay, "return_once", **parcel)
    assert (await shop.return_once("done", **parcel))["id"] == f"{order}/parcel/1"
    await stage.stock(sold=3)


@scenario(http_only=True, nodes="own", staff=True)
async def a_refused_return_or_exchange_is_no_error_when_repeated(stage: Stage) -> None:
    shop = await stage.client()
    with requests(stage, 4):
        for _ in range(2):
            await shop.return_units("not_sold", id="R", order="folded#1", items=stage.items(1))
            await shop.exchange("insufficient", id="X", order="folded#1", new_items=stage.items(11))
