"""Mixins for Oscar's classes. `loading` puts each in front of the shop's own class."""

from contextlib import suppress
from copy import copy
from typing import TYPE_CHECKING, Any

from django.urls import reverse
from django.utils.translation import gettext as _
from oscar.apps.checkout.exceptions import FailedPreCondition
from oscar.apps.order.exceptions import UnableToPlaceOrder

from . import checkout, door, loading, notices, orders, stock
from .refusals import Refused, not_open

if TYPE_CHECKING:
    Mixin = Any
else:
    Mixin = object


class NotOpenPolicy(Mixin):
    """Says when a product sells. It can still enter a basket, as a presale needs."""

    code = "unavailable"

    @property
    def message(self) -> str:
        match self.sluice_offer.state:
            case "paused":
                return str(_("The sale is paused"))
            case "closed":
                return str(_("Unavailable"))
        return not_open(self.sluice_offer.opens_ms)

    short_message = message


class DropStrategy(Mixin):
    """The shop's own policy decides, but it does not count the units that others hold."""

    def fetch_for_product(self, *arguments: Any, **options: Any) -> Any:
        return self._without_holds(super().fetch_for_product(*arguments, **options))

    def fetch_for_line(self, *arguments: Any, **options: Any) -> Any:
        return self._without_holds(super().fetch_for_line(*arguments, **options))

    def _without_holds(self, info: Any) -> Any:
        request = self._sluice_request
        in_shop = getattr(info.availability, "num_available", None)
        if not in_shop or not info.stockrecord or hasattr(request, "_sluice_decides"):
            return info
        if (found := stock.offer_of(info.stockrecord)) is None:
            return info
        sku, offer = found
        own = getattr(request, "session", {}).get(checkout.SESSION_KEY, {}).get("items", {})
        # Oscar checks the number of a product before it knows whether a line asks for the deal.
        deal = offer.deal
        for_deal = deal.left if deal and deal.open and deal.usual_orders else 0
        policy = copy(info.availability)
        # If a policy computes its number, only the checkout knows of the holds.
        with suppress(AttributeError):
            policy.num_available = min(in_shop, max(offer.available, for_deal) + own.get(sku, 0))
        if offer.state != "open" and not isinstance(policy, NotOpenPolicy):
            policy.__class__ = loading.extend("NotOpenPolicy", policy.__class__)
            policy.sluice_offer = offer
        return info._replace(availability=policy)


class Selector(Mixin):
    def strategy(self, request: Any = None, user: Any = None, **options: Any) -> Any:
        strategy = super().strategy(request=request, user=user, **options)
        if request is not None and not isinstance(strategy, DropStrategy):
            strategy = copy(strategy)
            strategy.__class__ = loading.extend("DropStrategy", strategy.__class__)
            strategy._sluice_request = request
        return strategy


class BasketView(Mixin):
    def get_context_data(self, **context: Any) -> Any:
        """It follows each edit on the basket's page. The checkout tells of a refusal."""
        checkout.hold_in_turn(self.request)
        notices.show_deadlines(self.request)
        return super().get_context_data(**context)


class CheckoutSessionMixin(Mixin):
    def get_context_data(self, **context: Any) -> Any:
        notices.show_deadlines(self.request)
        return super().get_context_data(**context)

    def check_basket_is_valid(self, request: Any) -> None:
        """Each step of the checkout calls this, and so does the order's submission."""
        request._sluice_decides = True
        basket = request.basket
        is_frozen = basket.status == basket.FROZEN
        if is_frozen and checkout.cart_of(basket).items and checkout.drops_of(basket.all_lines()):
            # It has passed this check before its payment. Only the order can report a refusal.
            return
        super().check_basket_is_valid(request)
        if is_frozen:
            return
        if checkout.replace_refunded_basket(request):
            raise FailedPreCondition(reverse("checkout:index"))
        try:
            checkout.hold(basket, request)
        except Refused as refused:
            raise _next_step(request, refused) from refused


class OrderCreator(Mixin):
    def create_order_model(self, user: Any, basket: Any, *arguments: Any, **options: Any) -> Any:
        """The first step in the transaction of the order. Oscar next locks vouchers, offers and
        stock records, which other orders need. So the wait for Sluice comes before that."""
        self._order = super().create_order_model(user, basket, *arguments, **options)
        self._basket, self._lines_left = basket, len(basket.all_lines())
        self._drops = checkout.drops_of(basket.all_lines())
        for line in sorted(self._drops, key=lambda it: it.stockrecord_id):
            super().update_stock_records(line)
        orders.sell(basket, self._order, self._request)
        return self._order

    def place_order(self, *arguments: Any, **options: Any) -> Any:
        self._request = options.get("request")
        basket = options.get("basket") or arguments[0]
        if basket.is_empty:
            orders.check_not_refunded(basket)
        try:
            return super().place_order(*arguments, **options)
        except Refused as refused:
            raise UnableToPlaceOrder(orders.refuse(self._basket, self._order, refused)) from refused

    def update_stock_records(self, line: Any) -> None:
        """Its last call is the last step in the transaction of the order."""
        if line not in self._drops:
            super().update_stock_records(line)
        self._lines_left -= 1
        if self._lines_left == 0:
            orders.check_former_drops(self._basket)
            orders.link_lines(self._order)


def _next_step(request: Any, refused: Refused) -> Any:
    """Leads to a waiting room, or to the basket. Whoever still holds units can choose."""
    messages = list(refused.args)
    if refused.for_ticket is not None:
        cart = checkout.cart_of(request.basket)
        is_holding = checkout.is_holding(cart)
        page = door.waiting_page(request, refused.for_ticket)
        if page and not is_holding and door.note_redirect(request):
            return FailedPreCondition(page)
        # With a turn, the basket's page says this anyway.
        if is_holding and not cart.turn_ends_ms:
            messages.append(notices.reserved(cart))
        if page:
            messages.append(notices.link_to_room(page))
    return FailedPreCondition(reverse("basket:summary"), messages=messages)
