# Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.

from dataclasses import dataclass
from typing import Literal

from ._record import Record

__version__ = "0.2.0"

Status = Literal[
    "reserved", "confirmed", "cancelled", "expired", "paid", "sold", "refund", "failed", "returned",
    "unknown", "not_held", "waiting", "already_waiting", "list_full", "no_list", "done",
    "insufficient", "sold_out", "limit_reached", "not_open", "closed", "banned", "bad_ticket",
    "limited", "queueing", "refused", "tombstone", "id_conflict", "too_long", "changed", "not_sold",
    "folded", "unverifiable", "not_accepted", "key_missing", "secret_changed", "nested",
    "unknown_product", "unknown_reservation", "stock_differs", "sealed", "bad_moment", "retired",
    "in_use", "unknown_sale", "sale_in_use", "in_other_sale", "key_conflict", "no_key", "has_line",
    "joined", "admitted", "place_passed", "bad_place", "unknown_line", "wrong_phase",
    "unknown_group", "not_member", "parked", "unknown_dead_letter", "gap", "invalid", "too_old",
    "maybe_forgotten", "full", "unavailable", "outcome_unknown", "unauthenticated", "forbidden",
    "needs_upgrade",
]
# Later servers may add kinds.
EventKind = Literal[
    "reserved", "confirmed", "cancelled", "expired", "restocked", "written_off", "terms_changed",
    "sealed", "retired", "joined", "extended", "counted", "returned",
]


@dataclass(frozen=True, kw_only=True, repr=False)
class OrderItem(Record):
    """An item of an order."""

    product: str = ""
    """The name or the number of the product."""
    quantity: int = 0
    """Its units in the order."""
    returned: int = 0
    """Those that have come back."""
    drawn: bool = False
    """Whether other items draw on these units. Leave it out of a return."""
    drop: str | None = None
    """The drop that has sold the units."""
    slot_ms: int | None = None
    """The regular start of its time slot, or the start of its trial."""
    trial: bool | None = None
    """Whether staff have only tried the drop."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Order(Record):
    """An order with all its items."""

    items: tuple[OrderItem, ...] = ()
    """The ordered items, and then the drawn ones."""
    status: Status = "done"
    sequence: int = 0
    """The sequence of the event. 0 = nothing had to change."""
    user: str = ""
    """The name or the number of the user."""
    final: bool = False
    """Whether no payment, cancel or expiry can change the status. If not, cancel before a
    refund."""
    order: str = ""
    """The id of the order to which this item, this return or this cart belongs."""
    version: int = 0
    """The version of the order: 1, or that of its last change."""
    deadline_ms: int | None = None
    """When the hold expires."""
    reason: int | None = None
    """A code that your application defines."""
    note: str | None = None
    """The note of the order, if it is UTF-8."""
    note_base64: str | None = None
    """The note of the order in base64, if it is not UTF-8."""
    cause: str | None = None
    """Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`."""
    keys: tuple[str, ...] | None = None
    """The buyer keys of the order."""
    drop: str | None = None
    """The drop that has sold the units."""
    slot_ms: int | None = None
    """The regular start of its time slot, or the start of its trial."""
    trial: bool | None = None
    """Whether staff have only tried the drop."""
    reference: str | None = None
    """What a payment for this hold must name. In a sold order, what its payment has named."""
    payment: str | None = None
    """The provider's id of the payment."""
    payment_state: str | None = None
    """What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is
    slow."""
    staff_reason: str | None = None
    """Why staff have placed the order past the rules for buyers."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Reservation(Record):
    """An ordered item in a list."""

    id: str = ""
    """The id of the item: a text, or 32 hexadecimal digits."""
    sequence: int | None = None
    """The sequence of the event. 0 = nothing had to change."""
    deadline_ms: int | None = None
    """When the hold expires."""
    repeated: bool | None = None
    """Whether an earlier request has got this outcome."""
    refusal: str | None = None
    """The status of the earlier refusal."""
    reason: int | None = None
    """A code that your application defines."""
    product: str | None = None
    """The name or the number of the product."""
    user: str | None = None
    """The name or the number of the user."""
    quantity: int | None = None
    """A number of units."""
    final: bool | None = None
    """Whether no payment, cancel or expiry can change the status. If not, cancel before a
    refund."""
    detail: str | None = None
    """What has happened and what to do, for people."""
    note: str | None = None
    """The note of the order, if it is UTF-8."""
    note_base64: str | None = None
    """The note of the order in base64, if it is not UTF-8."""
    cause: str | None = None
    """Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`."""
    order: str | None = None
    """The id of the order to which this item, this return or this cart belongs."""
    item: int | None = None
    """The number of this item in its order, from 1."""
    item_count: int | None = None
    """The items of the order, with the drawn ones."""
    drawn: bool | None = None
    """Whether other items of the order draw on these units."""
    version: int | None = None
    """The version of the order: 1, or that of its last change."""
    returnable: int | None = None
    """The sold units that can still come back."""
    returned: int | None = None
    """The units that have come back."""
    unverified: bool | None = None
    """True if the ledger had no record of the returned order, and so could not check its items."""
    keys: tuple[str, ...] | None = None
    """The buyer keys of the order."""
    forgotten_early: bool | None = None
    """True if space was short, so that an order with this id may have been forgotten early."""
    drop: str | None = None
    """The drop that has sold the units."""
    slot_ms: int | None = None
    """The regular start of its time slot, or the start of its trial."""
    trial: bool | None = None
    """Whether staff have only tried the drop."""
    reference: str | None = None
    """What a payment for this hold must name. In a sold order, what its payment has named."""
    payment: str | None = None
    """The provider's id of the payment."""
    staff_reason: str | None = None
    """Why staff have placed the order past the rules for buyers."""
    payment_state: str | None = None
    """What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is
    slow."""
    ended_ms: int = 0
    """When its hold has ended. 0 = not yet."""
    product_number: int | None = None
    """The number that the ledger has given to a product with a name."""
    status: Status = "done"


