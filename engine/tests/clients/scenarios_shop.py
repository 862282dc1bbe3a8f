"""The calls of a shop, on a healthy network."""

import asyncio
import glob
import time
import uuid

from driver import Driver
from proxy import lose_reply
from stage import Stage, expect, outcome, scenario


@scenario(since="0cc466a9")
async def checkout(stage: Stage) -> None:
    shop = await stage.client()
    held = await shop.hold("held", quantity=3)
    order, later = held["order"], int(held["deadline_ms"]) + 1000
    extended = await shop.extend("reserved", id=order, deadline_ms=later, ok=True)
    assert int(extended["deadline_ms"]) == later
    await shop.extend("too_long", id=order, deadline_ms=later + 10**8, ok=False)
    assert int((await shop.shop_paying("kept", reference=held["reference"]))["deadline_ms"]) > later
    assert int((await shop.hold("refused:insufficient", quantity=8))["items"][0]["free"]) == 7
    other = await shop.hold("held")
    await stage.stock(held=4)
    assert [(await shop.settle(held, "sold"))["repeated"] for _ in range(2)] == [False, True]
    assert (await shop.settle(held, "refund", payment="pi_2"))["reason"] == "paid_twice"
    await shop.cancel("confirmed", id=order, ok=False)
    await shop.cancel("cancelled", id=other["order"], ok=True)
    await shop.shop_paying("not_held", reference=other["reference"])
    assert (await shop.settle(other, "refund"))["reason"] == "cancelled"
    await shop.hold("refused:unknown_product", product="none")
    await stage.stock(sold=3)


@scenario(since="0cc466a9")
async def several_items_change_and_return(stage: Stage) -> None:
    shop, laces = await stage.client(), await stage.put(f"{stage.name}-laces")
    too_many = stage.items(1) + stage.items(11, laces)
    [failed] = (await shop.hold("refused:insufficient", items=too_many))["items"]
    assert (failed["product"], failed["reason"]) == (laces, "insufficient")
    await shop.hold("held", cart=stage.name, items=stage.items(1) + stage.items(2, laces))
    await stage.stock(held=2, product=laces)
    order = (await shop.buy(cart=stage.name, quantity=4))["order"]
    await stage.stock(product=laces)
    if not stage.driver.has_staff_calls:
        return
    back = await shop.return_units("done", order=order, items=stage.items(1), write_off=True, ok=True)
    assert uuid.UUID(back["id"]).version == 7
    await shop.return_units("not_sold", order=order, items=stage.items(4), ok=False)
    if not stage.driver.is_native:
        await shop.return_units("rejected:invalid", order=order, items=[])
    assert (await stage.stock(sold=3))["free"] == "6"
    rest = await shop.return_units("done", order=order, id=(await shop.new_id())["id"])
    assert int(rest["returned"]) == 3
    await stage.stock()


@scenario(since="0cc466a9")
async def texts_stay_texts(stage: Stage) -> None:
    shop = await stage.client()
    texts = [f"{stage.name}/ü +%2F\"\\?#{{id}}'😀", f" {stage.name}\r\nHost: x "]
    for text in texts:
        await stage.put(text)
        held = await shop.hold("held", product=text, user=text, cart=text, note=text, quantity=2)
        assert (await shop.settle(held, "sold", payment=text))["order"] == f"{text}#1"
        assert (await shop.shop_show("paid_cart", cart=text))["user"] == text
        back = await shop.return_units("done", order=held["order"], id=text, items=stage.items(1, text))
        assert back["id"] == text
        await stage.stock(sold=1, product=text)
    await shop.hold("held", user="007", cart=stage.name, note=texts[0])
    found = await stage.ask("GET", f"carts/{stage.name}")
    assert (found["user"], found["note"]) == ("007", texts[0])
    await shop.shop_show("empty_cart", cart="..")
    await shop.hold("rejected:invalid", "other", cart="")
    await shop.hold("rejected:invalid", "other", quantity=0)
    await stage.stock(held=1)


async def require_tickets(stage: Stage) -> None:
    await stage.apply("needs_ticket = true")
    await stage.ask("PUT", f"sales/{stage.name}/keys/1", secret="0123456789abcdef" * 4)
    await stage.start_drop()


@scenario(since="0cc466a9")
async def a_cart_uses_a_single_use_ticket_once(stage: Stage) -> None:
    shop = await stage.client()
    await require_tickets(stage)
    issued = await shop.ticket("done", sale=stage.name, user="ada", single_use=True, valid_ms=600_000)
    for status, units in [("refused:insufficient", 11), ("held", 1), ("held", 2)]:
        await shop.hold(status, cart=stage.name, quantity=units, ticket=issued["ticket"])
    await shop.hold("refused:bad_ticket", ticket=issued["ticket"])
    await stage.stock(held=2)


@scenario(since="0cc466a9")
async def tickets(stage: Stage) -> None:
    shop = await stage.client()
    await require_tickets(stage)
    await shop.hold("refused:bad_ticket")
    issued = await shop.ticket("done", sale=stage.name, user="ada", valid_ms=600_000, ok=True)
    for _ in range(2):
        await shop.hold("held", ticket=issued["ticket"])
    await stage.stock(held=2)


