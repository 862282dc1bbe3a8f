# Do not edit: engine/client-generator/main.py writes this file from /openapi.json.

from dataclasses import dataclass
from typing import Literal

from ._record import Record

__version__ = "0.1.0"

Status = Literal[
    "reserved", "confirmed", "cancelled", "expired", "done", "insufficient", "sold_out",
    "limit_reached", "not_open", "closed", "banned", "bad_ticket", "limited", "queueing", "refused",
    "tombstone", "id_conflict", "too_long", "changed", "not_sold", "folded", "unverifiable",
    "nested", "unknown_product", "unknown_reservation", "stock_differs", "sealed", "bad_moment",
    "retired", "in_use", "unknown_sale", "sale_in_use", "in_other_sale", "key_conflict", "no_key",
    "has_line", "joined", "admitted", "place_passed", "bad_place", "unknown_line", "wrong_phase",
    "unknown_group", "not_member", "parked", "unknown_dead_letter", "gap", "invalid", "too_old",
    "maybe_forgotten", "full", "unavailable", "outcome_unknown", "unauthenticated", "forbidden",
]
# Later servers may add kinds.
EventKind = Literal[
    "reserved", "confirmed", "cancelled", "expired", "restocked", "written_off", "terms_changed",
    "sealed", "retired", "joined", "extended", "counted", "returned",
]


@dataclass(frozen=True, kw_only=True, repr=False)
class FailedItem(Record):
    """An item that has caused a refusal."""

    item: int
    """The number of the item in the request, from 1."""
    product: str
    """The name or the number of its product."""
    status: Status
    free: int | None = None
    """The units of the product that the user may take, unless it is unlimited or unknown."""
    limit: int | None = None
    """The most units for one user."""
    returnable: int | None = None
    """The sold units that can still come back."""
    drawn_product: str | None = None
    """The product that lacks the units or has the limit, if this item draws on it."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Answer(Record):
    """A yes or a no. It is true if it is `ok`."""

    status: Status
    """The outcome."""
    ok: bool
    """Whether the call has got what it asked for."""
    id: str
    """The id of the reservation or the return. Empty if there is none."""
    sequence: int | None = None
    """The sequence of the event. 0 = nothing had to change."""
    deadline_ms: int | None = None
    """When the hold expires."""
    stock_at_creation: int | None = None
    """The stock with which the product was created."""
    repeated: bool | None = None
    """Whether an earlier request has got this outcome."""
    refusal: str | None = None
    """The status of the earlier refusal."""
    changed: bool | None = None
    """Whether anything had to change."""
    until_ms: int | None = None
    """When the ban ends. 0 = never."""
    reason: int | None = None
    """A code that your application defines."""
    product: str | None = None
    """The name or the number of the product."""
    user: str | None = None
    """The name or the number of the user."""
    quantity: int | None = None
    """A number of units."""
    final: bool | None = None
    """Whether no confirm, cancel or expiry can change the status. If not, cancel before a
    refund."""
    free: int | None = None
    """The units that the user may take."""
    held: int | None = None
    """The units in holds. In a refusal, also those set aside for other tiers."""
    earliest_return_ms: int | None = None
    """When the first held unit can return. 0 = never."""
    limit: int | None = None
    """The most units for one user."""
    user_units: int | None = None
    """The units that the user has."""
    opens_ms: int | None = None
    """When selling starts."""
    opens_in_ms: int | None = None
    """The time until selling starts, if it is scheduled."""
    scheduled: bool | None = None
    """Whether the sale has an opening time."""
    closes_ms: int | None = None
    """When selling has ended."""
    stock: int | None = None
    """All units of the product: free, held and sold."""
    unlimited: bool | None = None
    """Whether the stock has no limit."""
    stock_set: bool | None = None
    """False if the product existed, and so has kept its stock."""
    group: str | None = None
    """The name of the consumer group."""
    place: str | None = None
    """The signed proof of a join."""
    late: bool | None = None
    """Whether the user has joined after the early list closed."""
    position: int | None = None
    """The position of a late user."""
    line_id: int | None = None
    """The id of the line."""
    tier: int | None = None
    """The tier of the place."""
    joined_ms: int | None = None
    """The ledger time of the join."""
    ticket: str | None = None
    """An admission ticket."""
    units: int | None = None
    """The most units that the ticket can reserve."""
    earliest_ms: int | None = None
    """The earliest moment that a count can name."""
    latest_ms: int | None = None
    """The latest use of the ticket, deadline of the hold, or moment of a count."""
    stage: str | None = None
    """Why the user waits: `before_draw`, `not_called`, `applicant`, or the obstacle of a wish."""
    scope: str | None = None
    """The rate limit that is reached: `user` or `sale`."""
    attempts: int | None = None
    """The failed deliveries of the event."""
    retry_after_ms: int | None = None
    """When to try again, from now."""
    detail: str | None = None
    """What has happened and what to do, for people."""
    fault: str | None = None
    """What is wrong with the ticket or the place."""
    field: str | None = None
    """The field that is invalid."""
    phase: str | None = None
    """What the line is doing, such as `gathering`, `admitting` or `closed`."""
    ahead: int | None = None
    """The places ahead. An estimate while early places remain."""
    ahead_min: int | None = None
    """The lowest likely number of places ahead."""
    ahead_max: int | None = None
    """The highest likely number of places ahead."""
    wait_ms_min: int | None = None
    """The shortest wait for a ticket."""
    wait_ms_likely: int | None = None
    """The estimated wait, if the units last at the recent turnout."""
    wait_ms_max: int | None = None
    """The estimated wait, if the units last although all users come."""
    server_time_ms: int | None = None
    """The time that a new id should contain."""
    value: int | None = None
    """The value of the invalid field."""
    min: int | None = None
    """The smallest value that the field allows."""
    max: int | None = None
    """The largest value that the field allows."""
    last_sequence: int | None = None
    """The sequence of the product's last event."""
    group_id: int | None = None
    """The id of the consumer group that has not acknowledged this event."""
    products: int | None = None
    """The products of the sale that are not retired."""
    records: int | None = None
    """The number of records in the ledger."""
    records_max: int | None = None
    """The most records that the ledger can have."""
    retention_ms: int | None = None
    """How long the ledger remembers an outcome."""
    note: str | None = None
    """The note of the reservation, if it is UTF-8."""
    note_base64: str | None = None
    """The note of the reservation in base64, if it is not UTF-8."""
    cause: str | None = None
    """Why it was cancelled: a count has found a `shortfall`, or the order has `changed`."""
    shortfall: int | None = None
    """The held units that the last count has not found."""
    order: str | None = None
    """The id of the order to which this item or this return belongs."""
    item: int | None = None
    """The number of this item in its order, from 1."""
    item_count: int | None = None
    """The items of the order, with the drawn ones."""
    drawn: bool | None = None
    """Whether other items of the order draw on these units."""
    version: int | None = None
    """The version of the reservation: 1, or that of its last change."""
    returnable: int | None = None
    """The sold units that can still come back."""
    returned: int | None = None
    """The units that have come back."""
    folded: bool | None = None
    """In the first answer to a return, the same as `unverified`, and present if it is false."""
    failed_items: tuple[FailedItem, ...] | None = None
    """The items for which the basket or the return was refused."""
    unverified: bool | None = None
    """True if the ledger had no record of the returned order, and so could not check its items."""
    drawn_product: str | None = None
    """The product that lacks the units or has the limit, if the ordered one draws on it."""
    free_before: int | None = None
    """The free units before the count."""
    may_be_sold: int | None = None
    """How many of the units that the count adds may be sold ones that are not shipped yet."""
    lookup: str | None = None
    """After `limit_reached`, the path that lists what the user has."""
    key: int | None = None
    """The id of the key that has signed it."""

    def __bool__(self) -> bool:
        return self.ok


