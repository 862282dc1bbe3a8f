// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
/* oxlint-disable max-lines -- this is a generated table */

export const VERSION = "0.2.0";

export const STATUSES = [
  "reserved", "confirmed", "cancelled", "expired", "paid", "sold", "refund", "failed", "returned",
  "unknown", "not_held", "waiting", "already_waiting", "list_full", "no_list", "done",
  "insufficient", "sold_out", "limit_reached", "not_open", "closed", "banned", "bad_ticket",
  "limited", "queueing", "refused", "tombstone", "id_conflict", "too_long", "changed", "not_sold",
  "folded", "unverifiable", "not_accepted", "key_missing", "secret_changed", "nested",
  "unknown_product", "unknown_reservation", "stock_differs", "sealed", "bad_moment", "retired",
  "in_use", "unknown_sale", "sale_in_use", "in_other_sale", "key_conflict", "no_key", "has_line",
  "joined", "admitted", "place_passed", "bad_place", "unknown_line", "wrong_phase", "unknown_group",
  "not_member", "parked", "unknown_dead_letter", "gap", "invalid", "too_old", "maybe_forgotten",
  "full", "unavailable", "outcome_unknown", "unauthenticated", "forbidden", "needs_upgrade",
] as const;
export type Status = (typeof STATUSES)[number];

/** Later servers may add kinds. */
export type EventKind =
  "reserved" | "confirmed" | "cancelled" | "expired" | "restocked" | "written_off" | "terms_changed"
  | "sealed" | "retired" | "joined" | "extended" | "counted" | "returned";

/** An item of an order. */
export interface OrderItem {
  /** The name or the number of the product. */
  readonly product: string;
  /** Its units in the order. */
  readonly quantity: number;
  /** Those that have come back. */
  readonly returned: bigint;
  /** Whether other items draw on these units. Leave it out of a return. */
  readonly drawn: boolean;
  /** The drop that has sold the units. */
  readonly drop?: string;
  /** The regular start of its time slot, or the start of its trial. */
  readonly slotMs?: number;
  /** Whether staff have only tried the drop. */
  readonly trial?: boolean;
}

/** An order with all its items. */
export interface Order {
  /** The ordered items, and then the drawn ones. */
  readonly items: readonly OrderItem[];
  readonly status: Status;
  /** The sequence of the event. 0 = nothing had to change. */
  readonly sequence: bigint;
  /** The name or the number of the user. */
  readonly user: string;
  /** Whether no payment, cancel or expiry can change the status. If not, cancel before a refund. */
  readonly final: boolean;
  /** The id of the order to which this item, this return or this cart belongs. */
  readonly order: string;
  /** The version of the order: 1, or that of its last change. */
  readonly version: number;
  /** When the hold expires. */
  readonly deadlineMs?: number;
  /** A code that your application defines. */
  readonly reason?: number;
  /** The note of the order, if it is UTF-8. */
  readonly note?: string;
  /** The note of the order in base64, if it is not UTF-8. */
  readonly noteBase64?: string;
  /** Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`. */
  readonly cause?: string;
  /** The buyer keys of the order. */
  readonly keys?: readonly string[];
  /** The drop that has sold the units. */
  readonly drop?: string;
  /** The regular start of its time slot, or the start of its trial. */
  readonly slotMs?: number;
  /** Whether staff have only tried the drop. */
  readonly trial?: boolean;
  /** What a payment for this hold must name. In a sold order, what its payment has named. */
  readonly reference?: string;
  /** The provider's id of the payment. */
  readonly payment?: string;
  /** What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is slow. */
  readonly paymentState?: string;
  /** Why staff have placed the order past the rules for buyers. */
  readonly staffReason?: string;
}

