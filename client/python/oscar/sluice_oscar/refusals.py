"""What a buyer reads. The sentences are Oscar's own if it has one, so its translations apply."""

from collections.abc import Mapping
from datetime import datetime

from django.utils import formats, timezone
from django.utils.translation import gettext as _
from oscar.core.loading import get_class
from sluice import shop as results

# These answers to a hold say nothing about the units, and end by themselves.
TEMPORARY = ("limited", "queueing", "changed", "unknown_product")


class Refused(Exception):
    """Its arguments are messages for the buyer."""

    # Sluice's answer, if it is about a ticket.
    for_ticket: results.Refused | None = None


def try_again() -> str:
    return str(_("We cannot reserve your items right now. Please try again in a minute."))


def refund_follows() -> str:
    return str(_("Your items are no longer available. If you have paid, you will get a refund."))


def no_deal(title: str) -> str:
    return str(_("This deal is not available for '%s'. Please remove it from your basket.") % title)


def not_open(opens_ms: int | None) -> str:
    if not opens_ms:
        return str(_("Not on sale yet"))
    start = datetime.fromtimestamp(opens_ms / 1000, timezone.get_current_timezone())
    return str(_("On sale from %s") % formats.date_format(start, "DATETIME_FORMAT"))


def refusal_of(
    result: results.Waiting | results.Paid | results.Refused,
    items: Mapping[str, int],
    titles: Mapping[str, str],
    asked: Mapping[str, str],
) -> Refused:
    if not isinstance(result, results.Refused) or result.reason in TEMPORARY:
        return Refused(try_again())
    failed = {item.product: item for item in result.items if item.product in items}
    refused = Refused()
    for sku in failed or items:
        item = failed.get(sku) or result
        title = _("%s with its deal") % titles[sku] if sku in asked else titles[sku]
        refused.args += (_sentence(result, item, title, items[sku]),)
    if result.reason == "bad_ticket":
        refused.for_ticket = result
    return refused


def shortage(free: int, quantity: int) -> str:
    policy = get_class("partner.availability", "StockRequired")(free)
    return str(policy.is_purchase_permitted(quantity)[1] or _("unavailable"))


def no_longer_available(title: str, reason: str) -> str:
    text = _(
        "'%(title)s' is no longer available to buy (%(reason)s). "
        "Please adjust your basket to continue"
    )
    return str(text % {"title": title, "reason": reason})


def _sentence(
    result: results.Refused, item: results.RefusedItem | results.Refused, title: str, quantity: int
) -> str:
    if result.unpaid_cart:
        return f"{title}: {result.message}"
    match item:
        case results.RefusedItem(reason="insufficient" | "sold_out", free=free):
            return no_longer_available(title, shortage(free or 0, quantity))
        case results.RefusedItem(reason="limit_reached", limit=limit) if limit:
            most = _("a maximum of %(max)d can be bought") % {"max": limit}
            return no_longer_available(title, most)
    if item.reason == "not_open" and result.reason != "paused":
        return f"{title}: {not_open(result.opens_ms)}"
    if result.reason in ("paused", "closed", "limit_reached", "bad_ticket"):
        return f"{title}: {result.message}"
    return no_longer_available(title, _("unavailable"))
