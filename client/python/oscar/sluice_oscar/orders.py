"""Sells the units of an order. A paid order is sold, stays pending, or is reported for a refund."""

import threading
from collections import Counter
from contextlib import closing
from typing import Any

import sluice
from django.db import connection
from django.utils.translation import gettext as _
from oscar.apps.order.exceptions import UnableToPlaceOrder
from oscar.core.loading import get_model
from sluice import shop as results

from . import checkout, deals, door, refusals, stock
from .client import client, shop
from .models import Cart, Drop, Refund, Sale, SoldLine
from .refusals import Refused

# These refusals stop a new hold, but not the sale of one that a cart has had.
ONLY_FOR_NEW_HOLDS = ("bad_ticket", "not_open", "paused", "closed")


class NeedsStaff(Exception):
    """No reference can sell the hold of a paid order. Its argument is the id of this hold."""


def may_capture(order: Any) -> bool:
    """Whether a placed order has its units. One from an outage gets them from the repair job."""
    if sale := Sale.objects.filter(order=order.pk).first():
        return not sale.pending_user and not sale.has_failed
    return not Refund.objects.filter(paid=f"order {order.number}", basket=None).exists()


def note_failed_payment(order: Any) -> None:
    """Call it before you cancel an order that has brought no money, so that this is no return."""
    Sale.objects.filter(order=order.pk).update(has_failed=True)


def check_not_refunded(basket: Any) -> None:
    if basket.pk and Refund.objects.filter(basket=basket.pk).exists():
        raise UnableToPlaceOrder(refusals.refund_follows())


def sell(basket: Any, order: Any, request: Any) -> None:
    """Call it in the transaction of the order, when its drops are allocated and locked."""
    check_not_refunded(basket)
    lines = basket.all_lines()
    drops = checkout.drops_of(lines)
    asked = deals.wanted(lines, drops)
    if not drops:
        return
    if SoldLine.objects.filter(sale__order__basket=basket.pk, state=SoldLine.State.SOLD).exists():
        raise UnableToPlaceOrder(_("You have already ordered this basket."))
    sale = _begin_sale(basket, order, checkout.items_of(drops), asked)
    rounds = checkout.cart_of(basket).rounds if sale.reference else {}
    SoldLine.objects.bulk_create(
        SoldLine(
            sale=sale,
            drop=drop,
            quantity=line.quantity,
            deal=asked.get(drop.sku, ""),
            round=rounds.get(drop.sku),
        )
        for line, drop in drops.items()
    )
    getattr(request, "session", {}).pop(checkout.SESSION_KEY, None)
    try:
        _confirm(sale, door.tickets(request))
    except (sluice.SluiceError, NeedsStaff) as error:
        if not _may_be_paid(basket):
            raise Refused(refusals.try_again()) from error
    Cart.objects.filter(basket=basket.pk).update(items={}, turn_ends_ms=0)


def link_lines(order: Any) -> None:
    """`sell` has had only the lines of the basket, which the shop may split for its order."""
    early = SoldLine.objects.filter(sale__order=order.pk)
    by_record = {it.drop.stockrecord_id: it for it in early.select_related("drop")}
    early.delete()
    for line in order.lines.filter(stockrecord__in=by_record):
        sold = by_record[line.stockrecord_id]
        sold.pk = None
        sold.line = line
        sold.quantity = line.quantity
        sold.save()


def check_former_drops(basket: Any) -> None:
    """Call it after the allocation. Oscar may have sold the units of a hold since the hand-back."""
    former = Drop.objects.filter(
        is_active=False,
        sku__in=checkout.cart_of(basket).reference_items,
        stockrecord__in=[line.stockrecord_id for line in basket.all_lines()],
    )
    if any(stock.lock(drop.stockrecord_id).net_stock_level < 0 for drop in former):
        raise Refused


def refuse(basket: Any, order: Any, refused: Refused) -> str:
    """Call it after the rollback of an order. Returns what the buyer reads."""
    if not _may_be_paid(basket):
        return " ".join(refused.args) or refusals.try_again()
    paid = f"order {order.number}"
    refund, is_new = Refund.objects.get_or_create(basket=basket.pk, defaults={"paid": paid})

    def report_with_own_connection() -> None:
        with closing(connection):
            Refund.objects.bulk_create([refund], ignore_conflicts=True)

    if is_new and connection.in_atomic_block:
        # The caller may roll back too. The thread's insert waits for the end of its transaction.
        threading.Thread(target=report_with_own_connection, daemon=False).start()
    checkout.release(checkout.cart_of(basket).key, checkout.user_of(basket), basket.pk)
    return refusals.refund_follows()


def finish(key: str) -> None:
    """Confirms a pending sale, in a transaction. If Sluice refuses it, the order loses its units."""
    sale = Sale.objects.select_for_update().filter(hold=key).first()
    if sale is None:
        return
    try:
        _confirm(sale, None)
    except Refused:
        lines = get_model("order", "Line").objects.filter(pk__in=sale.soldline_set.values("line"))
        for line in lines.filter(stockrecord__isnull=False, num_allocated__gt=0):
            line.cancel_allocation(line.num_allocated)
        for order in get_model("order", "Order").objects.filter(pk=sale.order_id):
            Refund.objects.create(paid=f"order {order.number}")
            note = _("Sluice has no units for this order. Cancel it, and refund its payment.")
            order.notes.create(message=note, note_type="System")
        checkout.release(key, sale.pending_user)
        sale.delete()