/** An ordered item in a list. */
export interface Reservation {
  /** The id of the item: a text, or 32 hexadecimal digits. */
  readonly id: string;
  /** The sequence of the event. 0 = nothing had to change. */
  readonly sequence?: bigint;
  /** When the hold expires. */
  readonly deadlineMs?: number;
  /** Whether an earlier request has got this outcome. */
  readonly repeated?: boolean;
  /** The status of the earlier refusal. */
  readonly refusal?: string;
  /** A code that your application defines. */
  readonly reason?: number;
  /** The name or the number of the product. */
  readonly product?: string;
  /** The name or the number of the user. */
  readonly user?: string;
  /** A number of units. */
  readonly quantity?: number;
  /** Whether no payment, cancel or expiry can change the status. If not, cancel before a refund. */
  readonly final?: boolean;
  /** What has happened and what to do, for people. */
  readonly detail?: string;
  /** The note of the order, if it is UTF-8. */
  readonly note?: string;
  /** The note of the order in base64, if it is not UTF-8. */
  readonly noteBase64?: string;
  /** Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`. */
  readonly cause?: string;
  /** The id of the order to which this item, this return or this cart belongs. */
  readonly order?: string;
  /** The number of this item in its order, from 1. */
  readonly item?: number;
  /** The items of the order, with the drawn ones. */
  readonly itemCount?: number;
  /** Whether other items of the order draw on these units. */
  readonly drawn?: boolean;
  /** The version of the order: 1, or that of its last change. */
  readonly version?: number;
  /** The sold units that can still come back. */
  readonly returnable?: bigint;
  /** The units that have come back. */
  readonly returned?: bigint;
  /** True if the ledger had no record of the returned order, and so could not check its items. */
  readonly unverified?: boolean;
  /** The buyer keys of the order. */
  readonly keys?: readonly string[];
  /** True if space was short, so that an order with this id may have been forgotten early. */
  readonly forgottenEarly?: boolean;
  /** The drop that has sold the units. */
  readonly drop?: string;
  /** The regular start of its time slot, or the start of its trial. */
  readonly slotMs?: number;
  /** Whether staff have only tried the drop. */
  readonly trial?: boolean;
  /** What a payment for this hold must name. In a sold order, what its payment has named. */
  readonly reference?: string;
  /** The provider's id of the payment. */
  readonly payment?: string;
  /** Why staff have placed the order past the rules for buyers. */
  readonly staffReason?: string;
  /** What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is slow. */
  readonly paymentState?: string;
  /** When its hold has ended. 0 = not yet. */
  readonly endedMs: number;
  /** The number that the ledger has given to a product with a name. */
  readonly productNumber?: bigint;
  readonly status: Status;
}

/** The running or next deal of a product. */
export interface DealOffer {
  /** The drop that offers it. */
  readonly drop: string;
  /** The regular start of its time slot. */
  readonly slotMs?: number;
  /** The free units that its quotas and the stock allow. 2^40 if nothing limits them. */
  readonly left: bigint;
  /** The units that can still become free, such as those in holds. */
  readonly held: bigint;
  /** The quota of the product, or that of the whole drop if it is lower. */
  readonly quota?: bigint;
  /** The most units for one user. */
  readonly limit?: number;
  /** When it opens, if it is scheduled. */
  readonly opensMs?: number;
  /** When it closes. */
  readonly closesMs?: number;
  /** The opening of the first slot that has not opened yet. */
  readonly nextSlotMs?: number;
  /** Whether it is within its times, and not paused. It can still be sold out. */
  readonly open: boolean;
  /** Whether staff have paused it. */
  readonly paused: boolean;
  /** Whether the product also sells on its own terms, so that an item must ask for the deal. */
  readonly usualOrders: boolean;
  /** Whether a hold needs a ticket for it. */
  readonly needsTicket: boolean;
  /** The drop, if its waiting room gives these tickets. */
  readonly room?: string;
  /** How long a turn lasts, if this room gives turns. */
  readonly turnMs?: number;
  /** True if its drop lets carts wait. */
  readonly waitingList?: boolean;
}

