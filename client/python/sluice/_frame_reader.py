"""Reads the answers to a frame. docs/reference/shop-frame.md has the format."""

import json
from collections.abc import Sequence

from ._reply import Failure, Reply, decode_answer
from ._shop_call import HOLD, SETTLE, ShopCall
from .shop import CartItem, Held, Sold

# The first number of an answer. Any higher one names a document among the shared texts.
HELD = 0
SOLD = 1
FIRST_DOCUMENT = 2


def read_frame(body: bytes | bytearray, calls: Sequence[ShopCall]) -> list[Reply | Failure] | None:
    """Returns `None` unless the bytes are exactly one answer of Sluice for each call."""
    reader = _Reader(body)
    # What the first number of an answer means, if it names a document.
    documents: dict[int, Reply | Failure] = {}
    results: list[Reply | Failure] = []
    try:
        for call in calls:
            kind = reader.number()
            if kind in documents:
                results.append(documents[kind])
            elif kind == HELD and call.route is HOLD:
                results.append(Reply(200, "reserved", {}, call, reader.held(call)))
            elif kind == SOLD and call.route is SETTLE:
                results.append(Reply(200, "sold", {}, call, reader.sold()))
            elif result := decode_answer(json.loads(reader.shared(kind - FIRST_DOCUMENT)), call):
                results.append(documents.setdefault(kind, result))
            else:
                return None
    except (ValueError, IndexError, RecursionError):
        return None
    return results if reader.at == len(body) else None


class _Reader:
    __slots__ = ("_body", "_shared", "at")

    def __init__(self, body: bytes | bytearray) -> None:
        self._body = body
        self._shared: list[str] = []
        self.at = 0

    def held(self, call: ShopCall) -> Held:
        reference, order = self.text(), f"{call.cart}#{self.number()}"
        deadline_ms, turn_ends_ms = self.number(), self.number()
        items = []
        for product, quantity in call.items:
            drop, slot_ms = self.shared(self.number()), self.number()
            items.append(CartItem(product, int(quantity), drop or None, slot_ms or None))
        return Held(reference, order, deadline_ms, turn_ends_ms or None, tuple(items))

    def sold(self) -> Sold:
        return Sold(self.text(), self.number() == 1, 0, self.shared(self.number()))

    def shared(self, index: int) -> str:
        if index < 0:
            raise IndexError("the answer does not fit its call")
        if index == len(self._shared):
            self._shared.append(self.text())
        return self._shared[index]

    def text(self) -> str:
        length = self.number()
        self.at += length
        return self._body[self.at - length : self.at].decode()

    def number(self) -> int:
        value = shift = 0
        at = self.at
        while (byte := self._body[at]) >= 0x80:
            value |= (byte & 0x7F) << shift
            shift += 7
            at += 1
        self.at = at + 1
        return value | byte << shift