@dataclass(frozen=True, kw_only=True, repr=False)
class DealOffer(Record):
    """The running or next deal of a product."""

    drop: str = ""
    """The drop that offers it."""
    slot_ms: int | None = None
    """The regular start of its time slot."""
    left: int = 0
    """The free units that its quotas and the stock allow. 2^40 if nothing limits them."""
    held: int = 0
    """The units that can still become free, such as those in holds."""
    quota: int | None = None
    """The quota of the product, or that of the whole drop if it is lower."""
    limit: int | None = None
    """The most units for one user."""
    opens_ms: int | None = None
    """When it opens, if it is scheduled."""
    closes_ms: int | None = None
    """When it closes."""
    next_slot_ms: int | None = None
    """The opening of the first slot that has not opened yet."""
    open: bool = False
    """Whether it is within its times, and not paused. It can still be sold out."""
    paused: bool = False
    """Whether staff have paused it."""
    usual_orders: bool = False
    """Whether the product also sells on its own terms, so that an item must ask for the deal."""
    needs_ticket: bool = False
    """Whether a hold needs a ticket for it."""
    room: str | None = None
    """The drop, if its waiting room gives these tickets."""
    turn_ms: int | None = None
    """How long a turn lasts, if this room gives turns."""
    waiting_list: bool | None = None
    """True if its drop lets carts wait."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Availability(Record):
    """The units and the terms that a new order of a product meets."""

    available: int = 0
    """The free units that its quota and its draws allow. 2^40 if nothing limits them."""
    for_public: int | None = None
    """Those that users without a tier can hold now. 0 unless the state is `open`."""
    held: int | None = None
    """The units that can still become available, such as those in holds."""
    needs_ticket: bool | None = None
    """Whether a hold needs a ticket. Only `available` has it, while `for_public` is not 0."""
    state: str | None = None
    """For these users: `unscheduled`, `scheduled`, `open`, `paused` or `closed`."""
    opens_ms: int | None = None
    """When selling starts for them, if it is scheduled."""
    closes_ms: int | None = None
    """When selling ends. 0 = never."""
    per_user_limit: int | None = None
    """The most units for one of them. 0 = only `sale_limit` applies."""
    sale_limit: int | None = None
    """The most units that one user may have of all products of its drop. 0 = no limit."""
    drop: str | None = None
    """The drop whose terms these are."""
    sale: str | None = None
    """Otherwise its stored sale, if it has one."""
    room: str | None = None
    """The drop, if it sells through a waiting room. Only `available` has it."""
    turn_ms: int | None = None
    """How long a turn lasts, if this room gives turns."""
    deal: DealOffer | None = None
    """What an item meets that asks for the deal, if one runs or is still to come."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Product(Record):
    """The stock and the terms of a product."""

    product: str = ""
    """The name of the product, or its number if it has none."""
    stock: int = 0
    """All units: free, held and sold."""
    free: int = 0
    """The units that can be held. 2^40 if the stock is unlimited."""
    held: int = 0
    """The units in holds."""
    sold: int = 0
    """The sold units that have not come back."""
    unlimited: bool = False
    """Whether the stock has no limit."""
    per_user_limit: int = 0
    """The most units for one user. 0 = only `sale_limit` applies."""
    hold_ms: int = 0
    """How long a hold lasts."""
    opens_ms: int = 0
    """When selling starts."""
    closes_ms: int = 0
    """When selling ends. 0 = never."""
    sealed: bool = False
    """Whether the product can never be restocked."""
    retired: bool = False
    """Whether the product can never change again."""
    late_confirms: bool = False
    """Whether a new hold can be sold after it has expired."""
    earliest_return_ms: int = 0
    """When the first held unit can return. 0 = never."""
    hold_age_ms_max: int = 0
    """The longest time from the start of a hold to its deadline."""
    shortfall: int = 0
    """The held units that the last count has not found. Units that return pay it first."""
    counted_ms: int = 0
    """When the last count was taken. 0 = never."""
    product_number: int | None = None
    """The number that the ledger has given to a product with a name."""
    returned: int = 0
    """The sold units that have come back."""
    draw_count: int = 0
    """The number of products on which it draws. They may allow fewer units than `free`."""
    sale_limit: int = 0
    """The most units that one user may have of all products of its stored sale. 0 = no limit."""
    offer: Availability | None = None
    """What a new order meets instead, while a drop offers the product or its stored sale is
    paused."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Draw(Record):
    """The units of another product that each unit of a product takes."""

    product: str = ""
    """The name or the number of the product."""
    quantity: int = 0
    """The units that each unit of the other product takes."""
    free: int = 0
    """Its units that can be held. 2^40 if the stock is unlimited."""


@dataclass(frozen=True, kw_only=True, repr=False)
class ReturnTerms(Record):
    """How the returns of a product are checked."""

    period_ms: int = 0
    """How long after its sale the return of an order is checked against it."""
    allow_unverified: bool = False
    """Whether units can come back although their order is forgotten."""
    verifiable: int = 0
    """The sold units whose orders the ledger remembers."""
    unverifiable: int = 0
    """The other sold units. Unverified returns can bring back at most this many."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Slot(Record):
    """The times of one round of a drop."""

    slot_ms: int = 0
    """The regular start, by which orders name the slot. 0 in a drop without slots."""
    opens_ms: int = 0
    """When selling starts."""
    closes_ms: int = 0
    """When selling ends. 0 = never."""