/** The units and the terms that a new order of a product meets. */
export interface Availability {
  /** The free units that its quota and its draws allow. 2^40 if nothing limits them. */
  readonly available: bigint;
  /** Those that users without a tier can hold now. 0 unless the state is `open`. */
  readonly forPublic?: bigint;
  /** The units that can still become available, such as those in holds. */
  readonly held?: bigint;
  /** Whether a hold needs a ticket. Only `available` has it, while `for_public` is not 0. */
  readonly needsTicket?: boolean;
  /** For these users: `unscheduled`, `scheduled`, `open`, `paused` or `closed`. */
  readonly state?: string;
  /** When selling starts for them, if it is scheduled. */
  readonly opensMs?: number;
  /** When selling ends. 0 = never. */
  readonly closesMs?: number;
  /** The most units for one of them. 0 = only `sale_limit` applies. */
  readonly perUserLimit?: number;
  /** The most units that one user may have of all products of its drop. 0 = no limit. */
  readonly saleLimit?: number;
  /** The drop whose terms these are. */
  readonly drop?: string;
  /** Otherwise its stored sale, if it has one. */
  readonly sale?: string;
  /** The drop, if it sells through a waiting room. Only `available` has it. */
  readonly room?: string;
  /** How long a turn lasts, if this room gives turns. */
  readonly turnMs?: number;
  /** What an item meets that asks for the deal, if one runs or is still to come. */
  readonly deal?: DealOffer;
}

/** The stock and the terms of a product. */
export interface Product {
  /** The name of the product, or its number if it has none. */
  readonly product: string;
  /** All units: free, held and sold. */
  readonly stock: bigint;
  /** The units that can be held. 2^40 if the stock is unlimited. */
  readonly free: bigint;
  /** The units in holds. */
  readonly held: bigint;
  /** The sold units that have not come back. */
  readonly sold: bigint;
  /** Whether the stock has no limit. */
  readonly unlimited: boolean;
  /** The most units for one user. 0 = only `sale_limit` applies. */
  readonly perUserLimit: number;
  /** How long a hold lasts. */
  readonly holdMs: number;
  /** When selling starts. */
  readonly opensMs: number;
  /** When selling ends. 0 = never. */
  readonly closesMs: number;
  /** Whether the product can never be restocked. */
  readonly sealed: boolean;
  /** Whether the product can never change again. */
  readonly retired: boolean;
  /** Whether a new hold can be sold after it has expired. */
  readonly lateConfirms: boolean;
  /** When the first held unit can return. 0 = never. */
  readonly earliestReturnMs: number;
  /** The longest time from the start of a hold to its deadline. */
  readonly holdAgeMsMax: number;
  /** The held units that the last count has not found. Units that return pay it first. */
  readonly shortfall: bigint;
  /** When the last count was taken. 0 = never. */
  readonly countedMs: number;
  /** The number that the ledger has given to a product with a name. */
  readonly productNumber?: bigint;
  /** The sold units that have come back. */
  readonly returned: bigint;
  /** The number of products on which it draws. They may allow fewer units than `free`. */
  readonly drawCount: number;
  /** The most units that one user may have of all products of its stored sale. 0 = no limit. */
  readonly saleLimit: number;
  /**
   * What a new order meets instead, while a drop offers the product or its stored sale is paused.
   */
  readonly offer?: Availability;
}

/** The units of another product that each unit of a product takes. */
export interface Draw {
  /** The name or the number of the product. */
  readonly product: string;
  /** The units that each unit of the other product takes. */
  readonly quantity: number;
  /** Its units that can be held. 2^40 if the stock is unlimited. */
  readonly free: bigint;
}

/** How the returns of a product are checked. */
export interface ReturnTerms {
  /** How long after its sale the return of an order is checked against it. */
  readonly periodMs: number;
  /** Whether units can come back although their order is forgotten. */
  readonly allowUnverified: boolean;
  /** The sold units whose orders the ledger remembers. */
  readonly verifiable: bigint;
  /** The other sold units. Unverified returns can bring back at most this many. */
  readonly unverifiable: bigint;
}

/** The times of one round of a drop. */
export interface Slot {
  /** The regular start, by which orders name the slot. 0 in a drop without slots. */
  readonly slotMs: number;
  /** When selling starts. */
  readonly opensMs: number;
  /** When selling ends. 0 = never. */
  readonly closesMs: number;
}

