"""A hold, a release, a payment notice or a settle, and the frame in which such calls travel.

docs/reference/shop-frame.md has the format.
"""

from collections.abc import Iterable, Sequence

from . import _routes as routes
from ._request import LaneName, Request, Route, text_of

type Pairs = Sequence[tuple[str, int]]
type Options = Sequence[tuple[str, object]]


def _in_lane(route: Route, lane: LaneName) -> Route:
    return Route(route.operation, route.method, route.path, lane)


HOLD = _in_lane(routes.HOLD_CART, "hold")
PAYING = _in_lane(routes.ANNOUNCE_PAYMENT, "pay")
SETTLE = _in_lane(routes.SETTLE, "pay")
# The numbers that need one byte.
SMALL = [bytes([number]) for number in range(0x80)]


class ShopCall(Request):
    """It has no path and no body. A value that cannot be sent raises an error here."""

    __slots__ = ("attempt", "cart", "given_up", "goods", "items", "keys", "options", "start", "tag")

    def __init__(
        self, route: Route, start: bytes, cart: str, items: Pairs, options: Options
    ) -> None:
        self.route = route
        self.id = self.trace = ""
        self.wait = 0
        self.was_sent = False
        self.cart, self.items = cart, items
        # It waits for the earlier calls with these.
        self.keys = (cart + "#",) if cart else ()
        # The number of the request that has a hold, and those that this request gives up.
        self.attempt = ""
        self.given_up: tuple[str, ...] = ()
        # The state of the cart that a hold expects, unless that is new. See `_follow_tags`.
        self.tag = ""
        # The bytes before its items, those of each product and its quantity, and of each option.
        self.start = start
        goods: list[tuple[bytes, bytes]] = []
        self.goods = goods
        size = len(start) + 4
        for product, quantity in items:
            name = text(product)
            goods.append((name, text(str(quantity))))
            size += len(name) + 4
        self.options = _encoded(options) if options else ()
        self.size = size + sum(map(len, self.options)) if options else size


def hold_call(cart: str, user: str | int, items: Pairs, options: Options) -> ShopCall:
    """Without items, it is a release."""
    if cart is None or user is None:
        raise TypeError("cart is None" if cart is None else "user is None")
    if type(cart) is not str:
        cart = text_of("cart", cart)
    if not cart:
        raise ValueError("cart is empty")
    start = b"".join((b"\1", text(cart), text(str(user)), number(len(items))))
    return ShopCall(HOLD, start, cart, items, options)


def paying_call(reference: str, slow: bool) -> ShopCall:
    start = b"\2" + _field("reference", reference)
    return ShopCall(PAYING, start, "", (), [("slow", "true")] if slow else ())


def settle_call(reference: str, payment: str, keys: Iterable[str] | None) -> ShopCall:
    start = b"\3" + _field("reference", reference) + _field("payment", payment)
    return ShopCall(SETTLE, start, "", (), [("keys", key) for key in keys] if keys else ())


def write_frame(calls: Iterable[ShopCall]) -> bytes:
    # The number of each name that the frame has had.
    products: dict[bytes, bytes] = {}
    parts: list[bytes] = []
    for call in calls:
        parts.append(call.start)
        for name, quantity in call.goods:
            if (product := products.get(name)) is None:
                product = products[name] = number(len(products))
                product += name
            parts += product, quantity
        options = call.options
        if call.trace or call.tag:
            added = (("traceparent", call.trace), ("tag", call.tag))
            options += _encoded([option for option in added if option[1]])
        parts += (number(len(options)), *options) if options else (b"\0",)
    return b"".join(parts)


def text(value: str) -> bytes:
    encoded = value.encode()
    length = len(encoded)
    return (SMALL[length] if length < 0x80 else number(length)) + encoded


def number(value: int) -> bytes:
    return SMALL[value] if value < 0x80 else bytes([value & 0x7F | 0x80]) + number(value >> 7)


def _encoded(options: Options) -> tuple[bytes, ...]:
    return tuple([text(name) + _field(name, value) for name, value in options])


def _field(name: str, value: object) -> bytes:
    if value is None:
        raise TypeError(f"{name} is None")
    return text(value if type(value) is str else text_of(name, value))
