"""The client of Sluice. Begin with `Shop`. `Client` has the calls of staff and the older ones.

A refusal is a result, and a call without a result raises a `SluiceError`.
"""

from ._async import AsyncClient
from ._async_shop import AsyncShop
from ._errors import Aborted, Gap, OutcomeUnknown, Rejected, SluiceError, Unavailable
from ._keys import buyer_key
from ._listing import AsyncListing, Listing
from ._plain import Client
from ._request import Items
from ._shop import Shop
from ._types import (
    Announcement,
    Answer,
    Availability,
    Ban,
    Beacon,
    Draw,
    DropResults,
    DropState,
    Event,
    EventBatch,
    EventKind,
    FailedItem,
    Group,
    KeyLimit,
    Line,
    LineTier,
    Order,
    OrderItem,
    Product,
    ProductResults,
    Rate,
    Reservation,
    ReturnTerms,
    RoundResults,
    Sale,
    SaleKey,
    Slot,
    Status,
    TakenEvents,
    Turn,
    __version__,
)

__all__ = [
    "Aborted",
    "Announcement",
    "Answer",
    "AsyncClient",
    "AsyncListing",
    "AsyncShop",
    "Availability",
    "Ban",
    "Beacon",
    "Client",
    "Draw",
    "DropResults",
    "DropState",
    "Event",
    "EventBatch",
    "EventKind",
    "FailedItem",
    "Gap",
    "Group",
    "Items",
    "KeyLimit",
    "Line",
    "LineTier",
    "Listing",
    "Order",
    "OrderItem",
    "OutcomeUnknown",
    "Product",
    "ProductResults",
    "Rate",
    "Rejected",
    "Reservation",
    "ReturnTerms",
    "RoundResults",
    "Sale",
    "SaleKey",
    "Shop",
    "Slot",
    "SluiceError",
    "Status",
    "TakenEvents",
    "Turn",
    "Unavailable",
    "__version__",
    "buyer_key",
]
