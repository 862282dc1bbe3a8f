//! The fields of all requests and responses. Times are in milliseconds since 1970.
//!
//! Deliberately not here: which route has which fields (`routes`).

use sluice_protocol::limits::{
    HOLD_MS_MAX, LINE_PERIOD_MS_MAX, LINE_PERIOD_MS_MIN, QUANTITY_MAX, RATE_PERIOD_MS_MAX,
    RETRY_DELAY_MS_MAX, SESSION_TIMEOUT_MS_MAX, SESSION_TIMEOUT_MS_MIN, STOCK_MAX,
};

use super::field::FieldType::{
    Count, Flag, Hex, Id, List, Long, Millis, Name, Number, Object, Place, PositiveLong, QuotedId,
    Receipt, Stock, Text, Ticket, Time,
};
use super::field::{FieldType, HttpField};

const ANY_NUMBER: FieldType = Number(0, u32::MAX);
const RATE: FieldType = Object(&[RATE_REQUESTS, RATE_PERIOD, RATE_BURST]);

// Reservations.
pub(super) const KEY_HEADER: HttpField = field(
    "Idempotency-Key",
    QuotedId,
    "The id of this reservation or stock change. Use a UUID of version 7.",
);
pub(super) const ID: HttpField = field("id", Id, "The id of a reservation or of a stock change.");
pub(super) const PRODUCT: HttpField = field("product", PositiveLong, "The number of the product.");
pub(super) const USER: HttpField = field("user", Long, "The number of the user.");
pub(super) const QUANTITY: HttpField =
    field("quantity", Number(1, QUANTITY_MAX), "A number of units.");
pub(super) const TICKET: HttpField = field("ticket", Ticket, "An admission ticket.");
pub(super) const REASON: HttpField =
    field("reason", ANY_NUMBER, "A code that your application defines.");
pub(super) const SEQUENCE: HttpField = field("sequence", Long, "The sequence of the event.");
pub(super) const DEADLINE: HttpField =
    field("deadline_ms", Long, "When the hold expires.").optional();
pub(super) const REPEATED: HttpField =
    field("repeated", Flag, "Whether an earlier request has got this outcome.").optional();
pub(super) const REFUSAL: HttpField =
    field("refusal", Text, "The status of the earlier refusal.").optional();

// Products.
pub(super) const STOCK: HttpField = field("stock", Stock(STOCK_MAX), "The units of a new product.");
pub(super) const PER_USER_LIMIT: HttpField =
    field("per_user_limit", ANY_NUMBER, "The most units for one user. 0 = no limit.");
pub(super) const HOLD: HttpField =
    field("hold_ms", Millis(1, HOLD_MS_MAX), "How long a hold lasts.");
pub(super) const OPENS: HttpField = field("opens_ms", Time, "When selling starts.");
pub(super) const CLOSES: HttpField = field("closes_ms", Time, "When selling ends. 0 = never.");
pub(super) const LATE_CONFIRMS: HttpField =
    field("late_confirms", Flag, "Whether a new hold can be confirmed after it has expired.");
pub(super) const FREE: HttpField =
    field("free", Long, "The units that can be reserved. 2^40 if the stock is unlimited.");
pub(super) const HELD: HttpField =
    field("held", Long, "The units in holds. In a refusal, also those set aside for other tiers.");
pub(super) const FROM: HttpField =
    field("from", Long, "The smallest product number to return.").optional();
pub(super) const PAGE_LIMIT: HttpField =
    field("limit", Number(1, 1000), "The most products to return.").or(100);

// Sales and tickets.
pub(super) const SALE: HttpField = field("sale", Name, "The name of the sale.");
pub(super) const REQUIRES_TICKET: HttpField =
    field("requires_ticket", Flag, "Whether each reservation needs a ticket.");
pub(super) const RATE_REQUESTS: HttpField =
    field("requests", ANY_NUMBER, "The requests in each period.");
pub(super) const RATE_PERIOD: HttpField =
    field("period_ms", Millis(0, RATE_PERIOD_MS_MAX), "The length of the period.");
