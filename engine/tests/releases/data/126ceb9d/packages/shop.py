"""A shop that was written against 126ceb9d. SHOP names its product and its sale."""

import os
import threading

import sluice
from sluice import shop as results

NODES, SHOP = os.environ["SLUICE_NODES"], os.environ["SHOP"]
LIST = f"{SHOP}-list"

with sluice.Client(NODES, timeout=60, attempt_timeout=60) as client:
    shop = sluice.Shop(client)
    offer = shop.offer(SHOP)
    assert isinstance(offer, results.OnSale) and offer.needs_ticket, offer
    assert shop.hold(SHOP, "ada", {SHOP: 3}).reason == "bad_ticket"
    held = shop.hold(SHOP, "ada", {SHOP: 3}, ticket=client.ticket(SHOP, "ada").ticket, note="gift", timeout=60)
    assert shop.show(SHOP).reference == held.reference
    assert isinstance(shop.paying(held.reference, slow=True), results.Kept)
    assert shop.settle(held.reference, "pay-1").order == held.order
    assert shop.settle(held.reference, "pay-2").reason == "paid_twice"
    assert isinstance(shop.release(SHOP, "ada"), results.Paid)
    assert not shop.take_back(held.reference, items={SHOP: 1}, id=f"{SHOP}-parcel", write_off=True).repeated
    paid = shop.show(SHOP)
    assert isinstance(paid, results.PaidCart) and (paid.payment, paid.note) == ("pay-1", "gift"), paid

    events, stop = [], threading.Event()
    shop.consume(SHOP, lambda event: (events.append(event), stop.set()), stop=stop)
    assert isinstance(events[0], results.ItemSold) and events[0].payment == "pay-1", events

    assert shop.offer(LIST).deal.waiting_list
    assert shop.hold(f"{LIST}-1", "ada", {LIST: 1}, deals=[LIST]).items[0].drop == LIST
    assert isinstance(shop.hold(f"{LIST}-2", "bob", {LIST: 1}, wait=True), results.Waiting)
    assert shop.show(f"{LIST}-2").ahead == 0
    assert isinstance(shop.release(f"{LIST}-1", "ada"), results.Released)
    assert isinstance(shop.show(f"{LIST}-2"), results.HeldCart)
    assert client.staff_order("cy", {LIST: 1}, "a gift").status == "done"
