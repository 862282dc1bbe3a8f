"""A shop that was written against 93e47def. SHOP names its product and its sale."""

import os

import sluice

NODES, SHOP = os.environ["SLUICE_NODES"], os.environ["SHOP"]

with sluice.Client(NODES, timeout=60, attempt_timeout=60, headers={"X-Shop": SHOP}) as client:
    ticket = client.ticket(SHOP, "ada").ticket
    assert client.pause_drop(SHOP, message="Soon")
    assert client.hold_cart(SHOP, "ada", {SHOP: 1}, ticket=ticket, revision=1).message == "Soon"
    assert client.resume_drop(SHOP)
    assert client.hold_cart(SHOP, "ada", {SHOP: 3}, ticket=ticket, revision=3, hold_ms=600_000, note="gift")
    assert client.hold_cart(SHOP, "ada", {SHOP: 2}, ticket=ticket, revision=2).status == "changed"
    assert client.confirm_cart(SHOP, "ada", {SHOP: 2}).status == "changed"
    sale = client.confirm_cart(SHOP, "ada", {SHOP: 3})
    assert sale.status == "confirmed", sale
    assert client.return_once(sale.id, "parcel", items={SHOP: 1}, write_off=True)
    assert client.show_drop("never") is None
