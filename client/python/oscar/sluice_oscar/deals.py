"""A line names the drop whose deal it wants. The shop's price can follow this name, because the
line gets no order unless Sluice has held its units in that drop."""

from collections.abc import Iterable, Mapping
from typing import Any, TypedDict

from django.conf import settings
from django.utils.translation import gettext as _
from oscar.core.loading import get_model
from sluice import shop as results

from .models import Cart, Drop, SoldLine
from .refusals import Refused, no_deal


class Round(TypedDict):
    drop: str
    slot_ms: int | None


def asked_by(line: Any) -> str:
    """The drop that a line of a basket or an order names, or an empty text."""
    code = getattr(settings, "SLUICE_DEAL_OPTION", None)
    for attribute in line.attributes.all() if code and line.pk else ():
        if attribute.option and attribute.option.code == code:
            return str(attribute.value or "")
    return ""


def round_of(line: Any) -> Round | None:
    """The round of the last hold for a line of a basket or an order, also if it has not asked."""
    found: Round | None = None
    if isinstance(line, get_model("order", "Line")):
        found = SoldLine.objects.filter(line=line.pk).values_list("round", flat=True).first()
    elif drop := Drop.objects.filter(stockrecord=line.stockrecord_id, is_active=True).first():
        cart = Cart.objects.filter(basket=line.basket_id, items__has_key=drop.sku).first()
        found = cart and cart.rounds.get(drop.sku)
    return found


def wanted(lines: Iterable[Any], drops: Mapping[Any, Drop]) -> dict[str, str]:
    """The drop for each SKU that asks. It refuses the lines that Sluice could not check."""
    names: dict[str, str] = {}
    for line in lines:
        name = asked_by(line)
        if line not in drops:
            if name:
                raise Refused(no_deal(line.product.get_title()))
        elif names.setdefault(drops[line].sku, name) != name:
            text = _("Please order '%s' either with its deal or without it.")
            raise Refused(text % line.product.get_title())
    return {sku: name for sku, name in names.items() if name}


def rounds_of(held: results.Held) -> dict[str, Round]:
    return {it.product: Round(drop=it.drop, slot_ms=it.slot_ms) for it in held.items if it.drop}


def lacking(asked: Mapping[str, str], rounds: Mapping[str, Round]) -> list[str]:
    return [sku for sku, name in asked.items() if sku not in rounds or rounds[sku]["drop"] != name]