pub(super) const RATE_BURST: HttpField =
    field("burst", ANY_NUMBER, "The requests that may arrive at once.");
pub(super) const USER_RATE: HttpField =
    field("user_rate", RATE, "The limit for each user. All 0 = no limit.");
pub(super) const SALE_RATE: HttpField =
    field("sale_rate", RATE, "The limit for all users. All 0 = no limit.");
pub(super) const KEY: HttpField = field("key", ANY_NUMBER, "The id of a ticket key.");
pub(super) const SECRET: HttpField = field("secret", Hex, "32 random bytes.");
pub(super) const TIER: HttpField =
    field("tier", Number(0, 255), "The tier of the user. 0 = none.").or(0);
pub(super) const VALID: HttpField =
    field("valid_ms", Millis(1000, 3_600_000), "How long the ticket is valid.").or(60_000);
pub(super) const SINGLE_USE: HttpField =
    field("single_use", Flag, "Whether the ticket names a new reservation id.").optional();

// Bans.
pub(super) const BAN_END: HttpField =
    field("until_ms", Time, "When the ban ends. Default: 0 = never.").optional();
pub(super) const CANCELS_HOLDS: HttpField =
    field("cancels_holds", Flag, "Whether the ban cancels the holds of the user.").optional();

// Lines.
const LINE_PERIOD: FieldType = Millis(LINE_PERIOD_MS_MIN, LINE_PERIOD_MS_MAX);
pub(super) const LINE_RATE: HttpField =
    field("rate_per_minute", Number(1, u32::MAX), "The most users who get a ticket in a minute.");
pub(super) const WAVE: HttpField =
    field("wave_ms", LINE_PERIOD, "The time in which called users must claim their tickets.");
pub(super) const TICKET_LIFE: HttpField =
    field("ticket_ms", LINE_PERIOD, "The time in which a user must use a ticket.");
pub(super) const ANNOUNCEMENT: HttpField = field(
    "announcement",
    Object(&[EARLY_UNTIL, BEACON]),
    "When and how the order is drawn. It replaces the whole earlier announcement.",
)
.optional();
pub(super) const EARLY_UNTIL: HttpField =
    field("early_until_ms", Time, "When the early list closes. 0 = at the start.");
pub(super) const BEACON: HttpField = field(
    "beacon",
    Object(&[BEACON_SOURCE, BEACON_ROUND, BEACON_TIME]),
    "The public random value for the draw. Without it, the order is not proven.",
)
.optional();
pub(super) const BEACON_SOURCE: HttpField =
    field("source", Name, "The service that publishes the beacon's value.");
pub(super) const BEACON_ROUND: HttpField =
    field("round", Long, "The number of the beacon's value at its source.");
pub(super) const BEACON_TIME: HttpField =
    field("time_ms", Time, "When the source publishes the beacon's value.");
pub(super) const BEACON_VALUE: HttpField =
    field("value", Hex, "The value that the beacon's source has published.");
pub(super) const PLACE: HttpField = field("place", Place, "The signed proof of a join.");

// Consumer groups.
pub(super) const GROUP: HttpField = field("group", Name, "The name of the consumer group.");
pub(super) const START_AFTER: HttpField =
    field("start_after", Long, "The group gets the events after this sequence. Default: 0.")
        .optional();
pub(super) const KINDS: HttpField =
    field("kinds", List(&FieldType::EventKind), "The kinds of events for the group. Default: all.")
        .optional();
pub(super) const ATTEMPTS_MAX: HttpField =
    field("attempts_max", ANY_NUMBER, "The failed deliveries that make a dead letter. 0 = never.");
pub(super) const RETRY_DELAY: HttpField = field(
    "retry_delay_ms",
    Millis(1, RETRY_DELAY_MS_MAX),
    "The delay after the first failed delivery.",
);
pub(super) const RETRY_DELAY_MAX: HttpField = field(
    "retry_delay_ms_max",
    Millis(1, RETRY_DELAY_MS_MAX),
    "The longest delay after a failed delivery.",
);
pub(super) const SESSION_TIMEOUT: HttpField = field(
    "session_timeout_ms",
    Millis(SESSION_TIMEOUT_MS_MIN, SESSION_TIMEOUT_MS_MAX),
    "The group removes a member that is silent for this time.",
);
pub(super) const MEMBER: HttpField =
    field("member", PositiveLong, "A number that only this process uses in the group.");
