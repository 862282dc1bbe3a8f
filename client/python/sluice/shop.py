"""The results of `sluice.Shop`. Tell them apart with `match`.

A refusal is false, and so is a cart that only waits. The results of `settle` are neither true nor
false, because each needs its own step.

A `message` is an English sentence for the buyer, and a time is in milliseconds since 1970.
"""

from dataclasses import dataclass, field
from typing import Literal, NoReturn

from ._types import Status


class _Refusal:
    __slots__ = ()

    def __bool__(self) -> Literal[False]:
        return False


class _Decision:
    __slots__ = ()

    def __bool__(self) -> NoReturn:
        raise TypeError("settle has more than two results: match Sold, Returned, Refund and Unknown")


@dataclass(slots=True)
class Deal:
    """What an item meets that asks for the running or next deal of its product."""

    drop: str
    slot_ms: int | None = None
    left: int | None = None
    """The free units, or `None` if nothing limits them."""
    held: int = 0
    quota: int | None = None
    limit: int | None = None
    opens_ms: int | None = None
    closes_ms: int | None = None
    next_slot_ms: int | None = None
    open: bool = False
    """It is within its times, and not paused. It can still be sold out."""
    paused: bool = False
    usual_orders: bool = False
    needs_ticket: bool = False
    room: str | None = None
    turn_ms: int | None = None
    waiting_list: bool = False
    """Whether the drop lets carts wait."""


@dataclass(slots=True)
class OnSale:
    """The public can buy the product now. `None` means that there is no such bound."""

    units: int | None = None
    limit: int | None = None
    """The most units for one customer."""
    closes_ms: int | None = None
    needs_ticket: bool = False
    room: str | None = None
    """The drop of the product, if it has a waiting room."""
    turn_ms: int | None = None
    """The length of a turn, if that room gives turns."""
    deal: Deal | None = None


@dataclass(slots=True)
class NotOnSale(_Refusal):
    """The public cannot buy the product now. After `all_held`, units may come back."""

    reason: Literal["not_open", "paused", "closed", "sold_out", "all_held", "unknown_product"]
    message: str
    opens_ms: int | None = None
    room: str | None = None
    """The drop of the product, if it has a waiting room."""
    deal: Deal | None = None


@dataclass(slots=True)
class CartItem:
    """Units of one product. Without a `drop`, they have its usual terms."""

    product: str
    quantity: int
    drop: str | None = None
    slot_ms: int | None = None


@dataclass(slots=True)
class Held:
    """The units wait for a payment."""

    reference: str
    """Store it with the payment at your provider, and use it as the idempotency key."""
    order: str
    deadline_ms: int
    turn_ends_ms: int | None = None
    """Until then the cart can grow without a ticket, if it has a turn."""
    items: tuple[CartItem, ...] = ()


@dataclass(slots=True)
class Waiting(_Refusal):
    """The cart is in the list, and holds nothing. Take no payment before `CartOffered`."""

    ahead: int | None
    """The earlier carts for the same product, or `None` before the draw."""
    message: str


@dataclass(slots=True)
class Paid(_Refusal):
    """The cart is paid already. Another purchase needs a new name."""

    message: str


@dataclass(slots=True)
class RefusedItem:
    """An item that has caused a refusal."""

    product: str
    reason: Status
    free: int | None = None
    limit: int | None = None
    """The most units for one customer, if the item exceeds them."""
    binds: str | None = None
    """What has too few units, such as `stock` or `quota`."""


@dataclass(slots=True)
class Refused(_Refusal):
    """Nothing has changed."""

    reason: Status | Literal["paused"]
    message: str
    items: tuple[RefusedItem, ...] = ()
    opens_ms: int | None = None
    retry_after_ms: int | None = None
    room: str | None = None
    """The drop whose ticket is missing, if its waiting room can help."""
    wait_path: str | None = None
    """The page of this room at a door. Redirect to it, and add `?to=` with the way back."""
    unpaid_cart: str | None = None
    """The buyer's own unpaid cart that is in the way. Let her pay it, or release it."""


