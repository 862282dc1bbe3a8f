"""The holds and settles of a shop, which are arrays in a batch: see docs/reference/http.md."""

from copy import copy
from json.encoder import encode_basestring_ascii as string
from typing import Any

from . import _routes as routes
from ._record import Json
from ._request import Fields, Request, Route, items_with_deals, json_of

HOLD_PURCHASE = copy(routes.HOLD_CART)
SETTLE_PURCHASE = copy(routes.SETTLE)


class ShortCall(Request):
    """Its fields have the `options` in a dictionary. Only `alone` makes a path and a body."""

    __slots__ = ("_call", "_fields")

    def __init__(self, route: Route, fields: Fields, trace: str = "") -> None:
        self.route = route
        self.trace = trace
        self.id = ""
        self.wait = 0
        self.was_sent = False
        self._fields = fields
        if route is HOLD_PURCHASE:
            items = ""
            for product, quantity in fields["items"]:
                items += f",{string(product)},{json_of('quantity', quantity)}"
            call = f'["hold",{string(fields["cart"])},{string(fields["user"])},[{items[1:]}]'
        else:
            reference = json_of("reference", fields["reference"])
            call = f'["settle",{reference},{json_of("payment", fields["payment"])}'
        options = f',"traceparent":"{trace}"' if trace else ""
        if fields["options"]:
            for name, value in fields["options"].items():
                options += f',"{name}":{json_of(name, value)}'
        self._call = f"{call},{{{options[1:]}}}]" if options else f"{call}]"

    def as_call(self) -> str:
        return self._call

    def alone(self) -> Request:
        fields = self._fields.copy()
        fields |= fields.pop("options")
        if self.route is HOLD_PURCHASE:
            fields["one_purchase"] = True
            fields["items"] = items_with_deals(fields["items"], set(fields.pop("deals", ())))
        return Request(self.route, fields, self.trace)

    def expand(self, answer: list[Any]) -> Json | None:
        """The usual document for an answer that is an array, if that fits this call."""
        try:
            if self.route is HOLD_PURCHASE:
                return self._held(answer) if answer[0] == "held" else None
            status, order, repeated, message = answer[:4]
        except (ValueError, LookupError, TypeError):
            return None
        sale = {"status": status, "order": order, "repeated": repeated, "message": message}
        return sale if status == "sold" else None

    def _held(self, answer: list[Any]) -> Json:
        deals = answer[4]
        items: list[Json] = []
        for product, quantity in self._fields["items"]:
            item = {"product": product, "quantity": quantity}
            if deal := deals[len(items)]:
                item["drop"] = deal[0]
                item["slot_ms"] = deal[1] or None
            items.append(item)
        return {
            "status": "reserved",
            "reference": answer[1],
            "order": answer[2],
            "deadline_ms": answer[3],
            "turn_ends_ms": answer[5] if len(answer) > 5 else None,
            "items": items,
        }


HOLD_PURCHASE.form = SETTLE_PURCHASE.form = ShortCall