def _may_be_paid(basket: Any) -> bool:
    """Otherwise the order has not passed the checkout: it comes from an API or a till."""
    return basket.status == basket.FROZEN or bool(checkout.cart_of(basket).items)


def _begin_sale(basket: Any, order: Any, items: Counter[str], asked: dict[str, str]) -> Any:
    cart = checkout.cart_of(basket)
    if not cart.items and checkout.has_sale(cart.key):
        # The shop has opened the basket of an earlier order again.
        cart = Cart(key=checkout.new_key(basket))
    is_same = cart.reference_items == items and not deals.lacking(asked, cart.rounds)
    fields = {
        "order": order,
        "pending_user": checkout.user_of(basket),
        "reference": cart.reference if is_same else "",
        "payment": checkout.payment_of(basket.pk),
    }
    sale, is_new = Sale.objects.get_or_create(hold=cart.key, defaults=fields)
    if not is_new:
        raise Refused
    return sale


def _confirm(pending: Sale, ticket: str | None) -> None:
    lines = list(pending.soldline_set.select_related("drop").order_by("drop__stockrecord"))
    items: Counter[str] = Counter()
    for line in lines:
        items[line.drop.sku] += line.quantity
    titles = {sku: sku for sku in items}
    for drop in dict.fromkeys(line.drop for line in lines if line.drop.is_active):
        titles[drop.sku] = stock.lock(drop.stockrecord_id).product.get_title()
        # Another channel may have taken held units. Among pending orders, Sluice decides.
        units = stock.count(drop)
        if (left := units.unsold + units.pending) < items[drop.sku]:
            reason = refusals.shortage(left, items[drop.sku])
            raise Refused(refusals.no_longer_available(titles[drop.sku], reason))
    sold = _settle(pending, items, ticket, titles)
    owner = {"order_id": pending.order_id, "has_failed": pending.has_failed}
    sale, is_new = Sale.objects.get_or_create(hold=sold, defaults=owner)
    if not is_new:
        raise Refused
    pending.soldline_set.update(sale=sale)
    pending.delete()


def _settle(pending: Sale, items: Counter[str], ticket: str | None, titles: dict[str, str]) -> str:
    """Returns the id of the sold order."""
    payment = pending.payment or f"order-{pending.order_id}"
    result = shop().settle(pending.reference, payment) if _can_sell(pending) else None
    # After `Unknown`, the shop's tables still know that this payment has no order and no refund.
    if result is None or isinstance(result, results.Unknown):
        asked = dict(pending.soldline_set.exclude(deal="").values_list("drop__sku", "deal"))
        match None if asked else _matching_cart(pending, items):
            case results.PaidCart(order=order, returned=returned) if not any(returned.values()):
                return order
            case results.HeldCart(reference=str(reference)):
                result = shop().settle(reference, payment)
            case _:
                result = shop().settle(_hold_anew(pending, items, asked, ticket, titles), payment)
    match result:
        case results.Sold(order):
            return order
        case results.Unknown(reason):
            raise sluice.OutcomeUnknown(f"Sluice cannot decide the payment {payment}: {reason}")
    raise Refused


def _can_sell(pending: Sale) -> bool:
    """A reference lasts as long as Sluice knows its hold. Later, a settle would be a refund."""
    if not pending.reference:
        return False
    cart = Cart.objects.filter(basket__order=pending.order_id, reference=pending.reference).first()
    return cart is None or _find_order(cart.hold) is not None


def _find_order(hold: str) -> sluice.Order | None:
    try:
        return client().show_order(hold)
    except sluice.Rejected as error:
        if error.answer.status != "maybe_forgotten":
            raise
        return None


def _matching_cart(pending: Sale, items: Counter[str]) -> object:
    """The cart in Sluice, if it holds or has sold exactly these items to this buyer."""
    cart = shop().show(pending.hold)
    if not isinstance(cart, results.HeldCart | results.PaidCart):
        return None
    units = {item.product: item.quantity for item in cart.items}
    return cart if cart.user == pending.pending_user and units == items else None


def _hold_without_reference(pending: Sale, items: Counter[str]) -> str | None:
    """The id of a hold from before version 0.1.2, if staff can still sell it for this order."""
    if pending.reference:
        return None
    cart = Cart.objects.filter(key=pending.hold).exclude(hold="").last()
    hold = cart.hold if cart else f"{pending.hold}#1"
    order = _find_order(hold)
    if order is None or order.status not in ("reserved", "expired") or order.final:
        return None
    units = {item.product: item.quantity for item in order.items if not item.drawn}
    return hold if order.user == pending.pending_user and units == items else None


def _hold_anew(
    pending: Sale,
    items: Counter[str],
    asked: dict[str, str],
    ticket: str | None,
    titles: dict[str, str],
) -> str:
    result = shop().hold(pending.hold, pending.pending_user, items, deals=asked, ticket=ticket)
    match result:
        case results.Held(reference):
            rounds = deals.rounds_of(result)
            if lacking := deals.lacking(asked, rounds):
                raise Refused(*(refusals.no_deal(titles[sku]) for sku in lacking))
            for sku in items:
                pending.soldline_set.filter(drop__sku=sku).update(round=rounds.get(sku))
            return reference
        case results.Refused(reason) if reason in refusals.TEMPORARY:
            raise sluice.Unavailable(f"the hold has got {reason}")
        case results.Refused(reason) if reason in ONLY_FOR_NEW_HOLDS and not asked:
            if hold := _hold_without_reference(pending, items):
                raise NeedsStaff(hold)
    raise refusals.refusal_of(result, items, titles, asked)
