"""Finishes what a crash or an outage has left, and finds where the orders and Sluice differ."""

from collections.abc import Iterator
from typing import Any

import sluice
from django.db import OperationalError, transaction
from sluice.shop import PaidCart

from . import checkout, orders, returns, stock
from .client import client, shop
from .models import Cart, Drop, Refund, Sale, SoldLine

# A finding is a sentence, and whether somebody must act.
Findings = Iterator[tuple[str, bool]]


def repair_all() -> Findings:
    """Safe at any time, also during a sale and beside another repair."""
    for cart in checkout.holding_carts():
        checkout.shrink(cart)
    for sale in Sale.objects.exclude(pending_user="").order_by("order_id"):
        try:
            with transaction.atomic():
                orders.finish(sale.hold)
        except orders.NeedsStaff as hold:
            choice = f"run `sluice confirm '{hold}'`, or `sluice cancel '{hold}'` for a refund"
            yield f"{sale.hold}: is paid, but its hold has no reference: {choice}", True
        except (sluice.SluiceError, OperationalError) as error:
            yield f"{sale.hold}: not confirmed yet: {error}", True
    try:
        checkout.announce_slow_payments()
    except sluice.SluiceError as error:
        yield f"the frozen baskets: not checked: {error}", True
    for drop in Drop.objects.order_by("sku"):
        try:
            yield from ((f"{drop.sku}: {finding}", is_open) for finding, is_open in repair(drop))
        except (sluice.SluiceError, OperationalError) as error:
            yield f"{drop.sku}: not checked: {error}", True
    for refund in Refund.objects.filter(is_done=False).order_by("pk"):
        yield f"{refund.paid} has got no units: refund its payment", True


def repair(drop: Drop) -> Findings:
    yield from ((finding, True) for finding in returns.give_back(drop))
    if before := client().show_product(drop.sku):
        if before.retired and not drop.is_active:
            return
        yield from _compare_sales(drop, before.sold)
    if (missing := stock.follow(drop)) > 0:
        yield f"Oscar lacks {missing} units that are held or sold", True


def _compare_sales(drop: Drop, sold_before: int) -> Findings:
    lines = drop.soldline_set.filter(state=SoldLine.State.SOLD, sale__pending_user="")
    ordered_before = dict(lines.values_list("sale_id", "sale__order__number"))
    before = stock.count(drop)
    listed = set()
    awaited = 0
    for sold in client().list_product_reservations(drop.sku, state="confirmed"):
        hold = sold.order or sold.id
        listed.add(hold)
        is_open = hold not in ordered_before and (sold.returned or 0) != sold.quantity
        if is_open and hold.startswith(checkout.CART_PREFIX):
            with transaction.atomic():
                sale = _claim(drop, hold)
            if sale is None:
                awaited += sold.quantity or 0
                yield f"{hold} is sold, and waits for its order", False
            elif sale.order_id is None:
                status = returns.take_back(hold, "no-order", has_failed=True)
                yield f"{hold} was sold without an order; its return: {status}", status != "done"

    product = client().show_product(drop.sku)
    sold_after = product.sold if product else 0
    after = stock.count(drop)
    if (extra := min(sold_before, sold_after) - max(before.sold, after.sold) - awaited) > 0:
        yield f"Sluice has sold {extra} units that no order has", True
    if (lost := min(before.sold, after.sold) - max(sold_before, sold_after)) > 0:
        numbers = sorted(it for hold, it in ordered_before.items() if it and hold not in listed)
        yield f"Sluice has no sale for {lost} ordered units; see the orders {numbers[-lost:]}", True


def _claim(drop: Drop, hold: str) -> Any:
    """Returns the `Sale` of a confirmed hold, or `None` if an order can still get it."""
    if drop.stockrecord_id:
        # This waits for the transaction of an order that is being placed.
        stock.lock(drop.stockrecord_id)
    key = hold.rpartition("#")[0]
    if Sale.objects.filter(hold=key).exists():
        return None
    cart = _paid_cart(key)
    # A payment service repeats the webhook in which a worker has died.
    if cart and cart.basket.status == cart.basket.FROZEN and cart.deadline_ms > checkout.now_ms():
        return None
    sale, is_new = Sale.objects.get_or_create(hold=hold)
    if is_new and cart:
        paid = f"basket {cart.basket_id}"
        Refund.objects.get_or_create(basket=cart.basket_id, defaults={"paid": paid})
    return sale


def _paid_cart(key: str) -> Any:
    carts = Cart.objects.filter(key=key).exclude(items={}).order_by("pk")
    if len(carts) > 1 and isinstance(paid := shop().show(key), PaidCart):
        for cart in carts:
            if checkout.payment_of(cart.basket_id) == paid.payment:
                return cart
    return carts.last()