@dataclass(frozen=True, kw_only=True, repr=False)
class DropState(Record):
    """The public state of a drop."""

    drop: str = ""
    """The name of the drop."""
    state: str = ""
    """`unscheduled`, `scheduled`, `presale`, `open`, `paused`, `closed` or `called_off`."""
    time_ms: int = 0
    """The ledger time."""
    message: str | None = None
    """What staff tell buyers about the pause."""
    current: Slot | None = None
    """The round that runs, from the start of its presale."""
    next: Slot | None = None
    """The next round that has a date."""


@dataclass(frozen=True, kw_only=True, repr=False)
class ProductResults(Record):
    """What a drop has sold of one product."""

    product: str = ""
    """The name or the number of the product."""
    quota: int | None = None
    """What each round offers now, unless only the stock limits it."""
    held: int = 0
    """The units in holds."""
    sold: int = 0
    """The paid units that have not come back."""
    returned: int = 0
    """The units that have come back."""


@dataclass(frozen=True, kw_only=True, repr=False)
class RoundResults(Record):
    """What one round of a drop has sold."""

    slot_ms: int = 0
    """The regular start, by which orders name the slot. 0 in a drop without slots."""
    opens_ms: int = 0
    """When selling starts."""
    closes_ms: int = 0
    """When selling ends. 0 = never."""
    trial: bool = False
    """Whether staff have only tried the drop."""
    held: int = 0
    """The units in holds."""
    sold: int = 0
    """The paid units that have not come back."""
    returned: int = 0
    """The units that have come back."""


