"""Oscar keeps counting the units of a drop. This module lets Sluice's stock follow that count."""

import time
from contextlib import suppress
from functools import lru_cache, partial
from typing import Any, NamedTuple

import sluice
from django.core.exceptions import ValidationError
from django.db import connection, transaction
from django.db.models import Q, Sum
from django.utils.translation import gettext as _
from oscar.core.loading import get_model

from .client import client
from .models import Drop, SoldLine

PAGE_TIMEOUT_SECONDS = 0.5
NOT_SCHEDULED = 2**64 - 1


class Units(NamedTuple):
    unsold: int
    # In orders that Sluice has not confirmed yet.
    pending: int
    sold: int


def hand_over(stockrecord: Any) -> None:
    """An order that is being placed and has not seen the drop counts as another channel."""
    if connection.vendor != "postgresql":
        reason = _("Sluice needs the row locks of PostgreSQL, but this shop uses %s.")
        raise ValidationError(reason % connection.display_name)
    if not stockrecord.can_track_allocations:
        raise ValidationError(_("The class of this product does not track stock."))
    with transaction.atomic():
        lock(stockrecord.pk)
        sku = stockrecord.partner_sku
        if Drop.objects.filter(sku=sku).exists():
            sku = f"{sku}-{stockrecord.pk}"
        drop, _is_new = Drop.objects.update_or_create(
            stockrecord=stockrecord, defaults={"is_active": True}, create_defaults={"sku": sku}
        )
        transaction.on_commit(lambda: follow(drop), robust=True)


def hand_back(drop: Drop) -> None:
    """Oscar has counted each order, so it needs nothing from Sluice."""
    with transaction.atomic():
        lock(drop.stockrecord_id)
        Drop.objects.filter(pk=drop.pk).update(is_active=False)
        transaction.on_commit(lambda: follow(drop), robust=True)


def lock(stockrecord: int) -> Any:
    """Returns the record as it is now. No order changes it until the transaction ends."""
    # A lock on the key would stop each new line of a basket at its commit. That request has
    # locked the product in Oscar's analytics, which an order needs too: a deadlock.
    no_key = connection.features.has_select_for_no_key_update
    records = get_model("partner", "StockRecord").objects.select_for_update(no_key=no_key)
    return records.get(pk=stockrecord)


def count(drop: Drop) -> Units:
    """One query reads all three, so their sum does not depend on orders that are being placed."""
    counts = Q(soldline__state__in=[SoldLine.State.SOLD, SoldLine.State.KEPT])
    is_confirmed = Q(soldline__sale__pending_user="")
    drops = Drop.objects.select_related("stockrecord").annotate(
        ordered=Sum("soldline__quantity", filter=counts, default=0),
        sold=Sum("soldline__quantity", filter=counts & is_confirmed, default=0),
    )
    found = drops.get(pk=drop.pk)
    unsold = found.stockrecord.net_stock_level if found.is_active else 0
    return Units(unsold, found.ordered - found.sold, found.sold)


def follow(drop: Drop) -> int:
    """Passes restocks and losses on. Returns how many held or sold units Oscar lacks."""
    stock = _due_stock(drop)
    while True:
        answer = client().set_stock(drop.sku, max(stock, 0))
        if answer.stock is None:
            raise sluice.Rejected(answer)
        # Another process may have passed a newer number on, which this one has overwritten.
        passed, stock = stock, _due_stock(drop)
        if stock == passed:
            return answer.stock - stock


def _due_stock(drop: Drop) -> int:
    units = count(drop)
    product = client().show_product(drop.sku)
    # After a restore, Sluice can lack sales. It must not sell their units again.
    return units.unsold + units.pending + min(units.sold, product.sold if product else 0)


def offer_of(record: Any) -> tuple[str, sluice.Availability] | None:
    """The name of a drop and what it offers, if this is known. A process asks once a second."""
    second = int(time.monotonic())
    sku = _drops_at(second).get((record.pk, record.net_stock_level))
    if sku and (offer := _offers_at(second).get(sku)):
        return sku, offer
    return None


@lru_cache(maxsize=1)
def _drops_at(_second: int) -> dict[tuple[int, int], str]:
    """The key has Oscar's number, so that an old answer does not hide a restock."""
    drops = Drop.objects.filter(is_active=True).select_related("stockrecord")
    return {(it.stockrecord_id, it.stockrecord.net_stock_level): it.sku for it in drops}


@lru_cache(maxsize=1)
def _offers_at(_second: int) -> dict[str, sluice.Availability]:
    with suppress(sluice.SluiceError):
        products = client().list_products(timeout=PAGE_TIMEOUT_SECONDS)
        return {it.product: it.offer or _own_offer(it) for it in products if not it.retired}
    return {}


def _own_offer(product: sluice.Product) -> sluice.Availability:
    """That of a product outside the file of a drop."""
    now_ms = time.time() * 1000
    offer = partial(sluice.Availability, available=product.free)
    if 0 < product.closes_ms <= now_ms:
        return offer(state="closed")
    if product.opens_ms == NOT_SCHEDULED:
        return offer(state="unscheduled")
    if product.opens_ms > now_ms:
        return offer(state="scheduled", opens_ms=product.opens_ms)
    return offer(state="open")
