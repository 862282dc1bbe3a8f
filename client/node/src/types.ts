// Do not edit: engine/client-generator/main.py writes this file from /openapi.json.

export const STATUSES = [
  "reserved", "confirmed", "cancelled", "expired", "done", "insufficient", "sold_out",
  "limit_reached", "not_open", "closed", "banned", "bad_ticket", "limited", "queueing", "refused",
  "tombstone", "id_conflict", "too_long", "changed", "not_sold", "folded", "unverifiable", "nested",
  "unknown_product", "unknown_reservation", "stock_differs", "sealed", "bad_moment", "retired",
  "in_use", "unknown_sale", "sale_in_use", "in_other_sale", "key_conflict", "no_key", "has_line",
  "joined", "admitted", "place_passed", "bad_place", "unknown_line", "wrong_phase", "unknown_group",
  "not_member", "parked", "unknown_dead_letter", "gap", "invalid", "too_old", "maybe_forgotten",
  "full", "unavailable", "outcome_unknown", "unauthenticated", "forbidden",
] as const;
export type Status = (typeof STATUSES)[number];

/** Later servers may add kinds. */
export type EventKind =
  "reserved" | "confirmed" | "cancelled" | "expired" | "restocked" | "written_off" | "terms_changed"
  | "sealed" | "retired" | "joined" | "extended" | "counted" | "returned";

/** The numbers that arrive as strings. */
export const LONG_FIELDS = {
  answer: [
    "sequence", "deadline_ms", "stock_at_creation", "until_ms", "free", "held",
    "earliest_return_ms", "limit", "user_units", "opens_ms", "opens_in_ms", "closes_ms", "stock",
    "line_id", "joined_ms", "earliest_ms", "latest_ms", "server_time_ms", "value", "min", "max",
    "last_sequence", "products", "records", "records_max", "retention_ms", "shortfall",
    "returnable", "returned", "free_before", "may_be_sold",
  ],
  failed_items: [
    "free", "limit", "returnable",
  ],
  events: [
    "sequence", "index", "time_ms", "quantity", "deadline_ms", "line_id", "taken_ms", "shortfall",
    "product_number", "first_sequence",
  ],
};

