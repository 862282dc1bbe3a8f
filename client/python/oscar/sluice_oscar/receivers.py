"""Follows Oscar's signals."""

import logging
from typing import Any

from django.conf import settings
from django.db import transaction
from django.db.models.signals import post_save, pre_delete, pre_save
from oscar.apps.checkout.signals import pre_payment
from oscar.apps.order.signals import order_line_status_changed, order_status_changed
from oscar.core.loading import get_model

from . import checkout, repair, stock
from .models import Drop, SoldLine

logger = logging.getLogger(__name__)


def before_payment(view: Any, **_: Any) -> None:
    checkout.extend(view.request)


def after_status(new_status: str, order: Any = None, line: Any = None, **_: Any) -> None:
    is_return = new_status in getattr(settings, "SLUICE_RETURNED_STATUSES", ["Returned"])
    is_cancel = new_status in getattr(settings, "SLUICE_CANCELLED_STATUSES", ["Cancelled"])
    if not is_return and not is_cancel:
        return
    lines = SoldLine.objects.filter(**{"line": line} if line else {"sale__order": order})
    with transaction.atomic():
        for sold in lines.filter(state=SoldLine.State.SOLD).select_for_update():
            repair.end_line(sold, is_return)


def before_stock_change(instance: Any, **_: Any) -> None:
    """A form saves all columns, and so would undo the allocations since it has read the record."""
    if Drop.objects.filter(stockrecord=instance.pk, is_active=True).exists():
        with transaction.atomic():
            instance.num_allocated = stock.lock(instance.pk).num_allocated


def before_stock_deletion(instance: Any, **_: Any) -> None:
    for drop in Drop.objects.filter(stockrecord=instance.pk, is_active=True):
        stock.hand_back(drop)


def after_stock_change(instance: Any, **_: Any) -> None:
    """Oscar also sends this for each allocation. If Sluice is away, the repair job catches up."""
    if drop := Drop.objects.filter(stockrecord=instance.pk, is_active=True).first():
        _follow_later(drop)


def after_line_change(instance: SoldLine, **_: Any) -> None:
    _follow_later(instance.drop)


def _follow_later(drop: Drop) -> None:
    def follow() -> None:
        for finding, _ in repair.give_back(drop):
            logger.warning("%s: %s", drop.sku, finding)
        stock.follow(drop)

    transaction.on_commit(follow, robust=True)


pre_payment.connect(before_payment)
order_status_changed.connect(after_status)
order_line_status_changed.connect(after_status)
pre_save.connect(before_stock_change, get_model("partner", "StockRecord"))
pre_delete.connect(before_stock_deletion, get_model("partner", "StockRecord"))
post_save.connect(after_stock_change, get_model("partner", "StockRecord"))
post_save.connect(after_line_change, SoldLine)
