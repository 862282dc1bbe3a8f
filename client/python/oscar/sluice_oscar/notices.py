"""Tells a buyer about her turn, through Django's messages."""

from collections.abc import Mapping
from datetime import datetime
from typing import Any

from django.contrib import messages
from django.contrib.messages.storage.base import Message
from django.utils import formats, timezone
from django.utils.html import format_html
from django.utils.translation import gettext as _
from oscar.core.utils import is_ajax

from . import door
from .checkout import is_holding, now_ms
from .models import Cart, Drop


def show_deadlines(request: Any) -> None:
    """The answer to a script shows no messages, and on a later page these could be wrong."""
    if not door.has_badge(request) or is_ajax(request):
        return
    cart = Cart.objects.filter(basket=request.basket.pk).first() or Cart()
    sentences = []
    if cart.turn_ends_ms > now_ms():
        sentences.append(_("Your turn lasts until %s.") % _time(cart.turn_ends_ms))
    if cart.turn_ends_ms and is_holding(cart):
        sentences.append(reserved(cart))
    if sentences:
        _show_once(request, " ".join(sentences))


def reserved(cart: Cart) -> str:
    values = {"time": _time(cart.deadline_ms), "items": _titles(cart.items)}
    return str(_("Reserved for you until %(time)s: %(items)s.") % values)


def link_to_room(address: str) -> Any:
    return format_html('<a href="{}">{}</a>', address, _("Go to the waiting room"))


def _show_once(request: Any, text: str) -> None:
    """The request before a redirect may have said the same. Iterating would use the messages up."""
    if Message(messages.INFO, text) not in messages.get_messages(request):
        messages.info(request, text, fail_silently=True)


def _titles(items: Mapping[str, int]) -> str:
    drops = Drop.objects.filter(sku__in=items, stockrecord__isnull=False).order_by("sku")
    return ", ".join(
        f"{items[drop.sku]} × {drop.stockrecord.product.get_title()}"
        for drop in drops.select_related("stockrecord__product")
    )


def _time(time_ms: int) -> str:
    time = datetime.fromtimestamp(time_ms / 1000, timezone.get_current_timezone())
    return f"{formats.time_format(time)} {time.tzname()}"
