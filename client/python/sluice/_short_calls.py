"""The holds and settles of a shop, which are arrays in a batch: see docs/reference/http.md."""

from copy import copy
from json.encoder import encode_basestring_ascii as string
from typing import Any

from . import _routes as routes
from ._request import Fields, Request, Route, items_with_deals, json_of
from .shop import CartItem, Held, Sold

HOLD_PURCHASE = copy(routes.HOLD_CART)
SETTLE_PURCHASE = copy(routes.SETTLE)
# The tag of a cart that has had no request. An array has it unless it names another one.
NEW_CART = "0"


class ShortCall(Request):
    """Its fields have the `options` in a dictionary. Only `alone` makes a path and a body."""

    __slots__ = ("_fields", "_options", "_start", "attempt", "given_up", "tag")

    def __init__(self, route: Route, fields: Fields, trace: str = "") -> None:
        self.route = route
        self.trace = trace
        self.id = ""
        self.wait = 0
        self.was_sent = False
        self._fields = fields
        # The number of the request that has a hold, and those that this request gives up.
        self.attempt = ""
        self.given_up: tuple[str, ...] = ()
        # The state of the cart that a hold without a revision expects. See `_outcome._follow_tags`.
        self.tag: str | None = None
        if route is HOLD_PURCHASE:
            if "revision" not in fields["options"]:
                self.tag = NEW_CART
            items = ""
            for product, quantity in fields["items"]:
                items += f",{string(product)},{json_of('quantity', quantity)}"
            call = f'["hold",{string(fields["cart"])},{string(fields["user"])},[{items[1:]}]'
        else:
            reference, payment = fields["reference"], fields["payment"]
            if type(reference) is str and type(payment) is str:
                call = f'["settle",{string(reference)},{string(payment)}'
            else:
                call = f'["settle",{json_of("reference", reference)},{json_of("payment", payment)}'
        options = f',"traceparent":"{trace}"' if trace else ""
        if fields["options"]:
            for name, value in fields["options"].items():
                options += f',"{name}":{json_of(name, value)}'
        self._start, self._options = call, options

    @property
    def cart(self) -> str:
        return str(self._fields["cart"])

    def as_call(self) -> str:
        options = self._options
        if self.tag and self.tag != NEW_CART:
            options += f',"tag":{string(self.tag)}'
        return f"{self._start},{{{options[1:]}}}]" if options else f"{self._start}]"

    def alone(self) -> Request:
        fields = self._fields.copy()
        fields |= fields.pop("options")
        if self.route is HOLD_PURCHASE:
            fields["tag"] = self.tag
            fields["items"] = items_with_deals(fields["items"], set(fields.pop("deals", ())))
        return Request(self.route, fields, self.trace)

    def success_of(self, answer: list[Any]) -> Held | Sold | None:
        """The result for an answer that is an array, if that fits this call."""
        try:
            if self.route is SETTLE_PURCHASE:
                return Sold(answer[1], answer[2], 0, answer[3]) if answer[0] == "sold" else None
            if answer[0] != "held":
                return None
            items: list[CartItem] = []
            for product, quantity in self._fields["items"]:
                deal = answer[4][len(items)] or (None, 0)
                items.append(CartItem(product, int(quantity), deal[0], deal[1] or None))
            turn_ends_ms = answer[5] if len(answer) > 5 else None
            return Held(answer[1], answer[2], answer[3], turn_ends_ms, tuple(items))
        except (ValueError, LookupError, TypeError):
            return None


HOLD_PURCHASE.form = SETTLE_PURCHASE.form = ShortCall