pub(super) const BATCH_LIMIT: HttpField =
    field("limit", Number(1, 1000), "The most events in a batch.").or(100);
pub(super) const WAIT: HttpField =
    field("wait_ms", Millis(0, 30_000), "How long to wait if there is no event.").or(10_000);
pub(super) const DURATION: HttpField =
    field("duration_ms", Millis(0, 600_000), "The server ends the stream after this time.")
        .or(60_000);
pub(super) const RECEIPT: HttpField = field("receipt", Receipt, "Identifies a batch.");
pub(super) const UPTO: HttpField =
    field("upto", Long, "Acknowledge only the events up to this sequence.").optional();
pub(super) const CAUSE: HttpField =
    field("cause", ANY_NUMBER, "A code of your own for the dead letter.").or(0);
pub(super) const PERMANENT: HttpField =
    field("permanent", Flag, "Whether the event becomes a dead letter at once.").optional();

// Responses. Each also has the field `status`.
const ATTEMPTS: HttpField = field("attempts", ANY_NUMBER, "The failed deliveries of the event.");
const RETRY_AFTER: HttpField =
    field("retry_after_ms", ANY_NUMBER, "When to try again, from now.").optional();
const TIME: HttpField = field("time_ms", Long, "The ledger time.");
const DETAIL: HttpField = field("detail", Text, "What has happened and what to do, for people.");
const FINAL: HttpField = field(
    "final",
    Flag,
    "Whether no confirm, cancel or expiry can change the status. If not, cancel before you refund.",
)
.optional();
const IS_UNLIMITED: HttpField = field("unlimited", Flag, "Whether the stock has no limit.");
const PRESENT_STOCK: HttpField = field("stock", Long, "All units: free, held and sold.");
const STOCK_SET: HttpField =
    field("stock_set", Flag, "False if the product existed, and so has kept its stock.").optional();

pub(super) const RESERVATION_REPLY: &[HttpField] = &[
    SEQUENCE.optional(),
    DEADLINE,
    REPEATED,
    REFUSAL,
    REASON.optional(),
    PRODUCT.optional(),
    USER.optional(),
    QUANTITY.optional(),
    FINAL,
];

pub(super) const PUT_PRODUCT_REPLY: &[HttpField] = &[
    SEQUENCE,
    REPEATED,
    PRESENT_STOCK.optional(),
    IS_UNLIMITED.optional(),
    STOCK_SET,
    DETAIL.optional(),
];

pub(super) const PRODUCT_CHANGE_REPLY: &[HttpField] = &[SEQUENCE, REPEATED];

pub(super) const PRODUCT_REPLY: &[HttpField] = &[
    PRODUCT,
    PRESENT_STOCK,
    FREE,
    HELD,
    field("sold", Long, "The confirmed units."),
    IS_UNLIMITED,
    PER_USER_LIMIT,
    HOLD,
    OPENS,
    CLOSES,
    field("sealed", Flag, "Whether the product can never be restocked."),
    field("retired", Flag, "Whether the product can never change again."),
    LATE_CONFIRMS,
];

pub(super) const PRODUCTS_REPLY: &[HttpField] = &[
    field("products", List(&Object(PRODUCT_REPLY)), "The products, sorted by number."),
    field("next", Long, "The value of `from` for the next page, if there is one.").optional(),
];

pub(super) const SALE_CHANGE_REPLY: &[HttpField] =
    &[field("changed", Flag, "Whether anything had to change.")];

const SALE_KEY: &[HttpField] = &[KEY, field("fingerprint", Text, "Identifies the secret.")];