/** The public state of a drop. */
export interface DropState {
  /** The name of the drop. */
  readonly drop: string;
  /** `unscheduled`, `scheduled`, `presale`, `open`, `paused`, `closed` or `called_off`. */
  readonly state: string;
  /** The ledger time. */
  readonly timeMs: number;
  /** What staff tell buyers about the pause. */
  readonly message?: string;
  /** The round that runs, from the start of its presale. */
  readonly current?: Slot;
  /** The next round that has a date. */
  readonly next?: Slot;
}

/** What a drop has sold of one product. */
export interface ProductResults {
  /** The name or the number of the product. */
  readonly product: string;
  /** What each round offers now, unless only the stock limits it. */
  readonly quota?: bigint;
  /** The units in holds. */
  readonly held: bigint;
  /** The paid units that have not come back. */
  readonly sold: bigint;
  /** The units that have come back. */
  readonly returned: bigint;
}

/** What one round of a drop has sold. */
export interface RoundResults {
  /** The regular start, by which orders name the slot. 0 in a drop without slots. */
  readonly slotMs: number;
  /** When selling starts. */
  readonly opensMs: number;
  /** When selling ends. 0 = never. */
  readonly closesMs: number;
  /** Whether staff have only tried the drop. */
  readonly trial: boolean;
  /** The units in holds. */
  readonly held: bigint;
  /** The paid units that have not come back. */
  readonly sold: bigint;
  /** The units that have come back. */
  readonly returned: bigint;
}

/** What a drop has sold. */
export interface DropResults {
  /** The units in holds. */
  readonly held: bigint;
  /** The paid units that have not come back. */
  readonly sold: bigint;
  /** The units that have come back. */
  readonly returned: bigint;
  /** Each product that the drop offers, or has sold. */
  readonly byProduct: readonly ProductResults[];
  /** The present round, and the remembered rounds and trials that have had orders or joins. */
  readonly byRound: readonly RoundResults[];
}

/** What has become of the last ticket of a user. */
export interface Turn {
  /** `none`, `ticket`, `shopping`, `holding`, `paid` or `over`. */
  readonly stage: string;
  /** The end of the ticket, the turn or the hold, or the time of the payment. */
  readonly timeMs?: number;
}

/** What a plan does to the stock or to the sales, with totals. */
export interface PlanEffect {
  /**
   * `written_off`, `added`, `sold_out`, `kept`, `off_sale`, `only_quota`, `beyond_quota` or
   * `entries_shut`.
   */
  readonly code: string;
  /** The sentence. */
  readonly text: string;
  /** The number of products that it concerns. */
  readonly productCount: bigint;
  /** The units that it concerns. */
  readonly units: bigint;
}

/** A text about one part of a drop. */
export interface PlanRemark {
  /** `drop`, `waiting_room`, `waiting_list`, `stock_file`, `product` or `group`. */
  readonly subject: string;
  /** The name of the product or of the group. */
  readonly name?: string;
  /** It follows the name of its subject. */
  readonly text: string;
}

/** A reason to think that the file of a drop has a mistake. */
export interface PlanDoubt {
  /** Its kind, such as `undated` or `loss`. */
  readonly code: string;
  /** What may be wrong, and what answers it. */
  readonly text: string;
}

/** An error or a hint of the check of a drop. */
export interface PlanProblem {
  /** Its name for programs. */
  readonly code: string;
  /** Whether it makes the drop not ready. */
  readonly isError: boolean;
  /** What is wrong, and what to do. */
  readonly message: string;
  /** The products that it concerns. */
  readonly products: readonly string[];
}

