"""Calls that name a goal instead of a step, so that a shop stores nothing between its requests.

Each yields what a call of the client returns, and gets the result back. So one rule serves the plain
client and the async one.
"""

from collections import Counter
from collections.abc import Callable, Generator, Mapping
from dataclasses import replace
from itertools import count
from typing import Any, TypeVar

from ._errors import Rejected, Unavailable
from ._request import Items
from ._types import Answer, Order, Product

T = TypeVar("T")
Goal = Generator[Any, Any, T]

# Another request was faster, or the hold has ended.
OUTDATED = {"id_conflict", "changed", "confirmed", "cancelled", "expired", "tombstone", "refused"}
# Two tabs that want different items could otherwise overwrite each other for ever.
ROUNDS_MAX = 100


def reach(goal: Goal[T]) -> T:
    result = None
    try:
        while True:
            result = goal.send(result)
    except StopIteration as end:
        value: T = end.value
        return value


async def reach_async(goal: Goal[T]) -> T:
    try:
        call = next(goal)
        while True:
            try:
                result = await call
            except Rejected as error:
                call = goal.throw(error)
            else:
                call = goal.send(result)
    except StopIteration as end:
        value: T = end.value
        return value


class Cart:
    """The holds of a cart have the ids `CART#1`, `CART#2` and so on. A number is passed only when
    it can never have units again. So all callers meet at one hold, and the server orders them."""

    def __init__(self, client: Any, user: str | int, items: Items, ticket: str | None) -> None:
        if user is None:
            raise TypeError("user is None")
        self._client, self._user, self._ticket = client, str(user), ticket
        self._wanted: Counter[str] = Counter()
        for product, quantity in items.items() if isinstance(items, Mapping) else items:
            if quantity:
                self._wanted[str(product)] += quantity

    def hold(self, cart: str, last: str | None) -> Goal[Answer]:
        if not cart:
            raise ValueError("name the cart")
        name, _, digits = (last or "").rpartition("#")
        number = int(digits) if name == cart and digits.isdecimal() else 1
        while (answer := (yield from self._use(f"{cart}#{number}"))) is None:
            number += 1
        return answer

    def _use(self, id: str) -> Goal[Answer | None]:
        """`None` if this id has ended."""
        version, has_moved = 1, False
        for _ in range(ROUNDS_MAX):
            order: Order | None = yield from _unless_forgotten(self._client.show_order, id)
            if order is None:
                if (answer := (yield from self._begin(id))) is not None:
                    return answer
                # A leader that crashes forgets its refusals, unless they were resolved.
                resolved = yield from _unless_forgotten(self._client.resolve, id)
                if resolved is None or resolved.status in ("tombstone", "refused"):
                    return None
            elif order.status == "confirmed":
                is_returned = all(item.returned == item.quantity for item in order.items)
                return None if is_returned else _answer(id, order, self._is_met_by(order))
            elif order.status != "reserved" and (order.status != "expired" or order.final):
                return None
            elif order.status == "expired" or not self._wanted:
                # Otherwise a late confirm could sell it beside the next hold.
                yield self._client.cancel(id)
            else:
                if order.user != self._user and not has_moved:
                    moved: Answer = yield self._client.move_hold(id, order.user, self._user)
                    has_moved = moved.ok
                    if moved.ok or not _is_decision(moved):
                        continue
                    # With fewer items, the account may be allowed to have the hold.
                    if self._is_met_by(order):
                        return replace(moved, id=id)
                elif self._is_met_by(order):
                    return _answer(id, order, True)
                version = max(version, order.version) + 1
                ticket = yield from self._bound_ticket()
                change = self._client.change(id, order.user, self._wanted, version, ticket=ticket)
                changed: Answer = yield change
                if _is_decision(changed) and not changed.ok:
                    return replace(changed, id=id)
        raise Unavailable("other requests keep changing this cart", id)

    def _begin(self, id: str) -> Goal[Answer | None]:
        """For an id without an order. `None` if it is in use."""
        if not self._wanted:
            found = yield from _unless_forgotten(self._client.show_reservation, id)
            is_unused = found is None or found.status == "unknown_reservation"
            return Answer(status="cancelled", ok=True, id=id) if is_unused else None
        ticket = yield from self._bound_ticket()
        answer: Answer = yield self._client.basket(self._user, self._wanted, id=id, ticket=ticket)
        return replace(answer, version=1) if _is_decision(answer) else None

    def _is_met_by(self, order: Order) -> bool:
        units = {it.product: it.quantity - it.returned for it in order.items if not it.drawn}
        return units == self._wanted

    def _bound_ticket(self) -> Goal[str | None]:
        """Only the ticket of a line can move. The server judges any other."""
        if not self._ticket:
            return None
        bound: Answer = yield self._client.bind_ticket(self._ticket, self._user)
        return bound.ticket or self._ticket


def _unless_forgotten(call: Callable[[str], Any], id: str) -> Goal[Any]:
    try:
        return (yield call(id))
    except Rejected as error:
        if error.answer.status != "maybe_forgotten":
            raise
        return None


def _is_decision(answer: Answer) -> bool:
    return not answer.repeated and answer.status not in OUTDATED


def _answer(id: str, order: Order, ok: bool) -> Answer:
    return Answer(
        status=order.status, ok=ok, id=id, version=order.version, deadline_ms=order.deadline_ms
    )


def return_once(
    client: Any, order: str, key: str, items: Items | None, write_off: bool
) -> Goal[Answer]:
    # An attempt that the client has given up leaves its id unusable.
    pairs = items if items is None or isinstance(items, Mapping) else list(items)
    for attempt in count(1):
        id = f"{order}/{key}/{attempt}"
        answer: Answer = yield client.return_units(order, id=id, items=pairs, write_off=write_off)
        if answer.status != "tombstone":
            break
    return answer


def set_stock(client: Any, product: str | int, stock: int) -> Goal[Answer]:
    """Each change has the next free id of the product. So of two callers who have read the same
    stock, only one changes it, and the other reads it again."""
    if (yield client.show_product(product)) is None:
        yield client.put_product(product, stock)
    for number in count(1):
        found: Product | None = yield client.show_product(product)
        if found is None:
            return Answer(status="unknown_product", ok=False, id="")
        more = max(stock - found.stock, -found.free)
        if more == 0:
            ok = found.stock == stock
            return Answer(status="done" if ok else "insufficient", ok=ok, id="", stock=found.stock)
        id = f"stock/{found.product_number or found.product}/{number}"
        change = client.restock if more > 0 else client.write_off
        answer: Answer = yield change(product, abs(more), id=id)
        if _is_decision(answer) and answer.status not in ("done", "insufficient"):
            break
    return answer
