"""Holds the units of a basket."""

import logging
import time
from collections import Counter
from collections.abc import Iterable
from contextlib import suppress
from typing import Any

import sluice
from django.conf import settings
from django.db import transaction
from django.db.models import Q
from oscar.core.loading import get_class, get_model
from sluice import shop as results

from . import deals, door
from .client import client, shop
from .models import Cart, Drop, Refund, Sale
from .refusals import Refused, no_deal, refusal_of, try_again

logger = logging.getLogger(__name__)
# The repair job takes back only sales whose id begins with this.
CART_PREFIX = "oscar-"
# The id and the items of the buyer's hold, so that product pages need no query.
SESSION_KEY = "sluice_hold"
# The buyer's own hold for another basket can cause these refusals.
OWN_OBSTACLES = ("limit_reached", "insufficient", "sold_out", "bad_ticket")
# For so long after the start of a payment, the repair job waits for a repeated webhook.
WEBHOOK_SECONDS = 900


def hold(basket: Any, request: Any) -> None:
    """Makes the hold equal to the drops in the basket. Other baskets cost no request."""
    drops = drops_of(basket.all_lines())
    asked = deals.wanted(basket.all_lines(), drops)
    if not drops:
        # Oscar alone has checked the products that were handed back.
        Cart.objects.filter(basket=basket.pk).update(reference_items={})
        return
    cart = cart_of(basket)
    items = items_of(drops)
    titles = {drop.sku: line.product.get_title() for line, drop in drops.items()}
    try:
        result = _hold_cart(cart, basket, items, asked, request)
    except sluice.SluiceError as error:
        logger.warning("basket %s has got no hold: %s", basket.pk, error)
        raise Refused(try_again()) from error
    if not isinstance(result, results.Held):
        # Oscar's redirects pass several steps at once, which can exceed the drop's `user_rate`.
        is_repeat = cart.items == items and request.session.get(SESSION_KEY) == _note(cart, basket)
        is_served = is_holding(cart) and not deals.lacking(asked, cart.rounds)
        if is_repeat and is_served and _is_refused(result, "limited"):
            return
        raise refusal_of(result, items, titles, asked)
    cart.hold = result.order
    cart.reference = result.reference
    cart.items = cart.reference_items = items
    cart.rounds = deals.rounds_of(result)
    cart.deadline_ms = result.deadline_ms
    cart.turn_ends_ms = result.turn_ends_ms or min(cart.turn_ends_ms, now_ms())
    _store(cart, basket)
    request.session[SESSION_KEY] = _note(cart, basket)
    request.session.pop(door.SESSION_KEY, None)
    if lacking := deals.lacking(asked, cart.rounds):
        raise Refused(*(no_deal(titles[sku]) for sku in lacking))


def hold_in_turn(request: Any) -> list[str]:
    """Holds before the checkout, because a ticket runs out long before the turn that it begins.
    Returns why the basket cannot be bought. The checkout repeats what has only failed for now."""
    if not door.has_badge(request):
        return []
    try:
        drops = drops_of(request.basket.all_lines())
        if door.rooms_with_turns(items_of(drops), deals.wanted(drops, drops)):
            hold(request.basket, request)
    except sluice.SluiceError as error:
        logger.warning("basket %s has got no hold: %s", request.basket.pk, error)
    except Refused as refused:
        return [message for message in refused.args if message != try_again()]
    return []


def replace_refunded_basket(request: Any) -> bool:
    """A basket stands for one payment. A new one has a new order number, so the provider cannot
    answer with the refunded payment, and no webhook of that payment can order it."""
    if not request.basket.pk or not Refund.objects.filter(basket=request.basket.pk).exists():
        return False
    with transaction.atomic():
        basket = get_model("basket", "Basket").objects.select_for_update().get(pk=request.basket.pk)
        if basket.status == basket.MERGED:
            return True
        # The copy keeps the fields that the shop has added.
        basket.pk = None
        basket.save()
        basket.strategy = request.strategy
        basket.merge(request.basket)
    middleware = get_class("basket.middleware", "BasketMiddleware")(None)
    request.cookies_to_delete.append(middleware.get_cookie_key(request))
    request.basket = basket
    return True


