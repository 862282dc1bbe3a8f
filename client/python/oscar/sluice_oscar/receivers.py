"""Follows Oscar's signals. If Sluice is away, the repair job catches up."""

import logging
from functools import wraps
from typing import Any

import sluice
from django.contrib import messages
from django.db import transaction
from django.db.models.signals import post_init, post_save, pre_delete, pre_save
from oscar.apps.basket.signals import basket_addition
from oscar.apps.checkout.signals import pre_payment
from oscar.apps.order.signals import order_line_status_changed, order_status_changed
from oscar.core.loading import get_model

from . import checkout, notices, returns, stock
from .models import Drop

logger = logging.getLogger(__name__)
Basket = get_model("basket", "Basket")
StockRecord = get_model("partner", "StockRecord")
shop_merge = Basket.merge


@wraps(shop_merge)
def merge(self: Any, basket: Any, *arguments: Any, **options: Any) -> Any:
    """Oscar has no signal for a merge, which would look like a buyer who empties her basket."""
    with transaction.atomic():
        checkout.take_over(self, basket)
        return shop_merge(self, basket, *arguments, **options)


def on_basket_change(instance: Any, **_: Any) -> None:
    if cart := checkout.holding_carts().filter(basket=instance.basket_id).first():
        transaction.on_commit(lambda: checkout.shrink(cart), robust=True)


def after_addition(request: Any = None, **_: Any) -> None:
    """Until the commit, Oscar's analytics lock a row that each visitor of the product needs."""

    def hold() -> None:
        for refusal in checkout.hold_in_turn(request):
            messages.warning(request, refusal, fail_silently=True)
        notices.show_deadlines(request)

    if request is not None:
        transaction.on_commit(hold, robust=True)


def before_payment(view: Any, **_: Any) -> None:
    checkout.extend(view.checkout_session.get_submitted_basket_id() or view.request.basket.pk)


def after_status(order: Any = None, line: Any = None, **_: Any) -> None:
    for drop in Drop.objects.filter(soldline__sale__order=order or line.order_id).distinct():
        _follow_later(drop)


def before_line_change(instance: Any, **_: Any) -> None:
    if instance.pk and isinstance(instance.num_allocated, int):
        with transaction.atomic(savepoint=False):
            returns.note_cancelled_units(instance)


def remember_allocation(instance: Any, **_: Any) -> None:
    instance._sluice_allocated = vars(instance).get("num_allocated")


def before_stock_change(instance: Any, raw: bool, **_: Any) -> None:
    """A form saves all columns, and so would undo the allocations since it has read the record."""
    is_edited = raw or instance.num_allocated != getattr(instance, "_sluice_allocated", None)
    if not is_edited and _drop_of(instance):
        with transaction.atomic():
            instance.num_allocated = stock.lock(instance.pk).num_allocated


def after_stock_change(instance: Any, **_: Any) -> None:
    """Oscar also sends this for each allocation."""
    if drop := _drop_of(instance):
        _follow_later(drop)


def before_stock_deletion(instance: Any, **_: Any) -> None:
    if drop := _drop_of(instance):
        stock.hand_back(drop)


def _drop_of(record: Any) -> Any:
    return Drop.objects.filter(stockrecord=record.pk, is_active=True).first()


def _follow_later(drop: Drop) -> None:
    def follow() -> None:
        try:
            for finding in returns.give_back(drop):
                logger.warning("%s: %s", drop.sku, finding)
            stock.follow(drop)
        except sluice.SluiceError as error:
            logger.warning("%s: left to sluice_repair: %s", drop.sku, error)

    transaction.on_commit(follow, robust=True)


Basket.merge = merge
post_save.connect(on_basket_change, get_model("basket", "Line"))
pre_delete.connect(on_basket_change, get_model("basket", "Line"))
basket_addition.connect(after_addition)
pre_payment.connect(before_payment)
order_status_changed.connect(after_status)
order_line_status_changed.connect(after_status)
pre_save.connect(before_line_change, get_model("order", "Line"))
post_init.connect(remember_allocation, StockRecord)
post_save.connect(remember_allocation, StockRecord)
pre_save.connect(before_stock_change, StockRecord)
post_save.connect(after_stock_change, StockRecord)
pre_delete.connect(before_stock_deletion, StockRecord)