/** What the file of a drop changes. */
export interface DropPlan {
  /** The name of the drop. */
  readonly drop: string;
  /** Whether this request has changed anything. */
  readonly changed: boolean;
  /** Whether the check finds no error afterwards. It does not ask the doors. */
  readonly ready: boolean;
  /** The units that it writes off, if so many need `accepted_loss`. */
  readonly largeLoss?: bigint;
  /** What it does to the stock and to the sales. Show this first. */
  readonly effects: readonly PlanEffect[];
  /** Each change. */
  readonly changes: readonly PlanRemark[];
  /** What staff have made different from the file, and what stays so. */
  readonly differences: readonly PlanRemark[];
  /** What else is worth knowing. */
  readonly notes: readonly PlanRemark[];
  /** What a person should agree to first. */
  readonly warnings: readonly PlanRemark[];
  /** With any of these, it cannot be applied. */
  readonly obstacles: readonly PlanRemark[];
  /** Why it may be a mistake. It is not applied until each of these is answered. */
  readonly doubts: readonly PlanDoubt[];
  /** What the check finds afterwards. */
  readonly problems: readonly PlanProblem[];
}

/** A limit on requests. */
export interface Rate {
  /** The requests in each period. */
  readonly requests: number;
  /** The length of the period. */
  readonly periodMs: number;
  /** The requests that may arrive at once. */
  readonly burst: number;
}

/** A key that signs tickets. */
export interface SaleKey {
  /** The id of the key. */
  readonly key: number;
  /** Identifies the secret. */
  readonly fingerprint: string;
}

/** The times, the rates and the ticket keys of a drop. */
export interface Sale {
  /** The name of the drop. */
  readonly sale: string;
  /** When selling starts. 2^64 - 1 = not scheduled. */
  readonly opensMs: number;
  /** When selling ends. 0 = never. */
  readonly closesMs: number;
  /** Whether each hold needs a ticket. */
  readonly requiresTicket: boolean;
  /** The limit for each user. */
  readonly userRate: Rate;
  /** The limit for all users. */
  readonly saleRate: Rate;
  /** The number of products. */
  readonly productCount: number;
  /** The ticket keys. */
  readonly keys: readonly SaleKey[];
  /** The ledger time. */
  readonly timeMs: number;
  /** The most units that one user may have of all its products. 0 = no limit. */
  readonly perUserLimit: number;
}

/** A ban in force. */
export interface Ban {
  /** The name or the number of the user. */
  readonly user: string;
  /** When the ban ends. 0 = never. */
  readonly untilMs: number;
  /** A code that your application defines. */
  readonly reason: number;
  /** Whether the ban cancels the holds of the user. */
  readonly cancelsHolds: boolean;
  /** When these terms took effect. */
  readonly sinceMs: number;
}

/** How far a waiting room has called the users of one tier. */
export interface LineTier {
  /** The tier. 0 = users without a tier. */
  readonly tier: number;
  /** The waiting room has passed all positions below this one. */
  readonly passedBelow: number;
  /** Users with a position below this one should claim now. */
  readonly calledBelow: number;
  /** The units for this tier that are not promised yet. */
  readonly spareUnits: number;
  /** The recent tickets for each million passed places. */
  readonly turnoutPpm: number;
}

/** The public state of a waiting room. */
export interface Line {
  /** The name of the drop. */
  readonly sale: string;
  /** The id of the draw. */
  readonly lineId: bigint;
  /**
   * What the waiting room is doing: `gathering`, `awaiting_draw`, `admitting`, `paused`,
   * `all_taken`, `no_stock` or `closed`.
   */
  readonly phase: string;
  /** The ledger time. */
  readonly timeMs: number;
  /** When the order is drawn. 2^64 - 1 = not scheduled. */
  readonly startMs: number;
  /** The most users who get a ticket in a minute. */
  readonly ratePerMinute: number;
  /** The time in which called users must claim their tickets. */
  readonly waveMs: number;
  /** The time in which a user must use a ticket. */
  readonly ticketMs: number;
  /** When the early list closes. 0 = at the start. */
  readonly earlyUntilMs: number;
  /** The SHA-256 hash of the ordering key. */
  readonly commitment: string;
  /** The Merkle root of the early list, after it has closed. */
  readonly root?: string;
  /** When the early list has closed. 0 = not yet. */
  readonly listedMs: number;
  /** The service that publishes the beacon's value. */
  readonly beaconSource?: string;
  /** The number of the beacon's value at its source. */
  readonly beaconRound?: bigint;
  /** When the source publishes the beacon's value. */
  readonly beaconMs?: number;
  /** The value that the beacon's source has published. */
  readonly beaconValue?: string;
  /** The ordering key, from the start on. */
  readonly orderingKey?: string;
  /** The HMAC key for the positions of early users, from the start on. */
  readonly seed?: string;
  /** The length of the early list, with repeated joins. */
  readonly earlyJoins: number;
  /** The different users in the early list. An estimate above 1,000. */
  readonly crowd: number;
  /** The joins after the early list has closed. */
  readonly lateJoins: number;
  /** When the current wave ends. 0 = it has no applicant yet. */
  readonly waveEndsMs: number;
  /** The applicants of the current wave. */
  readonly applicants: number;
  /** The valid, unused tickets. */
  readonly tickets: number;
  /** All tickets that the waiting room has issued in this draw. */
  readonly issued: number;
  /** The tickets that have held units. */
  readonly used: number;
  /** The progress of each tier whose users have joined. */
  readonly tiers: readonly LineTier[];
  /** The time for which an absent user keeps the place. */
  readonly absenceMs?: number;
  /** Why the waiting room stands still: `paused`, `shop_down` or `held_up`. */
  readonly standstill?: string;
}