pub(super) const SALE_REPLY: &[HttpField] = &[
    SALE,
    OPENS,
    CLOSES,
    REQUIRES_TICKET,
    USER_RATE,
    SALE_RATE,
    field("product_count", ANY_NUMBER, "The number of products."),
    field("keys", List(&Object(SALE_KEY)), "The ticket keys."),
    TIME,
];

pub(super) const SALES_REPLY: &[HttpField] =
    &[field("sales", List(&Object(SALE_REPLY)), "The sales, sorted by name.")];

pub(super) const TICKET_REPLY: &[HttpField] = &[
    TICKET,
    KEY,
    field("earliest_ms", Long, "The earliest use."),
    field("latest_ms", Long, "The latest use."),
    field("id", Id, "The `Idempotency-Key` that a single-use ticket needs.").optional(),
];

const LINE_ID: HttpField = field("line_id", Long, "The id of the line.");
const PHASE: HttpField = field(
    "phase",
    Text,
    "What the line is doing: `gathering`, `awaiting_draw`, `admitting`, `paused`, `all_taken`, \
     `no_stock` or `closed`.",
);

const LINE_TIER: &[HttpField] = &[
    field("tier", Number(0, 255), "The tier. 0 = users without a tier."),
    field("passed_below", Count, "The line has passed all positions below this one."),
    field("called_below", Count, "Users with a position below this one should claim now."),
    field("spare_units", Count, "The units for this tier that are not promised yet."),
    field("turnout_ppm", ANY_NUMBER, "The recent tickets for each million passed places."),
];

pub(super) const LINE_REPLY: &[HttpField] = &[
    SALE,
    LINE_ID,
    PHASE,
    TIME,
    field("start_ms", Long, "When the order is drawn. 2^64 - 1 = not scheduled."),
    LINE_RATE,
    WAVE,
    TICKET_LIFE,
    EARLY_UNTIL,
    field("commitment", Hex, "The SHA-256 hash of the ordering key."),
    field("root", Hex, "The Merkle root of the early list, after it has closed.").optional(),
    field("listed_ms", Long, "When the early list has closed. 0 = not yet."),
    HttpField { name: "beacon_source", ..BEACON_SOURCE.optional() },
    HttpField { name: "beacon_round", ..BEACON_ROUND.optional() },
    HttpField { name: "beacon_ms", ..BEACON_TIME.optional() },
    HttpField { name: "beacon_value", ..BEACON_VALUE.optional() },
    field("ordering_key", Hex, "The ordering key, from the start on.").optional(),
    field("seed", Hex, "The HMAC key for the positions of early users, from the start on.")
        .optional(),
    field("early_joins", Count, "The length of the early list, with repeated joins."),
    field("crowd", Count, "The different users in the early list. An estimate above 1,000."),
    field("late_joins", Count, "The joins after the early list has closed."),
    field("wave_ends_ms", Long, "When the current wave ends. 0 = it has no applicant yet."),
    field("applicants", Count, "The applicants of the current wave."),
    field("tickets", Count, "The valid, unused tickets."),
    field("issued", Count, "All tickets that the line has issued."),
    field("used", Count, "The tickets that have reserved units."),
    field("tiers", List(&Object(LINE_TIER)), "The progress of each tier whose users have joined."),
];

pub(super) const JOIN_REPLY: &[HttpField] = &[
    PLACE,
    field("late", Flag, "Whether the user has joined after the early list closed."),
    field("position", Count, "The position of a late user.").optional(),
    LINE_ID,
    field("tier", Number(0, 255), "The tier of the place."),
    field("joined_ms", Long, "The ledger time of the join."),
];

