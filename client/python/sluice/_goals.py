"""Calls that name a goal instead of a step, so that a shop stores nothing between its requests."""

import time
from collections import Counter
from collections.abc import Iterable, Mapping
from functools import partial
from typing import Any

from . import _fallback
from ._errors import Rejected, Unavailable
from ._goal_runner import Goal
from ._request import Fields, Items, Route
from ._routes import CONFIRM_CART, HOLD_CART, SET_STOCK
from ._types import Answer

# After this many seconds, a cluster that has lacked a request may have been upgraded.
FALLBACK_SECONDS = 60
# Only the fallback has space for a longer name.
CART_BYTES_MAX = 122


class Cart:
    """The arguments that a hold and a confirm share."""

    def __init__(
        self, name: str, user: str | int, items: Items, last: str | None, timeout: float | None
    ) -> None:
        if user is None:
            raise TypeError("user is None")
        if not name:
            raise ValueError("name the cart")
        self.name, self.user = str(name), str(user)
        self.timeout = timeout
        self.items: Counter[str] = Counter()
        for product, quantity in items.items() if isinstance(items, Mapping) else items:
            if quantity:
                self.items[str(product)] += quantity
        owner, _, digits = (last or "").rpartition("#")
        self.last = last if owner == self.name and digits.isdecimal() else None
        self.first_id = self.last or f"{self.name}#1"

    def send(self, client: Any, route: Route, options: Fields) -> Goal[Answer]:
        fields = {"cart": self.name, "user": self.user, "items": self.items, "last": self.last}
        answer: Answer = yield client._call(route, fields | options, self.timeout, None)
        # `dataclasses.replace` would cost more than the call.
        vars(answer)["id"] = answer.order or self.first_id
        return answer

    def confirm(self, client: Any, keys: Iterable[str] | None) -> Goal[Answer]:
        return self.send(client, CONFIRM_CART, {"keys": keys})


class TimedCalls:
    """Gives each call of a client this timeout."""

    def __init__(self, client: Any, timeout: float | None) -> None:
        self._client = client
        self._timeout = timeout

    def __getattr__(self, call: str) -> Any:
        return partial(getattr(self._client, call), timeout=self._timeout)


class Goals:
    """What a client remembers between these calls."""

    def __init__(self) -> None:
        self._sent_us = 0
        self._fallback_until = 0.0

    def hold_cart(self, client: Any, cart: Cart, ticket: str | None, terms: Fields) -> Goal[Answer]:
        """The fallback cannot obey any of the `terms`."""
        options = {name: value for name, value in terms.items() if value is not None}
        if "keys" in options:
            options["keys"] = list(options["keys"])
        ticket = ticket if ticket and cart.items else None
        request = self._send_cart(client, cart, options | {"ticket": ticket})
        if options:
            return (yield from request)
        loop = _fallback.CartLoop(TimedCalls(client, cart.timeout), cart.user, cart.items, ticket)
        if len(cart.name.encode()) > CART_BYTES_MAX:
            return (yield from loop.hold(cart.first_id))
        if time.monotonic() < self._fallback_until:
            answer = yield from loop.hold(cart.first_id)
            # If the upgrade has ended meanwhile, this may be the sale of an earlier cart.
            if answer.status != "confirmed":
                return answer
        return (yield from self._or_fall_back(request, loop.hold(cart.first_id)))

    def set_stock(self, client: Any, product: str | int, stock: int) -> Goal[Answer]:
        fallback = _fallback.set_stock(client, product, stock)
        if time.monotonic() < self._fallback_until:
            return fallback
        return self._or_fall_back(_set_or_create(client, product, stock), fallback)

    def _or_fall_back(self, request: Goal[Answer], fallback: Goal[Answer]) -> Goal[Answer]:
        try:
            return (yield from request)
        except Rejected as error:
            if error.answer.status != "needs_upgrade":
                raise
        self._fallback_until = time.monotonic() + FALLBACK_SECONDS
        return (yield from fallback)

    def _send_cart(self, client: Any, cart: Cart, options: Fields) -> Goal[Answer]:
        if "revision" in options:
            return (yield from cart.send(client, HOLD_CART, options))
        sent_us = self._now_us()
        for _ in range(_fallback.ROUNDS_MAX):
            answer = yield from cart.send(client, HOLD_CART, options | {"sent_us": sent_us})
            if answer.status != "changed" or answer.sent_us is None:
                return answer
            if answer.sent_us > self._now_us():
                # That time has not come yet, so it is from a clock that is ahead of this one.
                sent_us = answer.sent_us + 1
            elif answer.sent_us > sent_us:
                # A later call has won. With its time, this one is a repeat if it has the same cart.
                sent_us = answer.sent_us
            else:
                return answer
        raise Unavailable("other requests keep changing this cart", cart.first_id)

    def _now_us(self) -> int:
        now_us = self._sent_us = max(time.time_ns() // 1000, self._sent_us + 1)
        return now_us


def _set_or_create(client: Any, product: str | int, stock: int) -> Goal[Answer]:
    def send() -> Any:
        # After a timeout, a named id is sent again. The answer to its resolve lacks the stock.
        fields = {"product": product, "stock": stock, "id": f"stock/{client.new_id()}"}
        return client._call(SET_STOCK, fields, None, None)

    answer: Answer = yield send()
    if answer.status == "unknown_product":
        yield client.put_product(product, stock)
        answer = yield send()
    return answer
