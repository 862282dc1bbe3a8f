"""The client of Sluice. A refusal is an `Answer`, and a call without one raises a `SluiceError`."""

from ._async import AsyncClient
from ._errors import Aborted, Gap, OutcomeUnknown, Rejected, SluiceError, Unavailable
from ._plain import Client
from ._request import Items
from ._types import Answer, Event, EventKind, FailedItem, Status, __version__

__all__ = [
    "Aborted",
    "Answer",
    "AsyncClient",
    "Client",
    "Event",
    "EventKind",
    "FailedItem",
    "Gap",
    "Items",
    "OutcomeUnknown",
    "Rejected",
    "SluiceError",
    "Status",
    "Unavailable",
    "__version__",
]
