"""Gives the units of ended orders back, and finds where the orders and Sluice differ."""

from collections.abc import Iterator
from typing import Any

from . import stock
from .checkout import CART_PREFIX
from .client import client
from .models import Drop, Sale, SoldLine

State = SoldLine.State
# A finding is a sentence, and whether somebody must act.
Findings = Iterator[tuple[str, bool]]


def end_line(sold: SoldLine, is_return: bool) -> None:
    """Call it in the transaction that cancels or returns the line."""
    line: Any = sold.line
    is_unshipped = line.allocation_cancelled or (line.num_allocated == line.quantity and not is_return)
    if line.num_allocated:
        # Oscar leaves it to the shop to consume an allocation when it ships.
        (line.consume_allocation if is_return else line.cancel_allocation)(line.num_allocated)
    sold.state = State.CANCELLED if is_unshipped else State.RETURNED
    sold.save()


def give_back(drop: Drop) -> Findings:
    for sold in drop.soldline_set.filter(state__in=[State.CANCELLED, State.RETURNED]):
        items, write_off = {drop.sku: sold.quantity}, sold.state == State.RETURNED
        key = f"line-{sold.line_id}"
        answer = client().return_once(sold.sale_id, key, items=items, write_off=write_off)
        SoldLine.objects.filter(pk=sold.pk).update(state=State.SETTLED)
        if not answer.ok:
            yield f"Sluice has not taken back {sold.sale_id}: {answer.status}", True


def repair(drop: Drop) -> Findings:
    """Safe at any time, also during a sale and beside another repair."""
    yield from give_back(drop)
    if before := client().show_product(drop.sku):
        yield from _compare_sales(drop, before.sold)
    if (missing := stock.follow(drop)) > 0:
        yield f"Oscar lacks {missing} units that are held or sold", True


def _compare_sales(drop: Drop, sold_before: int) -> Findings:
    ordered_before = dict(
        drop.soldline_set.filter(state=State.SOLD).values_list("sale_id", "sale__order__number")
    )
    units_before = stock.count(drop)[1]
    listed = set()
    for sold in client().list_product_reservations(drop.sku, state="confirmed"):
        hold = sold.order or sold.id
        listed.add(hold)
        is_open = hold not in ordered_before and (sold.returned or 0) != sold.quantity
        if is_open and hold.startswith(CART_PREFIX):
            # This waits for the transaction of an order that is being placed.
            sale, _ = Sale.objects.get_or_create(hold=hold)
            if sale.order_id is None:
                answer = client().return_once(hold, "no-order")
                yield f"{hold} was sold without an order; its return: {answer.status}", not answer.ok

    product = client().show_product(drop.sku)
    sold_after = product.sold if product else 0
    units_after = stock.count(drop)[1]
    if (extra := min(sold_before, sold_after) - max(units_before, units_after)) > 0:
        yield f"Sluice has sold {extra} units that no order has", True
    if (lost := min(units_before, units_after) - max(sold_before, sold_after)) > 0:
        orders = sorted(number for hold, number in ordered_before.items() if hold not in listed)
        yield f"Sluice has no sale for {lost} ordered units; see the orders {orders[-lost:]}", True
