"""The requests of a shop, and what their replies mean. Only an error builds an `Answer`."""

from collections.abc import Callable, Iterable, Mapping
from typing import Any

from . import shop
from ._errors import Rejected
from ._record import Json
from ._reply import Reply
from ._request import Fields, Items
from ._shop_call import ShopCall, hold_call
from ._types import Event

UNLIMITED = 2**40
# A refusal has this in the place of the only product of its hold.
ANY_PRODUCT = "\0"
PAYMENT_FAILED = "payment_failed"
# The shop must correct these, and a buyer cannot.
MISTAKES = ("key_missing", "secret_changed")
LOSSES = ("withdrawn", "lost", "called_off", "banned", "limit_reached", "forgotten")
NOT_ON_SALE = {
    "not_open": "The sale has not started yet.",
    "paused": "The sale is paused. Please try again later.",
    "closed": "The sale has ended.",
    "sold_out": "Sorry, this is sold out.",
    "all_held": "All units are in other carts. Some may come back.",
    "unknown_product": "This item is not for sale.",
}


def hold(
    cart: str,
    user: str | int,
    items: Items,
    deals: Iterable[str | int],
    ticket: str | None,
    note: str | None,
    keys: Iterable[str] | None,
    revision: int | None,
    wait: bool,
) -> ShopCall:
    wanted = _pairs(items, "call release to empty a cart")
    options: list[tuple[str, object]] = []
    if ticket:
        options.append(("ticket", ticket))
    if note is not None:
        options.append(("note", note))
    if keys:
        options += [("keys", key) for key in keys]
    if revision is not None:
        options.append(("revision", revision))
    if wait:
        options.append(("wait", "true"))
    if deals:
        if isinstance(deals, str):
            raise TypeError(f"deals must be a list of products, such as [{deals!r}]")
        asked = set(map(str, deals))
        if strays := asked.difference(product for product, _ in wanted):
            raise ValueError(f"deals has {min(strays)}, but items has no units of it")
        options += [("deals", product) for product in asked]
    return hold_call(cart, user, wanted, options)


def release(cart: str, user: str | int, revision: int | None) -> ShopCall:
    return hold_call(cart, user, (), () if revision is None else [("revision", revision)])


def return_fields(
    reference: str,
    items: Items | None,
    id: str | None,
    payment: str | None,
    failed_payment: str | None,
    write_off: bool,
    keep_limit: bool,
) -> Fields:
    if items is not None and not id:
        raise ValueError("a return of items needs an id, so that a repeat counts once")
    return {
        "id": id or f"return:{reference}",
        "payment": payment,
        "failed_payment": failed_payment,
        "reference": reference,
        "items": None if items is None else _pairs(items, "leave items out to take back all"),
        "write_off": write_off,
        "keep_limit": keep_limit,
    }


def read_offer(reply: Reply) -> shop.OnSale | shop.NotOnSale:
    if reply.status == "unknown_product":
        return _not_on_sale("unknown_product", {})
    if reply.code != 200:
        raise Rejected(reply.answer)
    found = reply.document
    state = found.get("state", "open")
    if state in ("paused", "closed"):
        return _not_on_sale(state, found)
    if state != "open":
        return _not_on_sale("not_open", found, _number(found, "opens_ms"))
    units = int(found["for_public" if "for_public" in found else "available"])
    if not units:
        may_come_back = _number(found, "held") or _number(found, "available")
        return _not_on_sale("all_held" if may_come_back else "sold_out", found)
    limits = filter(None, (_number(found, "per_user_limit"), _number(found, "sale_limit")))
    return shop.OnSale(
        units if units < UNLIMITED else None,
        min(limits, default=None),
        _number(found, "closes_ms") or None,
        found.get("needs_ticket", False),
        found.get("room"),
        _number(found, "turn_ms"),
        _deal(found),
    )


