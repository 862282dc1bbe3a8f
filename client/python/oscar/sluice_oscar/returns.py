"""Gives the units of cancelled and returned lines back to Sluice. Whether they are sold again
depends only on Oscar's stock."""

from collections.abc import Iterator
from typing import Any

import sluice
from django.conf import settings
from django.db import transaction
from django.db.models import Q, Sum
from oscar.core.loading import get_model
from sluice.shop import PaidCart, Refused

from . import stock
from .client import client, shop
from .models import Drop, SoldLine

State = SoldLine.State


def note_cancelled_units(line: Any) -> None:
    """Call it before a line is saved. Oscar saves a cancelled allocation, but no consumed one."""
    fewer = Q(line=line.pk, line__num_allocated__gt=line.num_allocated)
    for sold in SoldLine.objects.filter(fewer, state=State.SOLD).select_for_update():
        units = sold.line.num_allocated - line.num_allocated
        if units < sold.quantity:
            sold.quantity -= units
            sold.sale.soldline_set.create(drop=sold.drop, quantity=units, state=State.CANCELLED)
        else:
            sold.state = State.CANCELLED
        sold.save()


def give_back(drop: Drop) -> Iterator[str]:
    """Yields the findings."""
    yield from _follow_statuses(drop)
    due = drop.soldline_set.filter(state__in=[State.CANCELLED, State.RETURNED])
    for sold in due.filter(sale__pending_user=""):
        status = _return(sold)
        is_gone = status in ("done", "not_sold", "unknown_reservation", "unknown_product")
        due.filter(pk=sold.pk).update(state=State.SETTLED if is_gone else State.KEPT)
        if status not in ("done", "folded", "maybe_forgotten"):
            yield f"Sluice has not taken back {sold.sale_id}: {status}"


def take_back(
    hold: str,
    key: str,
    items: dict[str, int] | None = None,
    write_off: bool = False,
    has_failed: bool = False,
) -> str:
    """Returns units once for each key, or all if the payment has failed. Its result is `done`, or
    the reason of the refusal."""
    match shop().show(hold.rpartition("#")[0]):
        case PaidCart(str(reference), str(payment), order) if order == hold:
            if has_failed:
                result = shop().take_back(reference, failed_payment=payment, write_off=write_off)
            else:
                # `return_once` has the same id, so a return that it has made is only repeated.
                id = f"{hold}/{key}/1"
                result = shop().take_back(reference, items=items, id=id, write_off=write_off)
            status = result.reason if isinstance(result, Refused) else "done"
        case _:
            status = client().return_once(hold, key, items=items, write_off=write_off).status
    return "done" if has_failed and status == "not_sold" else status


def _return(sold: SoldLine) -> str:
    key = f"line-{sold.line_id}" if sold.line_id else f"part-{sold.pk}"
    items = {sold.drop.sku: sold.quantity}
    write_off = sold.state == State.RETURNED
    try:
        return take_back(sold.sale_id, key, items, write_off, sold.sale.has_failed)
    except sluice.Rejected as error:
        if error.answer.status != "maybe_forgotten":
            raise
        return error.answer.status


def _follow_statuses(drop: Drop) -> Iterator[str]:
    returned = getattr(settings, "SLUICE_RETURNED_STATUSES", ["Returned"])
    names = [*getattr(settings, "SLUICE_CANCELLED_STATUSES", ["Cancelled"]), *returned]
    has_status = Q(line__status__in=names) | Q(line__order__status__in=names)
    for sold in drop.soldline_set.filter(has_status, has_ended=False):
        with transaction.atomic():
            _end_allocation(sold, returned)
            row = SoldLine.objects.filter(pk=sold.pk)
            row.filter(state=State.SOLD).update(state=State.RETURNED)
            row.update(has_ended=True)
    reopened = drop.soldline_set.filter(~has_status, has_ended=True)
    for sold in reopened.filter(line__stockrecord__isnull=False):
        with transaction.atomic():
            has_units = _allocate_again(sold)
        if has_units:
            reopened.filter(pk=sold.pk).update(has_ended=False)
        else:
            yield f"order {sold.line.order.number} is open again, but has no units"


def _end_allocation(sold: SoldLine, returned: list[str]) -> None:
    line = _lock_line(sold)
    units = line.num_allocated
    if not _statuses_change_stock() or not units or not line.stockrecord or _surplus(line) < 0:
        return
    if line.status not in returned and line.order.status not in returned:
        line.cancel_allocation(units)
    elif units <= (line.stockrecord.num_in_stock or 0):
        line.consume_allocation(units)


def _allocate_again(sold: SoldLine) -> bool:
    """Returns whether the line has its units."""
    line = _lock_line(sold)
    if not line.allocation_cancelled or _surplus(line) >= sold.quantity:
        return True
    if not _statuses_change_stock():
        return False
    product = client().show_product(sold.drop.sku)
    if line.stockrecord.net_stock_level - (product.held if product else 0) < sold.quantity:
        return False
    line.num_allocated = sold.quantity
    line.allocation_cancelled = False
    line.save()
    line.stockrecord.allocate(sold.quantity)
    return True


def _statuses_change_stock() -> bool:
    choice = getattr(settings, "SLUICE_STATUSES_CHANGE_STOCK", None)
    return bool(Drop.objects.filter(is_from_eeea3107=True).exists() if choice is None else choice)


def _lock_line(sold: SoldLine) -> Any:
    return get_model("order", "Line").objects.select_for_update().get(pk=sold.line_id)


def _surplus(line: Any) -> int:
    """Not 0 if the shop's own code changes the allocation of the stock record without its lines."""
    record = stock.lock(line.stockrecord_id)
    lines = record.line_set.aggregate(units=Sum("num_allocated"))
    return int((record.num_allocated or 0) - lines["units"])