def extend(basket: int) -> None:
    """Gives the buyer time for the payment. If this fails, it can still count as a late one."""
    seconds = getattr(settings, "SLUICE_PAYMENT_SECONDS", None)
    for cart in Cart.objects.filter(basket=basket).exclude(items={}):
        deadline_ms = now_ms() + int((WEBHOOK_SECONDS if seconds is None else seconds) * 1000)
        with suppress(sluice.SluiceError):
            if seconds is not None or not cart.reference:
                answer = client().extend(cart.hold, deadline_ms)
                if answer.status == "too_long" and answer.latest_ms:
                    client().extend(cart.hold, answer.latest_ms)
            elif kept := shop().paying(cart.reference):
                deadline_ms = max(deadline_ms, kept.deadline_ms)
        Cart.objects.filter(pk=cart.pk).update(deadline_ms=max(deadline_ms, cart.deadline_ms))


def announce_slow_payments() -> None:
    """A basket that is frozen after its hold has ended may wait for a debit. The notice lets that
    buy for 30 days. The buyer may also have left, so no units wait for her."""
    ended = Cart.objects.filter(deadline_ms__range=(1, now_ms())).exclude(reference="")
    frozen = ended.filter(basket__status=get_model("basket", "Basket").FROZEN)
    for cart in frozen.select_related("basket"):
        if isinstance(shop().show(cart.key), results.HeldCart):
            continue
        if shop().paying(cart.reference, slow=True):
            shop().release(cart.key, user_of(cart.basket))
        ended.filter(pk=cart.pk).update(deadline_ms=0)


def release(key: str, user: str, basket: int | None = None) -> None:
    """Ends the hold of a basket, unless another basket shares it."""
    if not Cart.objects.filter(key=key).exclude(basket=basket).exclude(items={}).exists():
        with suppress(sluice.SluiceError):
            shop().release(key, user)


def holding_carts() -> Any:
    return Cart.objects.filter(deadline_ms__gt=now_ms()).exclude(items={}).select_related("basket")


def is_holding(cart: Cart) -> bool:
    return bool(cart.items and cart.deadline_ms > now_ms())


def shrink(cart: Cart) -> None:
    """Frees the units that have left the basket. It never makes a hold larger."""
    lines = get_model("basket", "Line").objects.filter(basket=cart.basket_id)
    drops = drops_of(lines)
    items = items_of(drops) & Counter(cart.items)
    row = Cart.objects.filter(pk=cart.pk, items=cart.items)
    others = Cart.objects.filter(key=cart.key).exclude(pk=cart.pk)
    if cart.turn_ends_ms:
        # Nobody is paying for a basket that she has left behind, as with a double click.
        others = others.exclude(basket__status=cart.basket.OPEN)
    if items == cart.items or not row.exists() or others.exists():
        return
    asked = {drop.sku for line, drop in drops.items() if deals.asked_by(line)}
    kept_deals = asked.intersection(items, cart.rounds)
    with suppress(sluice.SluiceError):
        if not items:
            if shop().release(cart.key, user_of(cart.basket)):
                row.update(items={})
        elif held := shop().hold(cart.key, user_of(cart.basket), items, deals=kept_deals):
            row.update(
                hold=held.order,
                items=items,
                reference=held.reference,
                reference_items=items,
                rounds=deals.rounds_of(held),
            )


def take_over(basket: Any, merged: Any) -> None:
    """Call it before Oscar merges two baskets, as it does when a guest logs in."""
    if not merged.pk:
        return
    other = cart_of(merged)
    if not other.turn_ends_ms and not drops_of(merged.lines.all()):
        return
    lost, kept = sorted([cart_of(basket), other], key=_worth)
    if lost.items:
        release(lost.key, user_of(lost.basket), lost.basket_id)
    Cart.objects.filter(basket=merged.pk).delete()
    _store(kept, basket)


