"""The calls of staff and of workers. Together with those of buyers, they cover all routes."""

import re
import time

import wire
from proxy import delay
from stage import Client, Stage, scenario

# `poll` delivers the events of the stream, and a `Shop` sends the others in frames.
WITHOUT_CALL = {"streamEvents", "holdCart", "announcePayment", "settle"}


def numbers(record: dict, *names: str) -> list[int]:
    return [int(record[name]) for name in names]


async def entries(shop: Client, call: str, **fields: object) -> list[dict]:
    return (await shop.call(call, "", **fields))["entries"]


async def use_products(shop: Client, name: str) -> None:
    shoe, box, old = ({"product": f"{name}/{it}"} for it in ("shoe", "box", "old"))
    assert await shop.show_product(**shoe) == {}
    for product in (shoe, box, old):
        await shop.put_product("done", stock=10, per_user_limit=9, **product)
    await shop.change_terms("done", hold_ms=400_000, **shoe)
    await shop.restock("done", quantity=5, **shoe)
    await shop.write_off("done", quantity=1, id=f"{name}-loss", **shoe)
    assert numbers(await shop.preview_count("done", units=12, **shoe), "free_before") == [14]
    await shop.set_count("done", units=12, **shoe)
    await shop.set_draws("done", draws=[{**box, "quantity": 2}], **shoe)
    [draw] = await entries(shop, "list_draws", **shoe)
    assert (draw["product"], *numbers(draw, "quantity", "free")) == (box["product"], 2, 10)
    assert numbers(await shop.show_available(**shoe), "available") == [5]
    assert numbers(await shop.show_product(**shoe), "free", "hold_ms") == [12, 400_000]
    await shop.set_return_terms("done", period_ms=86_400_000, allow_unverified=True, **shoe)
    assert (await shop.show_return_terms(**shoe))["allow_unverified"] is True
    await shop.seal("done", **old)
    await shop.retire("done", **old)
    await shop.reuse_name("done", stock=3, **old)
    assert shoe["product"] in [it["product"] for it in await entries(shop, "list_products")]


async def use_orders(shop: Client, name: str) -> None:
    user, product = f"{name}+a@example.com", {"product": name}
    holds = [(await shop.hold("held", user=user))["order"] for _ in range(5)]
    listed = await entries(shop, "list_user_reservations", user=user, page_size=2, **product)
    assert sorted(it["id"] for it in listed) == sorted(holds)
    await shop.extend("reserved", id=holds[0], deadline_ms=int(listed[0]["deadline_ms"]) + 1000)
    await shop.cancel("cancelled", id=holds[1])
    assert len(await entries(shop, "list_product_reservations", state="held", **product)) == 4
    assert (await shop.show_reservation("reserved", id=holds[0], ok=True))["user"] == user
    await shop.show_reservation("unknown_reservation", id=name, ok=False)
    assert await shop.show_order(id=name) == {}
    held, card = await shop.hold("held", cart=name, user=user, quantity=2), "card:0000000a-000000000000000b"
    order, items = held["order"], [{"product": name, "quantity": 1}]
    await shop.shop_paying("kept", reference=held["reference"])
    await shop.settle(held, "sold", keys=[card])
    await shop.shop_show("paid_cart", cart=name)
    assert (await shop.show_reservation("confirmed", id=order, ok=True))["keys"] == [card]
    await shop.return_units("done", order=order, items=items)
    await shop.shop_take_back("taken_back", reference=held["reference"])
    for call, fields in [("exchange", {"new_items": items}), ("transfer", {"to": user})]:
        await getattr(shop, call)("id_conflict", id=holds[0], order=order, **fields)
    assert numbers((await shop.show_order("confirmed", id=order))["items"][0], "returned") == [2]
    await shop.put_ban("done", user=user, reason=7)
    [ban] = await entries(shop, "list_bans", user=user)
    assert (ban["user"], int(ban["reason"])) == (user, 7)
    await shop.hold("refused:banned", user=user)
    explained = await shop.explain_purchase(user=user, **product)
    assert (explained["can_buy"], explained["answer"]) == (False, "banned")
    await shop.remove_ban("done", user=user)
    assert numbers(await shop.forget_user("done", user=user), "erased") > [0]


async def use_tickets(shop: Client, name: str) -> None:
    sale = {"sale": f"{name}-tickets"}
    terms = "needs_ticket = true\nuser_rate = '1000/s, burst 2000'\nproducts.pass.stock = 1"
    await shop.apply_drop(file=f"drop = '{name}-tickets'\n{terms}")
    await shop.add_sale_key("done", key=1, secret="0123456789abcdef" * 4, **sale)
    found = await shop.show_sale(**sale)
    assert numbers(found["user_rate"], "burst") + numbers(found["keys"][0], "key") == [2000, 1]
    ticket = (await shop.ticket("done", user="ada", **sale))["ticket"]
    await shop.bind_ticket("unknown_line", ticket=ticket, user="ada")
    await shop.remove_sale_key("done", key=1, **sale)
    await shop.remove_sale("done", **sale)
    assert await shop.show_sale(**sale) == {}