@dataclass(frozen=True, kw_only=True, repr=False)
class DropResults(Record):
    """What a drop has sold."""

    held: int = 0
    """The units in holds."""
    sold: int = 0
    """The paid units that have not come back."""
    returned: int = 0
    """The units that have come back."""
    by_product: tuple[ProductResults, ...] = ()
    """Each product that the drop offers, or has sold."""
    by_round: tuple[RoundResults, ...] = ()
    """The present round, and the remembered rounds and trials that have had orders or joins."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Turn(Record):
    """What has become of the last ticket of a user."""

    stage: str = ""
    """`none`, `ticket`, `shopping`, `holding`, `paid` or `over`."""
    time_ms: int | None = None
    """The end of the ticket, the turn or the hold, or the time of the payment."""


@dataclass(frozen=True, kw_only=True, repr=False)
class PlanEffect(Record):
    """What a plan does to the stock or to the sales, with totals."""

    code: str = ""
    """`written_off`, `added`, `sold_out`, `kept`, `off_sale`, `only_quota`, `beyond_quota` or
    `entries_shut`."""
    text: str = ""
    """The sentence."""
    product_count: int = 0
    """The number of products that it concerns."""
    units: int = 0
    """The units that it concerns."""


@dataclass(frozen=True, kw_only=True, repr=False)
class PlanRemark(Record):
    """A text about one part of a drop."""

    subject: str = ""
    """`drop`, `waiting_room`, `waiting_list`, `stock_file`, `product` or `group`."""
    name: str | None = None
    """The name of the product or of the group."""
    text: str = ""
    """It follows the name of its subject."""


@dataclass(frozen=True, kw_only=True, repr=False)
class PlanDoubt(Record):
    """A reason to think that the file of a drop has a mistake."""

    code: str = ""
    """Its kind, such as `undated` or `loss`."""
    text: str = ""
    """What may be wrong, and what answers it."""


@dataclass(frozen=True, kw_only=True, repr=False)
class PlanProblem(Record):
    """An error or a hint of the check of a drop."""

    code: str = ""
    """Its name for programs."""
    is_error: bool = False
    """Whether it makes the drop not ready."""
    message: str = ""
    """What is wrong, and what to do."""
    products: tuple[str, ...] = ()
    """The products that it concerns."""


@dataclass(frozen=True, kw_only=True, repr=False)
class DropPlan(Record):
    """What the file of a drop changes."""

    drop: str = ""
    """The name of the drop."""
    changed: bool = False
    """Whether this request has changed anything."""
    ready: bool = False
    """Whether the check finds no error afterwards. It does not ask the doors."""
    large_loss: int | None = None
    """The units that it writes off, if so many need `accepted_loss`."""
    effects: tuple[PlanEffect, ...] = ()
    """What it does to the stock and to the sales. Show this first."""
    changes: tuple[PlanRemark, ...] = ()
    """Each change."""
    differences: tuple[PlanRemark, ...] = ()
    """What staff have made different from the file, and what stays so."""
    notes: tuple[PlanRemark, ...] = ()
    """What else is worth knowing."""
    warnings: tuple[PlanRemark, ...] = ()
    """What a person should agree to first."""
    obstacles: tuple[PlanRemark, ...] = ()
    """With any of these, it cannot be applied."""
    doubts: tuple[PlanDoubt, ...] = ()
    """Why it may be a mistake. It is not applied until each of these is answered."""
    problems: tuple[PlanProblem, ...] = ()
    """What the check finds afterwards."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Rate(Record):
    """A limit on requests."""

    requests: int
    """The requests in each period."""
    period_ms: int
    """The length of the period."""
    burst: int
    """The requests that may arrive at once."""


