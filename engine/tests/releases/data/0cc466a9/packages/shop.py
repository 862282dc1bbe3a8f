"""A shop that was written against 0cc466a9. SHOP names its product and its sale."""

import os

import sluice
from sluice import shop as results

NODES, SHOP = os.environ["SLUICE_NODES"], os.environ["SHOP"]
MUG = f"{SHOP}-mug"

with sluice.Client(NODES, timeout=60, attempt_timeout=60) as client:
    shop = sluice.Shop(client)
    assert client.apply_drop(f"drop = '{MUG}'\nproducts.{MUG}.stock = 1", dry_run=True).effects[0].code == "added"
    client.put_product(MUG, 1)
    assert [client.deliver(MUG, "note-1", 1).repeated for _ in range(2)] == [False, True]

    ticket = client.ticket(SHOP, "ada").ticket
    held = shop.hold(SHOP, "ada", {SHOP: 1}, ticket=ticket)
    assert isinstance(shop.settle(held.reference, "pay-1"), results.Sold)
    assert isinstance(shop.take_back(held.reference, failed_payment="pay-1", write_off=True), results.TakenBack)
    assert isinstance(shop.settle(held.reference, "pay-1"), results.Returned)
    again = shop.hold(SHOP, "ada", {SHOP: 2}, ticket=ticket)
    assert isinstance(shop.settle(again.reference, "pay-2"), results.Sold)