@dataclass(slots=True)
class Released:
    """The cart holds nothing."""

    turn_ends_ms: int | None = None
    """Until then it can be filled again without a ticket, if it has a turn."""


@dataclass(slots=True)
class Kept:
    """The units wait for the payment until the deadline."""

    deadline_ms: int


@dataclass(slots=True)
class NotHeld(_Refusal):
    """Nothing is held for the reference. If its payment arrives, settle it all the same."""

    message: str


@dataclass(slots=True)
class Sold(_Decision):
    """This payment has bought the order. Capture it, also if the answer is `repeated`."""

    order: str
    repeated: bool = False
    returned_units: int = 0
    message: str = ""


@dataclass(slots=True)
class Returned(_Decision):
    """This payment has bought the order, but all its units have come back, or it has failed."""

    order: str
    message: str
    payment_failed: bool = False
    """Whether it has failed, so that there is no money to give back."""


@dataclass(slots=True)
class Refund(_Decision):
    """This payment has bought nothing, and never will. Void it, or refund it."""

    reason: str
    message: str


@dataclass(slots=True)
class Unknown(_Decision):
    """Neither ship nor refund. Staff must decide."""

    reason: str
    message: str


@dataclass(slots=True)
class HeldCart:
    """A cart with a hold. One from `Client.hold_cart` has no reference."""

    reference: str | None
    order: str
    user: str
    items: tuple[CartItem, ...]
    note: str | None
    deadline_ms: int


@dataclass(slots=True)
class PaidCart:
    """A sold cart. One that an earlier release has sold can lack its payment."""

    reference: str | None
    payment: str | None
    order: str
    user: str
    items: tuple[CartItem, ...]
    note: str | None = None
    returned: dict[str, int] = field(default_factory=dict)
    """The units of each product that have come back."""


@dataclass(slots=True)
class WaitingCart(_Refusal):
    """A cart in a raffle or a waiting list. It holds nothing."""

    user: str
    items: tuple[CartItem, ...]
    note: str | None = None
    ahead: int | None = None
    """The earlier carts for the same product, or `None` before the draw."""


@dataclass(slots=True)
class EmptyCart(_Refusal):
    """A cart that is not held, paid or waiting."""


@dataclass(slots=True)
class TakenBack:
    """The units have come back."""

    repeated: bool = False


@dataclass(slots=True)
class _ItemEvent:
    sequence: int
    order: str
    user: str
    product: str
    quantity: int
    note: str | None = None
    reference: str | None = None
    payment: str | None = None
    is_exchange: bool = False
    drop: str | None = None
    slot_ms: int | None = None


class ItemSold(_ItemEvent):
    """Ship these units when the payment is captured."""

    __slots__ = ()


@dataclass(slots=True)
class ItemReturned(_ItemEvent):
    """These units have come back."""

    payment_failed: bool = False
    """Whether their payment has failed. Then stop the parcel, and give no money or credit."""


@dataclass(slots=True)
class RefundDue:
    """A payment has got `Refund`."""

    sequence: int
    reference: str
    payment: str
    reason: str


@dataclass(slots=True)
class _ListEvent:
    sequence: int
    cart: str
    user: str
    product: str
    quantity: int
    note: str | None


@dataclass(slots=True)
class CartOffered(_ListEvent):
    """Sluice holds the units of a cart that has waited. Take a payment for the reference."""

    reference: str
    deadline_ms: int
    drop: str | None = None
    slot_ms: int | None = None


@dataclass(slots=True)
class CartLost(_ListEvent):
    """A cart has stopped waiting without an offer."""

    reason: str
    drop: str | None = None
    slot_ms: int | None = None


@dataclass(slots=True)
class CustomerForgotten:
    """Staff have erased a customer. Erase what you have stored under this user too."""

    sequence: int
    user: str


ShopEvent = ItemSold | ItemReturned | RefundDue | CartOffered | CartLost | CustomerForgotten
"""What the handler of `consume` gets."""