def drops_of(lines: Iterable[Any]) -> dict[Any, Drop]:
    """The lines of a basket or an order about which Sluice decides, with their drops."""
    records = [line.stockrecord_id for line in lines]
    found = Drop.objects.filter(is_active=True, stockrecord__in=records)
    drops = {drop.stockrecord_id: drop for drop in found}
    return {
        line: drops[line.stockrecord_id]
        for line in lines
        if line.stockrecord_id in drops and line.stockrecord.can_track_allocations
    }


def cart_of(basket: Any) -> Cart:
    """The time keeps baskets apart if a restored database uses an id again."""
    key = f"{CART_PREFIX}{basket.pk}-{basket.date_created.timestamp():.0f}"
    return Cart.objects.filter(basket=basket.pk).first() or Cart(key=key)


def new_key(basket: Any) -> str:
    return f"{CART_PREFIX}{basket.pk}-{time.time_ns()}"


def payment_of(basket: int) -> str:
    """Oscar places an order before it stores the provider's id, so the basket names the payment."""
    return f"basket-{basket}"


def has_sale(key: str) -> bool:
    """Whether an order or the repair job has a sale of this cart."""
    return bool(Sale.objects.filter(hold__startswith=f"{key}#").exists())


def user_of(basket: Any) -> str:
    return f"customer-{basket.owner_id}" if basket.owner_id else f"guest-{basket.pk}"


def now_ms() -> int:
    return time.time_ns() // 1_000_000


def items_of(drops: dict[Any, Drop]) -> Counter[str]:
    items: Counter[str] = Counter()
    for line, drop in drops.items():
        items[drop.sku] += line.quantity
    return items


def _hold_cart(
    cart: Cart, basket: Any, items: Counter[str], asked: dict[str, str], request: Any
) -> results.Held | results.Waiting | results.Paid | results.Refused:
    """It may give the cart another name."""
    user = user_of(basket)
    ticket = door.tickets(request)
    # A turn stays with its name. A new basket is lost with a rollback, a double click or a logout.
    if not cart.hold and (admission := door.admission(request, items, asked)):
        key = CART_PREFIX + admission
        if not Sale.objects.filter(hold__startswith=key).exists():
            cart.key = key
    result = shop().hold(cart.key, user, items, deals=asked, ticket=ticket)
    # Without a sale, a second payment would hide the first, which the repair job has yet to report.
    if isinstance(result, results.Paid) and has_sale(cart.key):
        cart.key = new_key(basket)
        result = shop().hold(cart.key, user, items, deals=asked, ticket=ticket)
    if not _is_refused(result, *OWN_OBSTACLES):
        return result
    # She may have come back from a payment page. The shared cart sells once, whichever she pays.
    frozen = _frozen_carts(basket, request).exclude(key=cart.key).last()
    if not frozen:
        return result
    if shared := shop().hold(frozen.key, user, items, deals=asked, ticket=ticket):
        release(cart.key, user, basket.pk)
        cart.key = frozen.key
        return shared
    # That cart has used her ticket, so its refusal names the real obstacle.
    return shared if _is_refused(result, "bad_ticket") else result


def _is_refused(result: object, *reasons: str) -> bool:
    return isinstance(result, results.Refused) and result.reason in reasons


def _worth(cart: Cart) -> tuple[int, ...]:
    """Of two merged carts, the greater keeps its name."""
    return cart.turn_ends_ms > now_ms(), is_holding(cart), cart.turn_ends_ms, bool(cart.items)


def _note(cart: Cart, basket: Any) -> dict[str, object]:
    return {"basket": basket.pk, "user": user_of(basket), "id": cart.hold, "items": cart.items}


def _frozen_carts(basket: Any, request: Any) -> Any:
    is_own = Q(basket=request.session.get(SESSION_KEY, {}).get("basket"))
    if basket.owner_id:
        is_own |= Q(basket__owner=basket.owner_id)
    return holding_carts().filter(is_own, basket__status=basket.FROZEN)


def _store(cart: Cart, basket: Any) -> None:
    names = ["key", "hold", "items", "deadline_ms", "turn_ends_ms"]
    names += ["reference", "reference_items", "rounds"]
    fields = {name: getattr(cart, name) for name in names}
    Cart.objects.update_or_create(basket_id=basket.pk, defaults=fields)