/** A consumer group. */
export interface Group {
  /** The name of the consumer group. */
  readonly group: string;
  /** All events up to this sequence are acknowledged. */
  readonly cursor: bigint;
  /** The sequence of the last event. */
  readonly last: bigint;
  /** The number of members. */
  readonly members: number;
  /** The number of dead letters. */
  readonly deadLetters: number;
  /** The failed deliveries that make a dead letter. 0 = never. */
  readonly attemptsMax: number;
  /** The delay after the first failed delivery. */
  readonly retryDelayMs: number;
  /** The longest delay after a failed delivery. */
  readonly retryDelayMsMax: number;
  /** The group removes a member that is silent for this time. */
  readonly sessionTimeoutMs: number;
  /** False if a put has found the group with other settings. */
  readonly settingsSet?: boolean;
  /** What has happened and what to do, for people. */
  readonly detail?: string;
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
  /** The id of an ordered item or of a stock change. The first stock of a product has none. */
  readonly id?: string;
  /** A number of units. */
  readonly quantity?: bigint;
  /** When the hold expires. */
  readonly deadlineMs?: number;
  /** The code with which the hold was cancelled. */
  readonly reason?: number;
  /** The id of the draw that the user has joined. With `cart`, it is not that of a waiting room. */
  readonly lineId?: bigint;
  /** The note of the order, if it is UTF-8. */
  readonly note?: string;
  /** The note of the order in base64, if it is not UTF-8. */
  readonly noteBase64?: string;
  /**
   * `shortfall` if a count has not found the units of the cancelled hold, `changed` if the next
   * version of its order follows, or `released` if the buyer has emptied the cart. In a return,
   * `payment_failed` says that the units were never paid, so that no money is due.
   */
  readonly cause?: string;
  /** When the count was taken. */
  readonly takenMs?: number;
  /** The held units that the count has not found. */
  readonly shortfall?: bigint;
  /** The number that the ledger has given to a product with a name. */
  readonly productNumber?: bigint;
  /** The id of the order, also if its units come back. */
  readonly order?: string;
  /** The version of this order, unless it is folded. */
  readonly version?: number;
  /** The number of this item in its order or return, from 1. */
  readonly item?: number;
  /** The items of the order or the return, with the drawn ones. */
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
  /**
   * `exchange` or `transfer`, if this return or sale is a part of one. No money is due for it, and
   * after a transfer nothing must be shipped.
   */
  readonly partOf?: string;
  /** The buyer keys of the order. */
  readonly keys?: readonly string[];
  /**
   * The periods in which the order counts towards limits that renew. The catch-up after a restore
   * needs them.
   */
  readonly periods?: string;
  /**
   * The name or the number of a user whom the shop has asked to forget. Erase the name, the notes
   * and the keys in the earlier orders of this user.
   */
  readonly forgottenUser?: string;
  /** The drop that has sold these units. */
  readonly drop?: string;
  /** The regular start of its time slot, or the start of its trial. */
  readonly slotMs?: number;
  /** Whether staff have only tried the drop. Do not ship such an order. */
  readonly trial?: boolean;
  /** The reference of the hold. In a sale, a return or a refund, the one that was paid. */
  readonly reference?: string;
  /** The provider's id of the payment. */
  readonly payment?: string;
  /** Why this payment has bought nothing. Give the money back. */
  readonly refund?: string;
  /** Why staff have placed the order past the rules for buyers. Sluice knows no payment for it. */
  readonly staffReason?: string;
  /** The name of a cart that waits, or has stopped waiting. */
  readonly cart?: string;
  /** What has happened to this cart, such as `entered`, `offered` or `lost`. */
  readonly step?: string;
  /** The failed deliveries of the event. */
  readonly attempts: number;
  /** Whether this is a dead letter that is delivered again. */
  readonly redriven: boolean;
}