@dataclass(frozen=True, kw_only=True, repr=False)
class SaleKey(Record):
    """A key that signs tickets."""

    key: int = 0
    """The id of the key."""
    fingerprint: str = ""
    """Identifies the secret."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Sale(Record):
    """The times, the rates and the ticket keys of a drop."""

    sale: str = ""
    """The name of the drop."""
    opens_ms: int = 0
    """When selling starts. 2^64 - 1 = not scheduled."""
    closes_ms: int = 0
    """When selling ends. 0 = never."""
    requires_ticket: bool = False
    """Whether each hold needs a ticket."""
    user_rate: Rate = Rate(requests=0, period_ms=0, burst=0)
    """The limit for each user."""
    sale_rate: Rate = Rate(requests=0, period_ms=0, burst=0)
    """The limit for all users."""
    product_count: int = 0
    """The number of products."""
    keys: tuple[SaleKey, ...] = ()
    """The ticket keys."""
    time_ms: int = 0
    """The ledger time."""
    per_user_limit: int = 0
    """The most units that one user may have of all its products. 0 = no limit."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Ban(Record):
    """A ban in force."""

    user: str = ""
    """The name or the number of the user."""
    until_ms: int = 0
    """When the ban ends. 0 = never."""
    reason: int = 0
    """A code that your application defines."""
    cancels_holds: bool = False
    """Whether the ban cancels the holds of the user."""
    since_ms: int = 0
    """When these terms took effect."""


