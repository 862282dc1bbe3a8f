"""The calls that can need several requests.

A goal is a generator that yields what a call of the client returns, and gets the result back. So
one rule serves the plain client and the async one.
"""

from collections.abc import Callable, Generator, Mapping
from itertools import count
from typing import Any

from ._errors import Rejected
from ._request import Items
from ._routes import SET_STOCK
from ._types import Answer, Order

type Goal[T] = Generator[Any, Any, T]

# The numbers under which an earlier return is found, even if its blocked ids are forgotten.
SEARCHED_ATTEMPTS = 8


def reach[T](goal: Goal[T]) -> T:
    result = None
    try:
        while True:
            result = goal.send(result)
    except StopIteration as end:
        value: T = end.value
        return value


async def reach_async[T](goal: Goal[T]) -> T:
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


def set_stock(client: Any, product: str | int, stock: int) -> Goal[Answer]:
    fields = {"product": product, "stock": stock, "id": None}
    answer: Answer = yield client._call(SET_STOCK, fields, None, None)
    if answer.status == "unknown_product":
        yield client.put_product(product, stock)
        answer = yield client._call(SET_STOCK, fields, None, None)
    return answer


def return_once(
    client: Any, order: str, key: str, items: Items | None, write_off: bool
) -> Goal[Answer]:
    """The id is `ORDER/KEY/1`. If the ledger has this id as blocked, it is `ORDER/KEY/2`."""
    pairs = items if items is None or isinstance(items, Mapping) else list(items)
    for attempt in count((yield from _first_attempt(client, order, key))):
        id = f"{order}/{key}/{attempt}"
        answer: Answer = yield client.return_units(order, id=id, items=pairs, write_off=write_off)
        if answer.status != "tombstone":
            break
    return answer


def _first_attempt(client: Any, order: str, key: str) -> Goal[int]:
    sold: Order | None = yield from _unless_forgotten(client.show_order, order)
    if sold is not None and not any(item.returned for item in sold.items):
        return 1
    for attempt in range(1, SEARCHED_ATTEMPTS + 1):
        found = yield from _unless_forgotten(client.show_reservation, f"{order}/{key}/{attempt}")
        if found is not None and found.status == "done":
            return attempt
    return 1


def _unless_forgotten(call: Callable[[str], Any], id: str) -> Goal[Any]:
    try:
        return (yield call(id))
    except Rejected as error:
        if error.answer.status != "maybe_forgotten":
            raise
        return None