def read_hold(reply: Reply, call: ShopCall) -> shop.Held | shop.Waiting | shop.Paid | shop.Refused:
    if reply.refusal is not None:
        return _refusal_for(reply.refusal, call.items[0][0])
    if type(reply.success) is shop.Held:
        return reply.success
    found = reply.document
    if reply.status == "reserved":
        return shop.Held(
            found["reference"],
            found["order"],
            int(found["deadline_ms"]),
            _number(found, "turn_ends_ms"),
            _items(found),
        )
    if reply.status == "waiting":
        return shop.Waiting(_number(found, "ahead"), found["message"])
    if reply.status == "paid":
        return shop.Paid(found["message"])
    reply.refusal = _refused(reply)
    return _refusal_for(reply.refusal, call.items[0][0])


def read_release(reply: Reply) -> shop.Released | shop.Paid | shop.Refused:
    if reply.status == "cancelled":
        return shop.Released(_number(reply.document, "turn_ends_ms"))
    return shop.Paid(reply.document["message"]) if reply.status == "paid" else _refused(reply)


def read_notice(reply: Reply) -> shop.Kept | shop.Paid | shop.NotHeld:
    match reply.status:
        case "reserved":
            return shop.Kept(int(reply.document["deadline_ms"]))
        case "paid":
            return shop.Paid(reply.document["message"])
        case "not_held":
            return shop.NotHeld(reply.document["message"])
    raise Rejected(reply.answer)


def read_decision(reply: Reply) -> shop.Sold | shop.Returned | shop.Refund | shop.Unknown:
    if type(reply.success) is shop.Sold:
        return reply.success
    found = reply.document
    match reply.status:
        case "sold":
            returned = int(found.get("returned", 0))
            return shop.Sold(found["order"], found["repeated"], returned, found["message"])
        case "failed" | "returned":
            return shop.Returned(found["order"], found["message"], reply.status == "failed")
        case "refund":
            return shop.Refund(found["cause"], found["message"])
        case "unknown":
            return shop.Unknown(found["cause"], found["message"])
    raise Rejected(reply.answer)


def read_cart(reply: Reply) -> shop.HeldCart | shop.PaidCart | shop.WaitingCart | shop.EmptyCart:
    if reply.code != 200:
        raise Rejected(reply.answer)
    if reply.status == "not_held":
        return shop.EmptyCart()
    found = reply.document
    if reply.status == "waiting":
        ahead = _number(found, "ahead")
        return shop.WaitingCart(found["user"], _items(found), found.get("note"), ahead)
    order = (found["order"], found["user"], _items(found), found.get("note"))
    if reply.status == "reserved":
        return shop.HeldCart(found.get("reference"), *order, int(found["deadline_ms"]))
    returned: dict[str, int] = {}
    for it in found["items"]:
        returned[it["product"]] = returned.get(it["product"], 0) + int(it["returned"])
    return shop.PaidCart(found.get("reference"), found.get("payment"), *order, returned)


def read_return(reply: Reply) -> shop.TakenBack | shop.Refused:
    if reply.status == "done":
        return shop.TakenBack(reply.document["repeated"])
    return _refused(reply, "We cannot take these items back.")


def event_handler(handler: Callable[[shop.ShopEvent], object]) -> Callable[[Event], object]:
    return lambda event: handler(it) if (it := _shop_event(event)) else None


def _shop_event(event: Event) -> shop.ShopEvent | None:
    if event.refund and event.reference and event.payment:
        return shop.RefundDue(event.sequence, event.reference, event.payment, event.refund)
    if event.forgotten_user:
        return shop.CustomerForgotten(event.sequence, event.forgotten_user)
    if event.cart:
        return _list_event(event, event.cart)
    if event.kind not in ("confirmed", "returned"):
        return None
    if event.drawn or event.trial or event.part_of == "transfer":
        return None
    item = (shop.ItemSold if event.kind == "confirmed" else shop.ItemReturned)(
        sequence=event.sequence,
        order=event.order or event.id or "",
        user=event.user or "",
        product=event.product,
        quantity=event.quantity or 0,
        note=event.note,
        reference=event.reference,
        payment=event.payment,
        is_exchange=event.part_of == "exchange",
        drop=event.drop,
        slot_ms=event.slot_ms,
    )
    if isinstance(item, shop.ItemReturned):
        # A node of release 0cc466a9 marks it only by the id, which no other return can have.
        has_id_of_failure = (event.id or "").startswith("payment-failed:")
        item.payment_failed = event.cause == PAYMENT_FAILED or has_id_of_failure
    return item