@dataclass(frozen=True, kw_only=True, repr=False)
class LineTier(Record):
    """How far a waiting room has called the users of one tier."""

    tier: int = 0
    """The tier. 0 = users without a tier."""
    passed_below: int = 0
    """The waiting room has passed all positions below this one."""
    called_below: int = 0
    """Users with a position below this one should claim now."""
    spare_units: int = 0
    """The units for this tier that are not promised yet."""
    turnout_ppm: int = 0
    """The recent tickets for each million passed places."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Line(Record):
    """The public state of a waiting room."""

    sale: str = ""
    """The name of the drop."""
    line_id: int = 0
    """The id of the draw."""
    phase: str = ""
    """What the waiting room is doing: `gathering`, `awaiting_draw`, `admitting`, `paused`,
    `all_taken`, `no_stock` or `closed`."""
    time_ms: int = 0
    """The ledger time."""
    start_ms: int = 0
    """When the order is drawn. 2^64 - 1 = not scheduled."""
    rate_per_minute: int = 0
    """The most users who get a ticket in a minute."""
    wave_ms: int = 0
    """The time in which called users must claim their tickets."""
    ticket_ms: int = 0
    """The time in which a user must use a ticket."""
    early_until_ms: int = 0
    """When the early list closes. 0 = at the start."""
    commitment: str = ""
    """The SHA-256 hash of the ordering key."""
    root: str | None = None
    """The Merkle root of the early list, after it has closed."""
    listed_ms: int = 0
    """When the early list has closed. 0 = not yet."""
    beacon_source: str | None = None
    """The service that publishes the beacon's value."""
    beacon_round: int | None = None
    """The number of the beacon's value at its source."""
    beacon_ms: int | None = None
    """When the source publishes the beacon's value."""
    beacon_value: str | None = None
    """The value that the beacon's source has published."""
    ordering_key: str | None = None
    """The ordering key, from the start on."""
    seed: str | None = None
    """The HMAC key for the positions of early users, from the start on."""
    early_joins: int = 0
    """The length of the early list, with repeated joins."""
    crowd: int = 0
    """The different users in the early list. An estimate above 1,000."""
    late_joins: int = 0
    """The joins after the early list has closed."""
    wave_ends_ms: int = 0
    """When the current wave ends. 0 = it has no applicant yet."""
    applicants: int = 0
    """The applicants of the current wave."""
    tickets: int = 0
    """The valid, unused tickets."""
    issued: int = 0
    """All tickets that the waiting room has issued in this draw."""
    used: int = 0
    """The tickets that have held units."""
    tiers: tuple[LineTier, ...] = ()
    """The progress of each tier whose users have joined."""
    absence_ms: int | None = None
    """The time for which an absent user keeps the place."""
    standstill: str | None = None
    """Why the waiting room stands still: `paused`, `shop_down` or `held_up`."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Group(Record):
    """A consumer group."""

    group: str = ""
    """The name of the consumer group."""
    cursor: int = 0
    """All events up to this sequence are acknowledged."""
    last: int = 0
    """The sequence of the last event."""
    members: int = 0
    """The number of members."""
    dead_letters: int = 0
    """The number of dead letters."""
    attempts_max: int = 0
    """The failed deliveries that make a dead letter. 0 = never."""
    retry_delay_ms: int = 0
    """The delay after the first failed delivery."""
    retry_delay_ms_max: int = 0
    """The longest delay after a failed delivery."""
    session_timeout_ms: int = 0
    """The group removes a member that is silent for this time."""
    settings_set: bool | None = None
    """False if a put has found the group with other settings."""
    detail: str | None = None
    """What has happened and what to do, for people."""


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
    """The id of an ordered item or of a stock change. The first stock of a product has none."""
    quantity: int | None = None
    """A number of units."""
    deadline_ms: int | None = None
    """When the hold expires."""
    reason: int | None = None
    """The code with which the hold was cancelled."""
    line_id: int | None = None
    """The id of the draw that the user has joined. With `cart`, it is not that of a waiting
    room."""
    note: str | None = None
    """The note of the order, if it is UTF-8."""
    note_base64: str | None = None
    """The note of the order in base64, if it is not UTF-8."""
    cause: str | None = None
    """`shortfall` if a count has not found the units of the cancelled hold, `changed` if the next
    version of its order follows, or `released` if the buyer has emptied the cart. In a return,
    `payment_failed` says that the units were never paid, so that no money is due."""
    taken_ms: int | None = None
    """When the count was taken."""
    shortfall: int | None = None
    """The held units that the count has not found."""
    product_number: int | None = None
    """The number that the ledger has given to a product with a name."""
    order: str | None = None
    """The id of the order, also if its units come back."""
    version: int | None = None
    """The version of this order, unless it is folded."""
    item: int | None = None
    """The number of this item in its order or return, from 1."""
    item_count: int | None = None
    """The items of the order or the return, with the drawn ones."""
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
    part_of: str | None = None
    """`exchange` or `transfer`, if this return or sale is a part of one. No money is due for it,
    and after a transfer nothing must be shipped."""
    keys: tuple[str, ...] | None = None
    """The buyer keys of the order."""
    periods: str | None = None
    """The periods in which the order counts towards limits that renew. The catch-up after a restore
    needs them."""
    forgotten_user: str | None = None
    """The name or the number of a user whom the shop has asked to forget. Erase the name, the notes
    and the keys in the earlier orders of this user."""
    drop: str | None = None
    """The drop that has sold these units."""
    slot_ms: int | None = None
    """The regular start of its time slot, or the start of its trial."""
    trial: bool | None = None
    """Whether staff have only tried the drop. Do not ship such an order."""
    reference: str | None = None
    """The reference of the hold. In a sale, a return or a refund, the one that was paid."""
    payment: str | None = None
    """The provider's id of the payment."""
    refund: str | None = None
    """Why this payment has bought nothing. Give the money back."""
    staff_reason: str | None = None
    """Why staff have placed the order past the rules for buyers. Sluice knows no payment for it."""
    cart: str | None = None
    """The name of a cart that waits, or has stopped waiting."""
    step: str | None = None
    """What has happened to this cart, such as `entered`, `offered` or `lost`."""
    attempts: int
    """The failed deliveries of the event."""
    redriven: bool
    """Whether this is a dead letter that is delivered again."""