@scenario(since="0cc466a9")
async def waiting_room(stage: Stage) -> None:
    shop = await stage.client()

    async def join(user: str) -> dict:
        visitor = {"sale": stage.name, "user": user}
        return {**visitor, "place": (await shop.join("joined", **visitor, ok=True))["place"]}

    async def admit(visitor: dict) -> str:
        while outcome(claim := await shop.claim(**visitor)) in ("queueing", "place_passed"):
            if outcome(claim) == "place_passed":
                visitor |= await join(visitor["user"])
            await asyncio.sleep(0.1)
        return expect(claim, "admitted")["ticket"]

    opens = time.strftime("%FT%TZ", time.gmtime(time.time() + 3600))
    await stage.apply(f"opens = '{opens}'\nwaiting_room = {{ wave = '1s', ticket_time = '10m' }}")
    ada = await join("ada")
    await shop.claim("queueing", **ada, ok=False)
    await stage.start_drop()
    await shop.hold("held", ticket=await admit(ada))
    bob = await join("bob")
    ticket = await admit(bob)
    await shop.leave("done", **bob, ok=True)
    await shop.hold("refused:bad_ticket", user="bob", ticket=ticket)
    await stage.stock(held=1)


@scenario()
async def rate_limit(stage: Stage) -> None:
    shop = await stage.client()
    await stage.apply("user_rate = '1/m'")
    await stage.start_drop()
    held = 0
    while outcome(await shop.hold("held", "refused:limited")) == "held":
        held += 1
    await stage.stock(held=held)


async def buy_with_clock(stage: Stage, days: int) -> None:
    libraries = glob.glob("/usr/lib/*/faketime/libfaketimeMT.so.1")
    assert libraries, "install the package faketime"
    fake = {"LD_PRELOAD": libraries[0], "FAKETIME": f"{days:+}d"}
    fake |= {"FAKETIME_DONT_FAKE_MONOTONIC": "1", "FAKETIME_FORCE_MONOTONIC_FIX": "0"}
    stage.driver = await Driver(stage.driver.name, stage.driver.command, fake).start()
    shop = await stage.client()

    def days_off(reply: dict) -> int:
        return round((int(reply["id"][:12], 16) / 1000 - time.time()) / 86400)

    assert days_off(await shop.new_id()) == days
    parcel = {"order": (await shop.buy(quantity=2))["order"], "items": stage.items(1)}
    if stage.driver.is_native:
        # A request shows its id before it is sent, so the Rust client never replaces it.
        await shop.return_units("rejected:invalid" if days > 0 else "rejected:too_old", **parcel)
    stage.proxy.plan("return", [lose_reply])
    back = await shop.return_units("done", **parcel)
    assert days_off(back) == days_off(await shop.new_id()) == 0
    await stage.stock(sold=1)


@scenario(staff=True)
async def clock_is_ahead(stage: Stage) -> None:
    await buy_with_clock(stage, 3)


@scenario(staff=True)
async def clock_lags(stage: Stage) -> None:
    await buy_with_clock(stage, -3)


@scenario(http_only=True, staff=True)
async def old_id_of_the_caller_is_not_replaced(stage: Stage) -> None:
    shop = await stage.client()
    old = f"{int(time.time() - 86400) * 1000:012x}" + (await shop.new_id())["id"][12:]
    await shop.restock("rejected:too_old", product=stage.name, quantity=1, id=old)
    assert (await stage.stock())["free"] == "10"


@scenario(nodes="secure")
async def tls_and_tokens(stage: Stage) -> None:
    [node] = stage.nodes
    await node.command("product", "put", stage.name, "--stock=10", *node.login)
    url = node.native if stage.driver.is_native else node.http
    right = {"nodes": [url], "ca_file": node.ca_file, "token": node.tokens["buy"]}
    shop = await stage.client(**right)
    await shop.return_units("rejected:forbidden", order=(await shop.buy())["order"])
    stranger = await stage.client(**right | {"token": "sluice_" + "A" * 43})
    await stranger.hold("rejected:unauthenticated")
    other_name = await stage.proxy.alias(url)
    for wrong in [{"ca_file": node.wrong_ca_file}, {"nodes": [other_name]}]:
        refused = await (await stage.hasty_client(**right | wrong)).hold("unavailable")
        assert right["token"] not in refused["message"]
    found = await node.command("product", "show", stage.name, *node.login)
    assert (int(found["held"]), int(found["sold"])) == (0, 1)


@scenario(http_only=True)
async def a_url_may_end_with_the_version(stage: Stage) -> None:
    await (await stage.client(nodes=[f"{stage.proxy.urls[0]}/v1/"])).hold("held")


@scenario(http_only=True, staff=True)
async def an_empty_id_in_a_path_is_not_sent(stage: Stage) -> None:
    await (await stage.client()).cancel("other", id="")
    assert not stage.proxy.seen["cancel"]
