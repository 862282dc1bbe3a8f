"""Mixins for three of Oscar's classes. `loading` puts each in front of the class with its name."""

from typing import TYPE_CHECKING, Any
from urllib.parse import quote

from django.urls import reverse
from oscar.apps.checkout.exceptions import FailedPreCondition
from oscar.apps.order.exceptions import UnableToPlaceOrder
from oscar.core.loading import get_class

from . import checkout, stock

if TYPE_CHECKING:
    Mixin = Any
else:
    Mixin = object


class DropStrategy:
    """The shop's strategy, except that units in the holds of others are not available."""

    def __init__(self, strategy: Any, request: Any) -> None:
        self._strategy = strategy
        self._session = getattr(request, "session", {})

    def __getattr__(self, name: str) -> Any:
        return getattr(object.__getattribute__(self, "_strategy"), name)

    def fetch_for_product(self, *arguments: Any, **options: Any) -> Any:
        return self._without_holds(self._strategy.fetch_for_product(*arguments, **options))

    def fetch_for_line(self, *arguments: Any, **options: Any) -> Any:
        return self._without_holds(self._strategy.fetch_for_line(*arguments, **options))

    def _without_holds(self, info: Any) -> Any:
        record = info.stockrecord
        sku, free = stock.free_units().get(record and record.pk, ("", None))
        if free is None or not hasattr(info.availability, "num_available"):
            return info
        own = self._session.get(checkout.SESSION_KEY, {}).get("items", {}).get(sku, 0)
        units = min(free + own, info.availability.num_available)
        return info._replace(availability=get_class("partner.availability", "StockRequired")(units))


class Selector(Mixin):
    def strategy(self, request: Any = None, user: Any = None, **options: Any) -> DropStrategy:
        return DropStrategy(super().strategy(request=request, user=user, **options), request)


class CheckoutSessionMixin(Mixin):
    def check_basket_is_valid(self, request: Any) -> None:
        """Each step of the checkout calls this, and so does the order's submission."""
        try:
            checkout.hold(request.basket, request)
        except checkout.Refused as refused:
            if refused.needs_ticket and "Sluice-Visitor" in request.headers:
                url = f"/_sluice/wait?again#{quote(reverse('checkout:index'))}"
                raise FailedPreCondition(url) from refused
            url = reverse("basket:summary")
            raise FailedPreCondition(url, messages=list(refused.args)) from refused
        super().check_basket_is_valid(request)


class OrderCreator(Mixin):
    def create_order_model(self, user: Any, basket: Any, *arguments: Any, **options: Any) -> Any:
        self._order = super().create_order_model(user, basket, *arguments, **options)
        self._basket, self._lines_left = basket, len(basket.all_lines())
        return self._order

    def place_order(self, *arguments: Any, **options: Any) -> Any:
        self._request = options.get("request")
        return super().place_order(*arguments, **options)

    def update_stock_records(self, line: Any) -> None:
        """Its last call is the last step in the transaction of the order."""
        super().update_stock_records(line)
        self._lines_left -= 1
        if self._lines_left == 0:
            try:
                checkout.sell(self._basket, self._order, self._request)
            except checkout.Refused as refused:
                raise UnableToPlaceOrder(" ".join(refused.args)) from refused