@dataclass(frozen=True, kw_only=True, repr=False)
class EventBatch(Record):
    """The events that a member of a consumer group acknowledges together."""

    receipt: str = ""
    """Identifies the batch."""
    events: tuple[Event, ...] = ()
    """The events, in the order of their sequences."""
    gap_from: int | None = None
    """The first sequence that may be lost."""
    gap_to: int | None = None
    """The last sequence that may be lost."""
    gap_of_restore: bool | None = None
    """True if only a restore has left this gap. Its catch-up has listed the sales in it."""
    status: Status = "done"


@dataclass(frozen=True, kw_only=True, repr=False)
class TakenEvents(Record):
    """The events that a worker of a pool acknowledges one by one."""

    events: tuple[Event, ...] = ()
    """The events. Each needs an acknowledgement."""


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
    binds: str | None = None
    """What has too few units for a purchase, such as `stock`, `quota` or `kept`."""


@dataclass(frozen=True, kw_only=True, repr=False)
class Answer(Record):
    """A yes or a no. It is true if it is `ok`, unless `can_buy` is false."""

    status: Status
    """The outcome."""
    ok: bool
    """Whether the call has got what it asked for."""
    id: str
    """The id of the order or the return. Empty if there is none."""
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
    """Whether no payment, cancel or expiry can change the status. If not, cancel before a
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
    """Whether the drop has an opening time."""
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
    """The id of the waiting room."""
    tier: int | None = None
    """The tier of the place."""
    joined_ms: int | None = None
    """The ledger time of the join."""
    ticket: str | None = None
    """An admission ticket."""
    units: int | None = None
    """The most units that the ticket can hold."""
    earliest_ms: int | None = None
    """The earliest moment that a count can name."""
    latest_ms: int | None = None
    """The latest use of the ticket, deadline of the hold, or moment of a count."""
    stage: str | None = None
    """Why the user waits: `before_draw`, `not_called`, `applicant`, or the obstacle of a wish."""
    scope: str | None = None
    """The rate limit that is reached: `user`, or `sale` for that of the whole drop."""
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
    """What the waiting room is doing, such as `gathering`, `admitting` or `closed`."""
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
    """The products of the drop that are not retired."""
    records: int | None = None
    """The number of records in the ledger."""
    records_max: int | None = None
    """The most records that the ledger can have."""
    retention_ms: int | None = None
    """How long the ledger remembers an outcome."""
    note: str | None = None
    """The note of the order, if it is UTF-8."""
    note_base64: str | None = None
    """The note of the order in base64, if it is not UTF-8."""
    cause: str | None = None
    """Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`."""
    shortfall: int | None = None
    """The held units that the last count has not found."""
    order: str | None = None
    """The id of the order to which this item, this return or this cart belongs."""
    item: int | None = None
    """The number of this item in its order, from 1."""
    item_count: int | None = None
    """The items of the order, with the drawn ones."""
    drawn: bool | None = None
    """Whether other items of the order draw on these units."""
    version: int | None = None
    """The version of the order: 1, or that of its last change."""
    returnable: int | None = None
    """The sold units that can still come back."""
    returned: int | None = None
    """The units that have come back."""
    folded: bool | None = None
    """In the first answer to a return, the same as `unverified`, and present if it is false."""
    failed_items: tuple[FailedItem, ...] | None = None
    """The items for which the cart or the return was refused."""
    unverified: bool | None = None
    """True if the ledger had no record of the returned order, and so could not check its items."""
    drawn_product: str | None = None
    """The product that lacks the units or has the limit, if the ordered one draws on it."""
    free_before: int | None = None
    """The free units before the count."""
    may_be_sold: int | None = None
    """How many of the units that the count adds may be sold ones that are not shipped yet."""
    key_kind: str | None = None
    """The kind of the key that has caused the refusal, or `user` for a limit that renews."""
    secret_id: str | None = None
    """The id of the secret with which the keys of the request were made."""
    known_secret_id: str | None = None
    """The id of the secret with which the earlier keys were made."""
    keys: tuple[str, ...] | None = None
    """The buyer keys of the order."""
    erased: int | None = None
    """The records, bans and dead letters from which texts were removed."""
    revision: int | None = None
    """The revision of the cart."""
    remembers_from_ms: int | None = None
    """The nodes remember ids from this time on."""
    forgotten_early: bool | None = None
    """True if space was short, so that an order with this id may have been forgotten early."""
    paused: bool | None = None
    """True if staff have paused the drop."""
    message: str | None = None
    """A sentence for the buyer, such as what staff have said about a pause."""
    renews_ms: int | None = None
    """When the limit starts afresh."""
    unpaid_holds: int | None = None
    """The holds that the user has left unpaid, if `limit` is about these and not about units."""
    drop: str | None = None
    """The drop that has sold the units."""
    slot_ms: int | None = None
    """The regular start of its time slot, or the start of its trial."""
    trial: bool | None = None
    """Whether staff have only tried the drop."""
    reference: str | None = None
    """What a payment for this hold must name. In a sold order, what its payment has named."""
    payment: str | None = None
    """The provider's id of the payment."""
    staff_reason: str | None = None
    """Why staff have placed the order past the rules for buyers."""
    turn_ends_ms: int | None = None
    """Until when the cart can grow without a further ticket."""
    room: str | None = None
    """The drop whose waiting room can give the ticket that a purchase lacks."""
    wait_path: str | None = None
    """The path of its waiting page at a door. Add `?to=` with the page to come back to."""
    tag: int | None = None
    """The tag that the cart has now. Send the same request again with it."""
    unpaid_cart: str | None = None
    """The name of the user's own unpaid cart that is in the way of the limit."""
    payment_state: str | None = None
    """What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is
    slow."""
    lookup: str | None = None
    """After `limit_reached`, the path that lists what the user or the key has."""
    product_number: int | None = None
    """The number that the ledger has given to a product with a name."""
    can_buy: bool | None = None
    """Whether a hold without keys would succeed."""
    unchecked_keys: tuple[str, ...] | None = None
    """The kinds of keys, such as `card`, whose limit or ban can still refuse it."""
    answer: str | None = None
    """The status that this hold would get, such as `reserved` or `limit_reached`."""
    obstacles: tuple[str, ...] | None = None
    """One sentence for each obstacle that was found. The first is that of `answer`."""
    orders: tuple[str, ...] | None = None
    """The orders that count towards a limit which refuses."""
    remarks: tuple[str, ...] | None = None
    """Sentences about what the answer assumes, and about the time in the waiting room."""
    refusals: tuple[str, ...] | None = None
    """Sentences about the last refusals of the customer that the leader still knows."""
    time_ms: int | None = None
    """The ledger time at which the answer was true."""
    key: int | None = None
    """The id of the key that has signed it."""

    def __bool__(self) -> bool:
        return self.ok and self.can_buy is not False
