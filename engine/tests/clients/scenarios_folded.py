"""A shop uses the name of a cart again, after its paid order was folded."""

import asyncio
import json
from functools import partial
from urllib.parse import quote

import wire
from stage import Client, Stage, scenario


async def sell_and_fold(stage: Stage, shop: Client, hold: dict) -> None:
    await shop.confirm("confirmed", id=hold["id"], version=int(hold["version"]))
    # This request has the headers of a released package.
    while (await stage.ask("GET", f"reservations/{quote(hold['id'])}/items"))["status"] != "folded":
        await asyncio.sleep(0.2)


@scenario(http_only=True, nodes="forgetful", since="eeea3107")
async def the_name_of_a_folded_cart_buys_again(stage: Stage) -> None:
    shop, sold = await stage.client(), 0
    hold = partial(shop.hold_cart, cart=stage.name, user="ada", ok=True)
    for units in (1, 1, 2):
        first = await hold("reserved", items=stage.items(units))
        assert (await hold("reserved", items=stage.items(units)))["id"] == first["id"]
        await stage.stock(held=units, sold=sold)
        await sell_and_fold(stage, shop, first)
        sold += units
    # The package of this release makes up the answer itself, and cannot see a folded sale.
    is_blind = stage.driver.release == "eeea3107"
    await hold("cancelled" if is_blind else "confirmed", items=[], ok=is_blind)
    await hold("reserved", items=stage.items(2), last=first["id"])
    await stage.stock(held=2, sold=sold)
    await hold("cancelled", items=[])
    await stage.stock(sold=sold)
    reads = await shop.together([{"call": "show_order", "id": first["id"]}] * 20)
    assert {it["status"] for it in reads} == {"folded" if stage.driver.release == "eeea3107" else "confirmed"}


@scenario(http_only=True, nodes="forgetful")
async def only_a_released_package_reads_that_a_cart_is_folded(stage: Stage) -> None:
    shop, port = await stage.client(), wire.Http(stage.nodes[0].http)
    await shop.basket("confirmed", id=stage.name, user="ada", items=stage.items(1), confirm=True)
    hold = await shop.hold_cart("reserved", cart=stage.name, user="ada", items=stage.items(1))
    await sell_and_fold(stage, shop, hold)
    calls = json.dumps({"calls": [{"call": "showOrder", "id": it} for it in (hold["id"], stage.name)]})
    for headers, status in [
        ([], "folded"),
        (["Connection: close"], "folded"),
        (["User-Agent: a-proxy", "Via: 1.1 a-proxy"], "folded"),
        (["Accept: */*", "X-Forwarded-For: 127.0.0.1"], "folded"),
        (["User-Agent: a-library"], "confirmed"),
        (["User-Agent: a-library", "Accept: */*", "Via: 1.1 a-proxy"], "confirmed"),
    ]:
        head = "\r\n".join(["HTTP/1.1", "Host: localhost", *headers])
        alone = wire.message(f"GET /v1/reservations/{quote(hold['id'])}/items {head}", "")
        assert wire.document(await port.exchange(alone))["status"] == status, headers
        batch = wire.document(await port.exchange(wire.message(f"POST /v1/batch {head}", calls)))
        assert [it["status"] for it in batch["answers"]] == [status, "confirmed"], headers
