"""What the shop sells, and what an observer of its calls knows about carts and payments."""

from collections import Counter
from dataclasses import dataclass, field

Goods = Counter[str]

# The stock ends the consoles, and a limit the shoes. No drop has the socks.
STOCKS = {"CONSOLE": 8, "SHOE": 500, "LACES": 900, "SOCKS": 900}
SHOE_LIMIT = 2
CARD_LIMIT = 4
DROP = f"""
payment_hold = "3h"
slow_payment_hold = "3d"
key_limits.card = {{ limit = {CARD_LIMIT}, required = false }}
each_product.hold = "2h"
products = {{ CONSOLE = {{}}, SHOE = {{ limit = {SHOE_LIMIT} }}, LACES = {{}} }}
"""
BANNED_CARD = "card:0000000a-00000000000000ff"


def units_in_drop(goods: Goods) -> int:
    return goods.total() - goods["SOCKS"]


@dataclass(frozen=True)
class Form:
    """What a tab of a browser sends to the checkout."""

    cart: str
    user: str
    goods: Goods
    note: str | None = None

    def orders_the_same(self, other: Form | None) -> bool:
        own = (self.user, self.goods, self.note)
        return other is not None and own == (other.user, other.goods, other.note)


@dataclass
class Promise:
    """What a reference stands for."""

    form: Form
    # The start of the step in which its hold has ended or changed. 0 = it lasts.
    ended_ms: float = 0
    is_awaited: bool = False
    is_cancelled: bool = False
    # Whether it has had a slow notice, and whether that has certainly come in time.
    has_slow_notice: bool = False
    is_slow: bool = False
    is_before_restore: bool = False


@dataclass
class Sale:
    payment: str
    reference: str
    order: str
    form: Form
    card: str | None
    # These have come back in an exchange for the same goods.
    exchanged: Goods = field(default_factory=Goods)
    returns: dict[str, Goods] = field(default_factory=dict)

    def returned(self) -> Goods:
        return sum(self.returns.values(), Goods())

    def kept(self) -> Goods:
        return self.form.goods - self.returned()


@dataclass
class Cart:
    hold: Form | None = None
    # That of the hold, if the shop has seen it.
    reference: str | None = None
    last_hold: Form | None = None
    has_waited: bool = False
    # Whether its hold waits for days.
    is_promised: bool = False
    promises: dict[str, Promise] = field(default_factory=dict)
    sale: Sale | None = None
    # The earlier sales whose payments have failed.
    failed: dict[str, Sale] = field(default_factory=dict)
    # The cause for each payment.
    refunds: dict[str, str] = field(default_factory=dict)

    def units(self) -> Goods:
        if self.sale:
            return self.sale.kept()
        return self.hold.goods if self.hold else Goods()

    def late_form(self, reference: str) -> Form:
        """A payment buys for the user of its reference, whoever has logged in since."""
        own = self.promises[reference].form
        return self.last_hold if self.last_hold and own.orders_the_same(self.last_hold) else own


@dataclass(frozen=True)
class Charge:
    """A payment that its buyer has authorised, with the form that she has seen."""

    id: str
    reference: str
    form: Form
    card: str | None
