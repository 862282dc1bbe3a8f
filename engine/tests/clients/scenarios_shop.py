"""The calls of a shop, on a healthy network."""

import asyncio
import glob
import time
import uuid

from driver import Driver
from proxy import lose_reply
from stage import Stage, expect, outcome, scenario


@scenario(since="856d6e24")
async def checkout(stage: Stage) -> None:
    shop = await stage.client()
    hold = await shop.reserve("reserved", quantity=3, hold_ms=400_000, ok=True)
    assert uuid.UUID(hold["id"]).version == 7
    assert int(hold["deadline_ms"]) < time.time() * 1000 + 500_000
    later = int(hold["deadline_ms"]) + 1000
    extended = await shop.extend("reserved", id=hold["id"], deadline_ms=later, ok=True)
    assert int(extended["deadline_ms"]) == later
    await shop.extend("too_long", id=hold["id"], deadline_ms=later + 10**8, ok=False)
    assert int((await shop.reserve("insufficient", quantity=8, ok=False))["free"]) == 7
    other = await shop.reserve("reserved", id=(await shop.new_id())["id"])
    await stage.stock(held=4)
    await shop.confirm("confirmed", id=hold["id"], ok=True)
    await shop.cancel("confirmed", id=hold["id"], ok=False)
    await shop.cancel("cancelled", id=other["id"], ok=True)
    await shop.confirm("cancelled", id=other["id"], ok=False)
    await shop.resolve("confirmed", id=hold["id"], ok=True)
    await shop.resolve("tombstone", id=stage.name, ok=False)
    await shop.reserve("unknown_product", product="none", ok=False)
    await stage.stock(sold=3)


@scenario(since="856d6e24")
async def basket_change_and_return(stage: Stage) -> None:
    shop, laces = await stage.client(), await stage.put(f"{stage.name}-laces")
    too_many = stage.items(1) + stage.items(11, laces)
    [failed] = (await shop.basket("insufficient", user="ada", items=too_many))["failed_items"]
    assert (failed["product"], failed["status"]) == (laces, "insufficient")
    cart = stage.items(1) + stage.items(2, laces)
    order = (await shop.basket("reserved", user="ada", items=cart, ok=True))["id"]
    await stage.stock(held=2, product=laces)
    await shop.change("reserved", id=order, user="ada", items=stage.items(4), version=2, ok=True)
    await stage.stock(product=laces)
    assert int((await shop.confirm("changed", id=order, version=1, ok=False))["version"]) == 2
    await shop.confirm("confirmed", id=order, version=2)
    await shop.return_units("done", order=order, items=stage.items(1), write_off=True, ok=True)
    await shop.return_units("not_sold", order=order, items=stage.items(4), ok=False)
    if not stage.driver.is_native:
        await shop.return_units("rejected:invalid", order=order, items=[])
    assert (await stage.stock(sold=3))["free"] == "6"
    assert int((await shop.return_units("done", order=order))["returned"]) == 3
    await shop.basket("confirmed", user="bob", items=stage.items(2), confirm=True, ok=True)
    await stage.stock(sold=2)


@scenario(since="856d6e24")
async def texts_stay_texts(stage: Stage) -> None:
    shop = await stage.client()
    texts = [f"{stage.name}/ü +%2F\"\\?#{{id}}'😀", f" {stage.name}\r\nHost: x "]
    for text in texts:
        await stage.put(text)
        hold = await shop.reserve("reserved", product=text, user=text, id=text, note=text)
        assert hold["id"] == text
        await shop.confirm("confirmed", id=text)
        await stage.stock(sold=1, product=text)
    await shop.reserve("reserved", user="007", id=stage.name, note=texts[0])
    found = await stage.ask("GET", f"reservations/{stage.name}")
    assert (found["user"], found["note"]) == ("007", texts[0])
    await shop.confirm("unknown_reservation", id="..")
    await shop.reserve("rejected:invalid", "other", id="")
    await shop.reserve("rejected:invalid", quantity=0)
    await stage.stock(held=1)


async def require_tickets(stage: Stage) -> None:
    sale = f"sales/{stage.name}"
    await stage.ask("PUT", sale, requires_ticket=True)
    await stage.ask("PUT", f"{sale}/keys/1", secret="0123456789abcdef" * 4)
    await stage.ask("PUT", f"{sale}/products/{stage.name}")
    await stage.ask("POST", f"{sale}/open")


@scenario(http_only=True)
async def a_cart_uses_a_single_use_ticket_once(stage: Stage) -> None:
    shop = await stage.client()
    await require_tickets(stage)
    issued = await shop.ticket("done", sale=stage.name, user="ada", single_use=True, valid_ms=600_000)
    buyer = {"user": "ada", "ticket": issued["ticket"]}
    for status, units in [("insufficient", 11), ("reserved", 1), ("reserved", 2)]:
        await shop.hold_cart(status, cart=stage.name, items=stage.items(units), **buyer)
    await shop.hold_cart("bad_ticket", cart=f"{stage.name}-2", items=stage.items(1), **buyer)
    await stage.stock(held=2)