/// The first three fields belong to the status `admitted`, and the others to `queueing`.
pub(super) const CLAIM_REPLY: &[HttpField] = &[
    TICKET.optional(),
    field("units", ANY_NUMBER, "The most units that the ticket can reserve.").optional(),
    field("latest_ms", Long, "The latest use of the ticket.").optional(),
    field("stage", Text, "Why the user waits: `before_draw`, `not_called` or `applicant`.")
        .optional(),
    RETRY_AFTER,
    PHASE.optional(),
    field("ahead", Count, "The places ahead. An estimate while early places remain.").optional(),
    field("ahead_min", Count, "The lowest likely number of places ahead.").optional(),
    field("ahead_max", Count, "The highest likely number of places ahead.").optional(),
    field("wait_ms_min", Count, "The shortest wait for a ticket.").optional(),
    field("wait_ms_likely", Count, "The estimated wait, if the units last at the recent turnout.")
        .optional(),
    field("wait_ms_max", Count, "The estimated wait, if the units last although all users come.")
        .optional(),
];

pub(super) const GROUP_REPLY: &[HttpField] = &[
    GROUP,
    field("cursor", Long, "All events up to this sequence are acknowledged."),
    field("last", Long, "The sequence of the last event."),
    field("members", ANY_NUMBER, "The number of members."),
    field("dead_letters", ANY_NUMBER, "The number of dead letters."),
    ATTEMPTS_MAX,
    RETRY_DELAY,
    RETRY_DELAY_MAX,
    SESSION_TIMEOUT,
    field("settings_set", Flag, "False if a put has found the group with other settings.")
        .optional(),
    DETAIL.optional(),
];

const EVENT: &[HttpField] = &[
    SEQUENCE,
    field("index", Long, "The log index."),
    field("time", Text, "The ledger time in UTC."),
    TIME,
    field("kind", FieldType::EventKind, "What has happened."),
    PRODUCT,
    USER.optional(),
    ID.optional(),
    field("quantity", Long, "A number of units.").optional(),
    DEADLINE,
    REASON.optional(),
    LINE_ID.optional(),
    HttpField { name: "product_str", ..PRODUCT },
    HttpField { name: "user_str", ..USER.optional() },
    HttpField { name: "line_id_str", ..LINE_ID.optional() },
    ATTEMPTS,
    field("redriven", Flag, "Whether this is a dead letter that is delivered again."),
];

pub(super) const BATCH_REPLY: &[HttpField] = &[
    RECEIPT,
    field("events", List(&Object(EVENT)), "The events, in the order of their sequences."),
    field("gap_from", Long, "The first sequence that may be lost.").optional(),
    field("gap_to", Long, "The last sequence that may be lost.").optional(),
];

pub(super) const NAK_REPLY: &[HttpField] = &[ATTEMPTS, RETRY_AFTER];

/// The fields of a problem document, without `code`.
pub(super) const PROBLEM: &[HttpField] = &[
    field("type", Text, "`urn:sluice:problem:` and the code."),
    field("title", Text, "The code as words."),
    field("status", Number(400, 599), "The HTTP status."),
    DETAIL,
    field("field", Text, "The field that is invalid.").optional(),
    SEQUENCE.optional(),
    REPEATED,
    REFUSAL,
    FREE.optional(),
    HELD.optional(),
    field("earliest_return_ms", Long, "When the first held unit can return. 0 = never.").optional(),
    field("limit", Long, "The most units for one user.").optional(),
    field("user_units", Long, "The units that the user has.").optional(),
    OPENS.optional(),
    field("opens_in_ms", Long, "The time until selling starts, if it is scheduled.").optional(),
    field("scheduled", Flag, "Whether the sale has an opening time.").optional(),
    CLOSES.optional(),
    field("until_ms", Long, "When the ban ends.").optional(),
    REASON.optional(),
    field("fault", Text, "What is wrong with the ticket or the place.").optional(),
    PHASE.optional(),
    field("scope", Text, "The rate limit that is reached: `user` or `sale`.").optional(),
    RETRY_AFTER,
    field("stock_at_creation", Long, "The stock with which the product was created.").optional(),
    field("server_time_ms", Long, "The time that a new id should contain.").optional(),
    PRESENT_STOCK.optional(),
    IS_UNLIMITED.optional(),
    STOCK_SET,
    FINAL,
    GROUP.optional(),
];

/// Creates a required field.
const fn field(name: &'static str, kind: FieldType, help: &'static str) -> HttpField {
    HttpField { name, kind, help, is_required: true, default: None }
}