def _list_event(event: Event, cart: str) -> shop.CartOffered | shop.CartLost | None:
    entry = (event.sequence, cart, event.user or "", event.product, event.quantity or 0, event.note)
    deal = (event.drop, event.slot_ms)
    if event.step == "offered" and event.reference and event.deadline_ms:
        return shop.CartOffered(*entry, event.reference, event.deadline_ms, *deal)
    if event.step in LOSSES:
        return shop.CartLost(*entry, event.step, *deal)
    return None


def _pairs(items: Items, advice: str) -> list[tuple[str, int]]:
    wanted = []
    # The check for a `dict` costs a tenth of the other.
    for pair in items.items() if isinstance(items, (dict, Mapping)) else items:
        if type(pair) is not tuple and isinstance(pair, Mapping | str):
            raise TypeError("items must be pairs or a mapping, such as {'SNK-AIR-42': 1}")
        product, quantity = pair
        # A form can give the quantity as a text.
        if quantity not in (0, "0"):
            wanted.append((str(product), quantity))
    if not wanted:
        raise ValueError(f"items has no units: {advice}")
    return wanted


def _refused(reply: Reply, message: str = "We cannot do this right now.") -> shop.Refused:
    if reply.status in MISTAKES:
        raise Rejected(reply.answer)
    found = reply.document
    limits_units = "unpaid_holds" not in found
    items = []
    for it in found.get("failed_items", ()):
        free = _number(it, "free")
        limit = _number(it, "limit") if limits_units else None
        items.append(shop.RefusedItem(it["product"], it["status"], free, limit, it.get("binds")))
    return shop.Refused(
        "paused" if found.get("paused") else found.get("refusal", reply.status),
        found.get("message", message),
        tuple(items),
        _number(found, "opens_ms"),
        _number(found, "retry_after_ms"),
        found.get("room"),
        found.get("wait_path"),
        found.get("unpaid_cart"),
    )


def _refusal_for(shared: shop.Refused, product: str) -> shop.Refused:
    """Many calls of a frame can have one reply. Each gets a result of its own."""
    items = []
    for it in shared.items:
        name = product if it.product == ANY_PRODUCT else it.product
        items.append(shop.RefusedItem(name, it.reason, it.free, it.limit, it.binds))
    return shop.Refused(
        shared.reason,
        shared.message.replace(ANY_PRODUCT, product),
        tuple(items),
        shared.opens_ms,
        shared.retry_after_ms,
        shared.room,
        shared.wait_path,
        shared.unpaid_cart,
    )


def _not_on_sale(reason: Any, offer: Json, opens_ms: int | None = None) -> shop.NotOnSale:
    return shop.NotOnSale(reason, NOT_ON_SALE[reason], opens_ms, offer.get("room"), _deal(offer))


def _deal(offer: Json) -> shop.Deal | None:
    if not (deal := offer.get("deal")):
        return None
    left = int(deal["left"])
    return shop.Deal(
        drop=deal["drop"],
        slot_ms=_number(deal, "slot_ms"),
        left=left if left < UNLIMITED else None,
        held=int(deal["held"]),
        quota=_number(deal, "quota"),
        limit=_number(deal, "limit"),
        opens_ms=_number(deal, "opens_ms"),
        closes_ms=_number(deal, "closes_ms"),
        next_slot_ms=_number(deal, "next_slot_ms"),
        open=deal["open"],
        paused=deal["paused"],
        usual_orders=deal["usual_orders"],
        needs_ticket=deal["needs_ticket"],
        room=deal.get("room"),
        turn_ms=_number(deal, "turn_ms"),
        waiting_list=deal.get("waiting_list", False),
    )


def _items(cart: Json) -> tuple[shop.CartItem, ...]:
    items = [
        shop.CartItem(it["product"], int(it["quantity"]), it.get("drop"), _number(it, "slot_ms"))
        for it in cart["items"]
    ]
    return tuple(items)


def _number(document: Json, name: str) -> int | None:
    value = document.get(name)
    return None if value is None else int(value)
