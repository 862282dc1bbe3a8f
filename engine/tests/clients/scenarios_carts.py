"""The calls that name a goal: the hold of a cart, the stock of a product, and a return."""

import asyncio
from functools import partial

from stage import Stage, hold_call, scenario


@scenario(since="0cc466a9")
async def a_hold_follows_its_cart(stage: Stage) -> None:
    shop = await stage.client()
    hold = partial(shop.hold, cart=stage.name, user="guest")
    await hold("refused:insufficient", quantity=11)
    first = await hold("held", items=stage.items(1) + stage.items(1))
    assert (await hold("held", quantity=2))["reference"] == first["reference"]
    for _ in range(2):
        refused = await hold("refused:insufficient", quantity=11)
        assert int(refused["items"][0]["free"]) == 10
    await stage.stock(held=2)
    await hold("held", quantity=10)
    await stage.stock(held=10)
    await shop.shop_release("released", cart=stage.name, user="guest")
    await stage.stock()

    await hold("held", quantity=3)
    await stage.ask("PATCH", f"products/{stage.name}", per_user_limit=3)
    await shop.hold("held", user="ada")
    await hold("refused:limit_reached", user="ada", quantity=3)
    moved = await hold("held", user="ada", quantity=2)
    assert (await shop.shop_show("held_cart", cart=stage.name))["user"] == "ada"
    await shop.settle(moved, "sold")
    await hold("paid", user="ada", quantity=2)
    await shop.shop_take_back("taken_back", reference=moved["reference"])
    await hold("paid", user="ada")
    await stage.stock(held=1)


@scenario(since="0cc466a9")
async def tabs_share_one_hold_also_after_it_has_expired(stage: Stage) -> None:
    tabs = [await stage.client() for _ in range(3)]
    await stage.ask("PUT", f"carts/{stage.name}", user="ada", items=stage.items(1), tag=0, hold_ms=100)
    while (await tabs[0].shop_show(cart=stage.name))["status"] == "held_cart":
        await asyncio.sleep(0.05)
    holds = await asyncio.gather(*(tab.hold("held", cart=stage.name, quantity=4) for tab in tabs))
    assert {it["order"] for it in holds} == {f"{stage.name}#2"}
    await stage.stock(held=4)


@scenario(http_only=True, since="0cc466a9", staff=True)
async def a_stock_and_a_return_are_safe_to_repeat(stage: Stage) -> None:
    shops, product = [await stage.client() for _ in range(3)], {"product": stage.name}
    order = (await shops[0].buy(quantity=4))["order"]
    for stock in (15, 6, 15):
        await asyncio.gather(*(shop.set_stock("done", stock=stock, **product) for shop in shops))
        assert int((await stage.stock(sold=4))["stock"]) == stock
    await shops[0].set_stock("insufficient", stock=3, **product)
    await shops[0].cancel("tombstone", id=f"{order}/parcel/1")
    for shop in shops:
        await shop.return_once("done", order=order, key="parcel", items=stage.items(1))
    assert (await stage.stock(sold=3))["free"] == "1"
    await shops[0].set_stock("done", product=f"{stage.name}-new", stock=2)


@scenario(since="0cc466a9")
async def a_size_that_is_gone_does_not_spoil_the_cart(stage: Stage) -> None:
    shop, gone = await stage.client(), await stage.put(f"{stage.name}-gone", 0)
    await shop.hold("refused:insufficient", cart=stage.name, product=gone)
    first = await shop.hold("held", cart=stage.name)
    assert (await shop.hold("held", cart=stage.name))["order"] == first["order"]
    await stage.stock(held=1)


@scenario(http_only=True, since="0cc466a9", staff=True)
async def a_refused_return_is_refused_again(stage: Stage) -> None:
    shop = await stage.client()
    order = (await shop.buy())["order"]
    for _ in range(2):
        await shop.return_once("not_sold", order=order, key="parcel", items=stage.items(2))
    await stage.stock(sold=1)


@scenario(http_only=True, staff=True)
async def a_return_is_found_after_its_blocked_ids_are_forgotten(stage: Stage) -> None:
    shop = await stage.client()
    order = (await shop.buy(quantity=4))["order"]
    parcel = {"order": order, "items": stage.items(1)}
    await shop.return_units("done", id=f"{order}/parcel/3", **parcel)
    assert (await shop.return_once("done", key="parcel", **parcel))["repeated"]
    await shop.return_once("done", key="another", **parcel)
    await stage.stock(sold=2)


@scenario(http_only=True, since="0cc466a9")
async def many_carts_are_held_at_once(stage: Stage) -> None:
    shop, call = await stage.client(), hold_call(stage.name)
    names = [f"{stage.name}/ü#{nth}" for nth in range(9)] + [stage.name.ljust(122, "-")]
    replies = await shop.together([call | {"cart": name} for name in names], threads=True)
    assert [it.get("order") for it in replies] == [f"{it}#1" for it in names], replies
    await stage.stock(held=10)