async def use_rooms(shop: Client, name: str) -> None:
    sale, opens = {"sale": f"{name}-room"}, time.strftime("%FT%TZ", time.gmtime(time.time() + 3600))
    terms = f"opens = '{opens}'\nproducts.seat.stock = 1\nwaiting_room.wave = '7s'"
    await shop.apply_drop(file=f"drop = '{name}-room'\n{terms}")
    [line_id] = numbers(await shop.show_line(**sale), "line_id")
    assert numbers(await shop.show_line_by_id(line_id=line_id, **sale), "wave_ms") == [7000]
    await shop.put_beacon_value("rejected:invalid", value="ab" * 32, **sale)
    place = (await shop.join("joined", user="ada", **sale))["place"]
    await shop.claim("queueing", user="ada", place=place, **sale)
    await shop.leave("done", user="ada", place=place, **sale)
    await shop.move_place("joined", user="ada", place=place, to="bob", **sale)


async def use_groups(shop: Client, name: str) -> None:
    group, pool = {"group": name}, {"group": f"{name}-pool"}
    await shop.poll("rejected:unknown_group", member=1, wait_ms=0, **group)
    created = await shop.create_group(kinds=["sealed"], attempts_max=9, **group)
    assert numbers(created, "attempts_max") == [9]
    await shop.create_pool("done", kinds=["sealed"], **pool)
    await shop.seal("done", product=name)
    await shop.accept_exchanges("done", **group)
    await shop.join_group("done", member=1, **group)
    while not (batch := await shop.poll("done", member=1, limit=1, **group))["events"]:
        await shop.ack("done", receipt=batch["receipt"], **group)
    [event] = batch["events"]
    assert event["kind"] == "sealed"
    failed = await shop.nak("done", receipt=batch["receipt"], sequence=event["sequence"], **group)
    assert numbers(failed, "attempts") == [1]
    await shop.ack("done", receipt=batch["receipt"], **group)
    await shop.leave_group("done", member=1, **group)
    assert numbers(await shop.show_group(**group), "members") == [0]
    while not (taken := (await shop.take_events(worker="w-1", **pool))["events"]):
        pass
    assert (await shop.ack_events("done", sequences=[taken[0]["sequence"]], **pool))["changed"]


async def use_drops(shop: Client, stage: Stage) -> None:
    file = "drop = 'week'\nproducts.boot = { stock = 9, quota = 3 }"
    plan = await shop.apply_drop(file=file, dry_run=True)
    assert (plan["changed"], plan["effects"][0]["code"]) == (False, "added")
    assert (await shop.apply_drop(file=file))["changed"]
    await stage.nodes[0].command("drop", "start", "week")
    drop, boot = {"drop": "week"}, {"product": "boot"}
    held = await shop.hold("held", **boot)
    assert (await shop.show_reservation("reserved", id=held["order"]))["drop"] == "week"
    assert numbers((await shop.show_product(**boot))["offer"], "available", "for_public") == [2, 2]
    await shop.pause_drop("done", message="Back soon", **drop)
    assert (await shop.hold("refused:paused", **boot))["message"] == "Back soon"
    state = await shop.show_drop(**drop)
    assert (state["state"], *numbers(state["current"], "closes_ms")) == ("paused", 0)
    await shop.resume_drop("done", **drop)
    [sales] = (await shop.show_drop_results(**drop))["by_product"]
    assert numbers(sales, "quota", "held") == [3, 1]
    await shop.call_off_drop("done", **drop)
    assert (await shop.settle(held, "refund"))["reason"] == "cancelled"
    assert await shop.show_drop(drop="never") == {}


@scenario(http_only=True, nodes="own", since="0cc466a9", staff=True)
async def each_route_has_a_call(stage: Stage) -> None:
    shop = await stage.client()
    for use in (use_products, use_orders, use_tickets, use_rooms, use_groups):
        await use(shop, stage.name)
    await shop.set_stock("done", product="cap", stock=1)
    await use_drops(shop, stage)
    assert (await shop.show_turn(user="ada", drop="week"))["stage"] == "none"
    boots = stage.items(1, "boot")
    gift = await shop.staff_order("done", user="ada", items=boots, staff_reason="a gift")
    assert (await shop.show_order("confirmed", id=gift["id"]))["staff_reason"] == "a gift"
    for repeated in (False, True):
        reply = await shop.deliver("done", product="cap", delivery="note-1", quantity=2)
        assert reply["repeated"] == repeated
    # A released package lacks later calls, so make those after this point.
    if stage.driver.release:
        return
    request = wire.message("GET /openapi.json HTTP/1.1\r\nHost: localhost", "")
    description = wire.document(await wire.Http(stage.nodes[0].http).exchange(request))
    sent = [message.split(b" HTTP/")[0].split(b"?")[0].decode() for message in stage.proxy.messages]
    unused = {
        operation["operationId"]
        for path, methods in description["paths"].items()
        for method, operation in methods.items()
        if not any(
            re.fullmatch(re.sub("{.*?}", "[^/]+", f"{method.upper()} {path}"), it) for it in sent
        )
    }
    assert unused <= WITHOUT_CALL, f"give these a call, and make it here: {unused - WITHOUT_CALL}"


@scenario(http_only=True, staff=True)
async def a_nak_is_not_repeated(stage: Stage) -> None:
    stage.proxy.always("nak", delay)
    await (await stage.client()).nak("outcome_unknown", group="g", receipt="0" * 72, sequence=1)
    assert stage.proxy.seen["nak"] == 1