/** A yes or a no. */
export interface Answer {
  /** The outcome. */
  readonly status: Status;
  /** Whether the call has got what it asked for. */
  readonly ok: boolean;
  /** The id of the reservation or the return, or empty. */
  readonly id: string;
  /** The sequence of the event. 0 = nothing had to change. */
  readonly sequence?: bigint;
  /** When the hold expires. */
  readonly deadlineMs?: number;
  /** The stock with which the product was created. */
  readonly stockAtCreation?: bigint;
  /** Whether an earlier request has got this outcome. */
  readonly repeated?: boolean;
  /** The status of the earlier refusal. */
  readonly refusal?: string;
  /** Whether anything had to change. */
  readonly changed?: boolean;
  /** When the ban ends. 0 = never. */
  readonly untilMs?: number;
  /** A code that your application defines. */
  readonly reason?: number;
  /** The name or the number of the product. */
  readonly product?: string;
  /** The name or the number of the user. */
  readonly user?: string;
  /** A number of units. */
  readonly quantity?: number;
  /** Whether no confirm, cancel or expiry can change the status. If not, cancel before a refund. */
  readonly final?: boolean;
  /** The units that the user may take. */
  readonly free?: bigint;
  /** The units in holds. In a refusal, also those set aside for other tiers. */
  readonly held?: bigint;
  /** When the first held unit can return. 0 = never. */
  readonly earliestReturnMs?: number;
  /** The most units for one user. */
  readonly limit?: bigint;
  /** The units that the user has. */
  readonly userUnits?: bigint;
  /** When selling starts. */
  readonly opensMs?: number;
  /** The time until selling starts, if it is scheduled. */
  readonly opensInMs?: number;
  /** Whether the sale has an opening time. */
  readonly scheduled?: boolean;
  /** When selling has ended. */
  readonly closesMs?: number;
  /** All units of the product: free, held and sold. */
  readonly stock?: bigint;
  /** Whether the stock has no limit. */
  readonly unlimited?: boolean;
  /** False if the product existed, and so has kept its stock. */
  readonly stockSet?: boolean;
  /** The name of the consumer group. */
  readonly group?: string;
  /** The signed proof of a join. */
  readonly place?: string;
  /** Whether the user has joined after the early list closed. */
  readonly late?: boolean;
  /** The position of a late user. */
  readonly position?: number;
  /** The id of the line. */
  readonly lineId?: bigint;
  /** The tier of the place. */
  readonly tier?: number;
  /** The ledger time of the join. */
  readonly joinedMs?: number;
  /** An admission ticket. */
  readonly ticket?: string;
  /** The most units that the ticket can reserve. */
  readonly units?: number;
  /** The earliest moment that a count can name. */
  readonly earliestMs?: number;
  /** The latest use of the ticket, deadline of the hold, or moment of a count. */
  readonly latestMs?: number;
  /** Why the user waits: `before_draw`, `not_called`, `applicant`, or the obstacle of a wish. */
  readonly stage?: string;
  /** The rate limit that is reached: `user` or `sale`. */
  readonly scope?: string;
  /** The failed deliveries of the event. */
  readonly attempts?: number;
  /** When to try again, from now. */
  readonly retryAfterMs?: number;
  /** What has happened and what to do, for people. */
  readonly detail?: string;
  /** What is wrong with the ticket or the place. */
  readonly fault?: string;
  /** The field that is invalid. */
  readonly field?: string;
  /** What the line is doing, such as `gathering`, `admitting` or `closed`. */
  readonly phase?: string;
  /** The places ahead. An estimate while early places remain. */
  readonly ahead?: number;
  /** The lowest likely number of places ahead. */
  readonly aheadMin?: number;
  /** The highest likely number of places ahead. */
  readonly aheadMax?: number;
  /** The shortest wait for a ticket. */
  readonly waitMsMin?: number;
  /** The estimated wait, if the units last at the recent turnout. */
  readonly waitMsLikely?: number;
  /** The estimated wait, if the units last although all users come. */
  readonly waitMsMax?: number;
  /** The time that a new id should contain. */
  readonly serverTimeMs?: number;
  /** The value of the invalid field. */
  readonly value?: bigint;
  /** The smallest value that the field allows. */
  readonly min?: bigint;
  /** The largest value that the field allows. */
  readonly max?: bigint;
  /** The sequence of the product's last event. */
  readonly lastSequence?: bigint;
  /** The id of the consumer group that has not acknowledged this event. */
  readonly groupId?: number;
  /** The products of the sale that are not retired. */
  readonly products?: bigint;
  /** The number of records in the ledger. */
  readonly records?: bigint;
  /** The most records that the ledger can have. */
  readonly recordsMax?: bigint;
  /** How long the ledger remembers an outcome. */
  readonly retentionMs?: number;
  /** The note of the reservation, if it is UTF-8. */
  readonly note?: string;
  /** The note of the reservation in base64, if it is not UTF-8. */
  readonly noteBase64?: string;
  /** Why it was cancelled: a count has found a `shortfall`, or the order has `changed`. */
  readonly cause?: string;
  /** The held units that the last count has not found. */
  readonly shortfall?: bigint;
  /** The id of the order to which this item or this return belongs. */
  readonly order?: string;
  /** The number of this item in its order, from 1. */
  readonly item?: number;
  /** The items of the order, with the drawn ones. */
  readonly itemCount?: number;
  /** Whether other items of the order draw on these units. */
  readonly drawn?: boolean;
  /** The version of the reservation: 1, or that of its last change. */
  readonly version?: number;
  /** The sold units that can still come back. */
  readonly returnable?: bigint;
  /** The units that have come back. */
  readonly returned?: bigint;
  /** In the first answer to a return, the same as `unverified`, and present if it is false. */
  readonly folded?: boolean;
  /** The items for which the basket or the return was refused. */
  readonly failedItems?: readonly FailedItem[];
  /** True if the ledger had no record of the returned order, and so could not check its items. */
  readonly unverified?: boolean;
  /** The product that lacks the units or has the limit, if the ordered one draws on it. */
  readonly drawnProduct?: string;
  /** The free units before the count. */
  readonly freeBefore?: bigint;
  /** How many of the units that the count adds may be sold ones that are not shipped yet. */
  readonly mayBeSold?: bigint;
  /** After `limit_reached`, the path that lists what the user has. */
  readonly lookup?: string;
  /** The id of the key that has signed it. */
  readonly key?: number;
}