/** The events that a member of a consumer group acknowledges together. */
export interface EventBatch {
  /** Identifies the batch. */
  readonly receipt: string;
  /** The events, in the order of their sequences. */
  readonly events: readonly Event[];
  /** The first sequence that may be lost. */
  readonly gapFrom?: bigint;
  /** The last sequence that may be lost. */
  readonly gapTo?: bigint;
  /** True if only a restore has left this gap. Its catch-up has listed the sales in it. */
  readonly gapOfRestore?: boolean;
  readonly status: Status;
}

/** The events that a worker of a pool acknowledges one by one. */
export interface TakenEvents {
  /** The events. Each needs an acknowledgement. */
  readonly events: readonly Event[];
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
  /** What has too few units for a purchase, such as `stock`, `quota` or `kept`. */
  readonly binds?: string;
}

/** A yes or a no. */
export interface Answer {
  /** The outcome. */
  readonly status: Status;
  /** Whether the call has got what it asked for. */
  readonly ok: boolean;
  /** The id of the order or the return. Empty if there is none. */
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
  /** Whether no payment, cancel or expiry can change the status. If not, cancel before a refund. */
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
  /** Whether the drop has an opening time. */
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
  /** The id of the waiting room. */
  readonly lineId?: bigint;
  /** The tier of the place. */
  readonly tier?: number;
  /** The ledger time of the join. */
  readonly joinedMs?: number;
  /** An admission ticket. */
  readonly ticket?: string;
  /** The most units that the ticket can hold. */
  readonly units?: number;
  /** The earliest moment that a count can name. */
  readonly earliestMs?: number;
  /** The latest use of the ticket, deadline of the hold, or moment of a count. */
  readonly latestMs?: number;
  /** Why the user waits: `before_draw`, `not_called`, `applicant`, or the obstacle of a wish. */
  readonly stage?: string;
  /** The rate limit that is reached: `user`, or `sale` for that of the whole drop. */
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
  /** What the waiting room is doing, such as `gathering`, `admitting` or `closed`. */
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
  /** The products of the drop that are not retired. */
  readonly products?: bigint;
  /** The number of records in the ledger. */
  readonly records?: bigint;
  /** The most records that the ledger can have. */
  readonly recordsMax?: bigint;
  /** How long the ledger remembers an outcome. */
  readonly retentionMs?: number;
  /** The note of the order, if it is UTF-8. */
  readonly note?: string;
  /** The note of the order in base64, if it is not UTF-8. */
  readonly noteBase64?: string;
  /** Why a hold was cancelled, or why the answer to a payment is `refund` or `unknown`. */
  readonly cause?: string;
  /** The held units that the last count has not found. */
  readonly shortfall?: bigint;
  /** The id of the order to which this item, this return or this cart belongs. */
  readonly order?: string;
  /** The number of this item in its order, from 1. */
  readonly item?: number;
  /** The items of the order, with the drawn ones. */
  readonly itemCount?: number;
  /** Whether other items of the order draw on these units. */
  readonly drawn?: boolean;
  /** The version of the order: 1, or that of its last change. */
  readonly version?: number;
  /** The sold units that can still come back. */
  readonly returnable?: bigint;
  /** The units that have come back. */
  readonly returned?: bigint;
  /** In the first answer to a return, the same as `unverified`, and present if it is false. */
  readonly folded?: boolean;
  /** The items for which the cart or the return was refused. */
  readonly failedItems?: readonly FailedItem[];
  /** True if the ledger had no record of the returned order, and so could not check its items. */
  readonly unverified?: boolean;
  /** The product that lacks the units or has the limit, if the ordered one draws on it. */
  readonly drawnProduct?: string;
  /** The free units before the count. */
  readonly freeBefore?: bigint;
  /** How many of the units that the count adds may be sold ones that are not shipped yet. */
  readonly mayBeSold?: bigint;
  /** The kind of the key that has caused the refusal, or `user` for a limit that renews. */
  readonly keyKind?: string;
  /** The id of the secret with which the keys of the request were made. */
  readonly secretId?: string;
  /** The id of the secret with which the earlier keys were made. */
  readonly knownSecretId?: string;
  /** The buyer keys of the order. */
  readonly keys?: readonly string[];
  /** The records, bans and dead letters from which texts were removed. */
  readonly erased?: bigint;
  /** The revision of the cart. */
  readonly revision?: bigint;
  /** The nodes remember ids from this time on. */
  readonly remembersFromMs?: number;
  /** True if space was short, so that an order with this id may have been forgotten early. */
  readonly forgottenEarly?: boolean;
  /** True if staff have paused the drop. */
  readonly paused?: boolean;
  /** A sentence for the buyer, such as what staff have said about a pause. */
  readonly message?: string;
  /** When the limit starts afresh. */
  readonly renewsMs?: number;
  /** The holds that the user has left unpaid, if `limit` is about these and not about units. */
  readonly unpaidHolds?: bigint;
  /** The drop that has sold the units. */
  readonly drop?: string;
  /** The regular start of its time slot, or the start of its trial. */
  readonly slotMs?: number;
  /** Whether staff have only tried the drop. */
  readonly trial?: boolean;
  /** What a payment for this hold must name. In a sold order, what its payment has named. */
  readonly reference?: string;
  /** The provider's id of the payment. */
  readonly payment?: string;
  /** Why staff have placed the order past the rules for buyers. */
  readonly staffReason?: string;
  /** Until when the cart can grow without a further ticket. */
  readonly turnEndsMs?: number;
  /** The drop whose waiting room can give the ticket that a purchase lacks. */
  readonly room?: string;
  /** The path of its waiting page at a door. Add `?to=` with the page to come back to. */
  readonly waitPath?: string;
  /** The tag that the cart has now. Send the same request again with it. */
  readonly tag?: bigint;
  /** The name of the user's own unpaid cart that is in the way of the limit. */
  readonly unpaidCart?: string;
  /** What has become of the payment: `sold`, `returned`, `failed`, or `under_way` if it is slow. */
  readonly paymentState?: string;
  /** After `limit_reached`, the path that lists what the user or the key has. */
  readonly lookup?: string;
  /** The number that the ledger has given to a product with a name. */
  readonly productNumber?: bigint;
  /** Whether a hold without keys would succeed. */
  readonly canBuy?: boolean;
  /** The kinds of keys, such as `card`, whose limit or ban can still refuse it. */
  readonly uncheckedKeys?: readonly string[];
  /** The status that this hold would get, such as `reserved` or `limit_reached`. */
  readonly answer?: string;
  /** One sentence for each obstacle that was found. The first is that of `answer`. */
  readonly obstacles?: readonly string[];
  /** The orders that count towards a limit which refuses. */
  readonly orders?: readonly string[];
  /** Sentences about what the answer assumes, and about the time in the waiting room. */
  readonly remarks?: readonly string[];
  /** Sentences about the last refusals of the customer that the leader still knows. */
  readonly refusals?: readonly string[];
  /** The ledger time at which the answer was true. */
  readonly timeMs?: number;
  /** The id of the key that has signed it. */
  readonly key?: number;
}
