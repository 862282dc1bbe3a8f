"""A shop that was written against 856d6e24. SHOP names its product, its sale and its group."""

import asyncio
import os
import threading

import sluice

NODES, SHOP = os.environ["SLUICE_NODES"], os.environ["SHOP"]


def sell(client: sluice.Client) -> str:
    ticket = client.ticket(SHOP, "ada", valid_ms=600_000, single_use=False).ticket
    hold = client.reserve(SHOP, "ada", 2, id=client.new_id(), ticket=ticket, hold_ms=400_000, note="gift")
    assert hold and hold.status == "reserved" and hold.deadline_ms is not None, hold
    assert client.extend(hold.id, hold.deadline_ms + 1000).deadline_ms == hold.deadline_ms + 1000
    assert client.change(hold.id, "ada", {SHOP: 3}, 2, ticket=ticket).version == 2
    assert client.confirm(hold.id, version=1).status == "changed"
    assert client.confirm(hold.id, version=2).ok
    assert client.resolve(hold.id).status == "confirmed"
    refused = client.basket("ada", [(SHOP, 8)], ticket=ticket, confirm=True)
    assert not refused and refused.failed_items, refused
    [failed] = refused.failed_items
    assert (failed.item, failed.product, failed.status, failed.free) == (1, SHOP, "insufficient", 7)
    back = client.return_units(hold.id, items={SHOP: 1}, user="ada", write_off=True, keep_limit=True)
    assert (back.status, back.returned) == ("done", 1), back
    other = client.basket("ada", {SHOP: 1}, ticket=ticket)
    assert client.cancel(other.id, reason=7).status == "cancelled"
    return hold.id


def queue(client: sluice.Client) -> None:
    place = client.join(f"{SHOP}-line", "bob", tier=0).place
    assert place is not None
    claim = client.claim(f"{SHOP}-line", "bob", place, quantity=1)
    assert (claim.status, claim.ok) == ("queueing", False), claim
    assert client.leave(f"{SHOP}-line", "bob", place).status == "done"


def consume(client: sluice.Client, order: str) -> None:
    stop, events = threading.Event(), []

    def handle(event: sluice.Event) -> None:
        events.append((event.kind, event.order, event.product, event.user, event.quantity, event.note))
        stop.set()

    client.consume(SHOP, handle, member=1, stop=stop, on_gap=lambda first, last: None)
    assert events == [("confirmed", order, SHOP, "ada", 3, "gift")], events


async def fail() -> None:
    async with sluice.AsyncClient([NODES], timeout=60, attempt_timeout=60) as client:
        try:
            await client.reserve(SHOP, "ada", 0, id="none")
        except sluice.Rejected as error:
            assert isinstance(error, sluice.SluiceError)
            assert (error.id, error.answer.status, error.answer.field) == ("none", "invalid", "quantity")
        else:
            raise AssertionError("quantity 0 was accepted")


with sluice.Client(NODES, timeout=60, attempt_timeout=60, resolve_timeout=60) as shared:
    queue(shared)
    consume(shared, sell(shared))
asyncio.run(fail())