/** An item that has caused a refusal. */
export interface FailedItem {
  /** The number of the item in the request, from 1. */
  readonly item: number;
  /** The name or the number of its product. */
  readonly product: string;
  readonly status: Status;
  /** The units of the product that the user may take, unless it is unlimited or unknown. */
  readonly free?: bigint;
  /** The most units for one user. */
  readonly limit?: bigint;
  /** The sold units that can still come back. */
  readonly returnable?: bigint;
  /** The product that lacks the units or has the limit, if this item draws on it. */
  readonly drawnProduct?: string;
}

/** A committed change. */
export interface Event {
  /** The sequence of the event. */
  readonly sequence: bigint;
  /** The log index. */
  readonly index: bigint;
  /** The ledger time in UTC. */
  readonly time: string;
  /** The ledger time. */
  readonly timeMs: number;
  /** What has happened. */
  readonly kind: EventKind;
  /** The name of the product, or its number if it has none. */
  readonly product: string;
  /** The name or the number of the user. */
  readonly user?: string;
  /** The id of a reservation or of a stock change. The first stock of a product has none. */
  readonly id?: string;
  /** A number of units. */
  readonly quantity?: bigint;
  /** When the hold expires. */
  readonly deadlineMs?: number;
  /** The code with which the reservation was cancelled. */
  readonly reason?: number;
  /** The id of the line that the user has joined. */
  readonly lineId?: bigint;
  /** The note of the reservation, if it is UTF-8. */
  readonly note?: string;
  /** The note of the reservation in base64, if it is not UTF-8. */
  readonly noteBase64?: string;
  /**
   * `shortfall` if a count has not found the units of the cancelled hold, or `changed` if the next
   * version of its order follows.
   */
  readonly cause?: string;
  /** When the count was taken. */
  readonly takenMs?: number;
  /** The held units that the count has not found. */
  readonly shortfall?: bigint;
  /** The number that the ledger has given to a product with a name. */
  readonly productNumber?: bigint;
  /** The id of the basket, or of the order whose units come back. */
  readonly order?: string;
  /** The version of this order, unless it is folded. */
  readonly version?: number;
  /** The number of this item in its basket or return, from 1. */
  readonly item?: number;
  /** The items of the basket or the return, with the drawn ones. */
  readonly itemCount?: number;
  /** The sequence of the same event of item 1. Exactly `item_count` events share it. */
  readonly firstSequence?: bigint;
  /** Whether this item has the units on which other items draw. */
  readonly drawn?: boolean;
  /** Whether the returned units are not sold again. */
  readonly writtenOff?: boolean;
  /** Whether the returned units still count towards the limits of their user. */
  readonly keepsLimit?: boolean;
  /** The W3C `traceparent` of the request that has caused the event. */
  readonly traceparent?: string;
  /** Whether the ledger had no record of the returned order, and so could not check its items. */
  readonly unverified?: boolean;
  /** What the catch-up after a restore needs to repeat this change, in base64. Keep it as it is. */
  readonly definition?: string;
  /** The failed deliveries of the event. */
  readonly attempts: number;
  /** Whether this is a dead letter that is delivered again. */
  readonly redriven: boolean;
}