@dataclass(frozen=True, kw_only=True, repr=False)
class Event(Record):
    """A committed change."""

    sequence: int
    """The sequence of the event."""
    index: int
    """The log index."""
    time: str
    """The ledger time in UTC."""
    time_ms: int
    """The ledger time."""
    kind: EventKind
    """What has happened."""
    product: str
    """The name of the product, or its number if it has none."""
    user: str | None = None
    """The name or the number of the user."""
    id: str | None = None
    """The id of a reservation or of a stock change. The first stock of a product has none."""
    quantity: int | None = None
    """A number of units."""
    deadline_ms: int | None = None
    """When the hold expires."""
    reason: int | None = None
    """The code with which the reservation was cancelled."""
    line_id: int | None = None
    """The id of the line that the user has joined."""
    note: str | None = None
    """The note of the reservation, if it is UTF-8."""
    note_base64: str | None = None
    """The note of the reservation in base64, if it is not UTF-8."""
    cause: str | None = None
    """`shortfall` if a count has not found the units of the cancelled hold, or `changed` if the
    next version of its order follows."""
    taken_ms: int | None = None
    """When the count was taken."""
    shortfall: int | None = None
    """The held units that the count has not found."""
    product_number: int | None = None
    """The number that the ledger has given to a product with a name."""
    order: str | None = None
    """The id of the basket, or of the order whose units come back."""
    version: int | None = None
    """The version of this order, unless it is folded."""
    item: int | None = None
    """The number of this item in its basket or return, from 1."""
    item_count: int | None = None
    """The items of the basket or the return, with the drawn ones."""
    first_sequence: int | None = None
    """The sequence of the same event of item 1. Exactly `item_count` events share it."""
    drawn: bool | None = None
    """Whether this item has the units on which other items draw."""
    written_off: bool | None = None
    """Whether the returned units are not sold again."""
    keeps_limit: bool | None = None
    """Whether the returned units still count towards the limits of their user."""
    traceparent: str | None = None
    """The W3C `traceparent` of the request that has caused the event."""
    unverified: bool | None = None
    """Whether the ledger had no record of the returned order, and so could not check its items."""
    definition: str | None = None
    """What the catch-up after a restore needs to repeat this change, in base64. Keep it as it
    is."""
    attempts: int
    """The failed deliveries of the event."""
    redriven: bool
    """Whether this is a dead letter that is delivered again."""