@scenario(since="856d6e24")
async def tickets(stage: Stage) -> None:
    shop = await stage.client()
    await require_tickets(stage)
    await shop.reserve("bad_ticket", ok=False)
    for single_use, held in [(True, 1), (False, 3)]:
        terms = {"single_use": single_use, "valid_ms": 600_000}
        issued = await shop.ticket("done", sale=stage.name, user="ada", ok=True, **terms)
        await shop.reserve("reserved", ticket=issued["ticket"])
        await shop.reserve("reserved", ticket=issued["ticket"])
        await stage.stock(held=held)


@scenario(since="856d6e24")
async def line(stage: Stage) -> None:
    shop, sale = await stage.client(), f"sales/{stage.name}"

    async def join(user: str) -> dict:
        visitor = {"sale": stage.name, "user": user}
        return {**visitor, "place": (await shop.join("joined", **visitor, ok=True))["place"]}

    async def admit(visitor: dict) -> str:
        while outcome(claim := await shop.claim(**visitor)) in ("queueing", "place_passed"):
            if outcome(claim) == "place_passed":
                visitor |= await join(visitor["user"])
            await asyncio.sleep(0.1)
        return expect(claim, "admitted")["ticket"]

    await stage.ask("PUT", sale, opens_ms=int(time.time() + 3600) * 1000)
    await stage.ask("PUT", f"{sale}/products/{stage.name}")
    await stage.ask("PUT", f"{sale}/line", rate_per_minute=6000, wave_ms=1000, ticket_ms=600_000)
    ada = await join("ada")
    await shop.claim("queueing", **ada, ok=False)
    await stage.ask("POST", f"{sale}/open")
    await shop.reserve("reserved", ticket=await admit(ada))
    bob = await join("bob")
    ticket = await admit(bob)
    await shop.leave("done", **bob, ok=True)
    await shop.reserve("bad_ticket", user="bob", ticket=ticket)
    await stage.stock(held=1)


@scenario()
async def rate_limit(stage: Stage) -> None:
    shop = await stage.client()
    await stage.nodes[0].command("sale", "put", stage.name, "--user-rate=1/m")
    await stage.ask("PUT", f"sales/{stage.name}/products/{stage.name}")
    await stage.ask("POST", f"sales/{stage.name}/open")
    held = 0
    while outcome(await shop.reserve("reserved", "limited")) == "reserved":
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
    if stage.driver.is_native and days > 0:
        # A request shows its id before it is sent, so the Rust client never replaces it.
        await shop.reserve("rejected:invalid")
    stage.proxy.plan("take", [lose_reply])
    hold = await shop.reserve("reserved")
    # The native port accepts an old id as long as it has forgotten none.
    if days > 0 or not stage.driver.is_native:
        assert days_off(hold) == days_off(await shop.new_id()) == 0
    await shop.confirm("confirmed", id=hold["id"])
    await stage.stock(sold=1)


@scenario()
async def clock_is_ahead(stage: Stage) -> None:
    await buy_with_clock(stage, 3)


@scenario()
async def clock_lags(stage: Stage) -> None:
    await buy_with_clock(stage, -3)


@scenario(http_only=True)
async def old_id_of_the_caller_is_not_replaced(stage: Stage) -> None:
    shop = await stage.client()
    old = f"{int(time.time() - 86400) * 1000:012x}" + (await shop.new_id())["id"][12:]
    await shop.reserve("rejected:too_old", id=old)
    await stage.stock()


@scenario(nodes="secure")
async def tls_and_tokens(stage: Stage) -> None:
    [node] = stage.nodes
    await node.command("product", "put", stage.name, "--stock=10", *node.login)
    url = node.native if stage.driver.is_native else node.http
    right = {"nodes": [url], "ca_file": node.ca_file, "token": node.tokens["buy"]}
    shop = await stage.client(**right)
    hold = await shop.reserve("reserved")
    await shop.confirm("confirmed", id=hold["id"])
    await shop.return_units("rejected:forbidden", order=hold["id"])
    stranger = await stage.client(**right | {"token": "sluice_" + "A" * 43})
    await stranger.reserve("rejected:unauthenticated")
    other_name = await stage.proxy.alias(url)
    for wrong in [{"ca_file": node.wrong_ca_file}, {"nodes": [other_name]}]:
        refused = await (await stage.hasty_client(**right | wrong)).reserve("unavailable")
        assert right["token"] not in refused["message"]
    found = await node.command("product", "show", stage.name, *node.login)
    assert (int(found["held"]), int(found["sold"])) == (0, 1)


@scenario(http_only=True)
async def a_url_may_end_with_the_version(stage: Stage) -> None:
    await (await stage.client(nodes=[f"{stage.proxy.urls[0]}/v1/"])).reserve("reserved")


@scenario(http_only=True)
async def an_empty_id_in_a_path_is_not_sent(stage: Stage) -> None:
    await (await stage.client()).confirm("other", id="")
    assert not stage.proxy.seen["confirm"]
