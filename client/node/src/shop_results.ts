// What the calls of a `Shop` return. Each `message` is an English sentence for the buyer.

import type { Status } from "./types.js";

/** Units of one product. */
export interface CartItem {
  readonly product: string;
  readonly quantity: number;
  /** The drop whose deal they have. Absent if they have the usual terms. */
  readonly drop?: string | undefined;
  readonly slotMs?: number | undefined;
}

/** What an item meets that asks for the running or next deal of its product. */
export interface Deal {
  readonly drop: string;
  readonly slotMs?: number | undefined;
  /** The free units. Absent if nothing limits them. */
  readonly left?: number | undefined;
  readonly held: number;
  readonly quota?: number | undefined;
  readonly limit?: number | undefined;
  readonly opensMs?: number | undefined;
  readonly closesMs?: number | undefined;
  readonly nextSlotMs?: number | undefined;
  /** It is within its times, and not paused. It can still be sold out. */
  readonly open: boolean;
  readonly paused: boolean;
  readonly usualOrders: boolean;
  readonly needsTicket: boolean;
  readonly room?: string | undefined;
  readonly turnMs?: number | undefined;
  /** The drop lets carts wait. */
  readonly waitingList: boolean;
}

/** Buyers can hold the product now. Each number is absent if there is no such bound. */
export interface OnSale {
  readonly kind: "on_sale";
  readonly units?: number | undefined;
  /** The most units for one user. */
  readonly limit?: number | undefined;
  readonly closesMs?: number | undefined;
  readonly needsTicket: boolean;
  /** The drop, if it has a waiting room. */
  readonly room?: string | undefined;
  /** The length of a turn in this room. Without turns, a ticket allows one hold. */
  readonly turnMs?: number | undefined;
  readonly deal?: Deal | undefined;
}

export interface NotOnSale {
  readonly kind: "not_on_sale";
  readonly reason: "not_open" | "paused" | "closed" | "sold_out" | "all_held" | "unknown_product";
  readonly message: string;
  readonly opensMs?: number | undefined;
  /** The drop, if it has a waiting room. */
  readonly room?: string | undefined;
  readonly deal?: Deal | undefined;
}

/** The items wait for a payment until the deadline. */
export interface Held {
  readonly kind: "held";
  /** Store it with the payment at your provider, and use it as the idempotency key there. */
  readonly reference: string;
  readonly order: string;
  readonly deadlineMs: number;
  /** Until then, the cart can grow without a further ticket. Absent if it has no turn. */
  readonly turnEndsMs?: number | undefined;
  readonly items: readonly CartItem[];
}

/** The cart is in the list, and holds nothing. Take no payment before the event `cart_offered`. */
export interface Waiting {
  readonly kind: "waiting";
  /** The earlier carts for the same product. Absent before the draw. */
  readonly ahead?: number | undefined;
  readonly message: string;
}

/** The cart is paid already. Another purchase needs another name. */
export interface Paid {
  readonly kind: "paid";
  readonly message: string;
}

/** Nothing has changed. */
export interface Refused {
  readonly kind: "refused";
  readonly reason: Status | "paused";
  readonly message: string;
  readonly items: readonly RefusedItem[];
  readonly opensMs?: number | undefined;
  readonly retryAfterMs?: number | undefined;
  /** The drop whose waiting room can give her the ticket that she lacks. Absent if waiting cannot help. */
  readonly room?: string | undefined;
  /** The door's page of this room. Add `?to=` with the encoded address to which she returns. */
  readonly waitPath?: string | undefined;
  /** The buyer's own unpaid cart that is in the way. Let her pay it, or release it. */
  readonly unpaidCart?: string | undefined;
}

export interface RefusedItem {
  readonly product: string;
  readonly reason: Status | "paused";
  /** The units that this user could have. */
  readonly free?: number | undefined;
  /** The limit that the item would exceed. */
  readonly limit?: number | undefined;
  /** What has too few units, such as `stock` or `quota`. */
  readonly binds?: string | undefined;
}

export interface Released {
  readonly kind: "released";
  /** Until then, the cart can be filled again without a further ticket. Absent if it has no turn. */
  readonly turnEndsMs?: number | undefined;
}

export interface Kept {
  readonly kind: "kept";
  readonly deadlineMs: number;
}

/** No units wait for this payment. If it arrives, settle it all the same. */
export interface NotHeld {
  readonly kind: "not_held";
  readonly message: string;
}

/** The payment has bought the order. Capture it. */
export interface Sold {
  readonly kind: "sold";
  readonly order: string;
  readonly repeated: boolean;
  readonly returnedUnits: number;
  readonly message: string;
}

/** The payment has bought the order, but all its units have come back since, or it has failed. */
export interface Returned {
  readonly kind: "returned";
  readonly order: string;
  readonly message: string;
  /** The payment has failed, so there is no money to give back. */
  readonly paymentFailed?: boolean;
}

/** Later servers may add reasons. */
export type RefundReason = "paid_twice" | "sold_out" | "limit_reached" | "banned" | "cancelled" | "too_late";

/** The payment has bought nothing, and never will. Void it, or refund it. */
export interface Refund {
  readonly kind: "refund";
  readonly reason: RefundReason;
  readonly message: string;
}

/** Neither ship nor refund. Staff must decide. */
export interface Unknown {
  readonly kind: "unknown";
  readonly reason: "lost" | "evicted" | "sold_without_id";
  readonly message: string;
}

export interface HeldCart {
  readonly kind: "held_cart";
  /** Absent if a `Client` has made the hold. */
  readonly reference?: string | undefined;
  readonly order: string;
  readonly user: string;
  readonly items: readonly CartItem[];
  readonly note?: string | undefined;
  readonly deadlineMs: number;
}

export interface PaidCart {
  readonly kind: "paid_cart";
  readonly reference?: string | undefined;
  /** It can be absent if an earlier release has sold the cart. */
  readonly payment?: string | undefined;
  readonly order: string;
  readonly user: string;
  readonly items: readonly CartItem[];
  readonly note?: string | undefined;
  /** The units of `items` that have come back. */
  readonly returned: readonly CartItem[];
}

export interface WaitingCart {
  readonly kind: "waiting_cart";
  readonly user: string;
  readonly items: readonly CartItem[];
  readonly note?: string | undefined;
  /** The earlier carts for the same product. Absent before the draw. */
  readonly ahead?: number | undefined;
}

export interface EmptyCart {
  readonly kind: "empty_cart";
}

export interface TakenBack {
  readonly kind: "taken_back";
  readonly repeated: boolean;
}

/** An order that a `Client` has made has no reference and no payment. */
export interface ItemEvent extends CartItem {
  /** An event that comes twice has the same one. */
  readonly sequence: bigint;
  readonly order: string;
  readonly user: string;
  readonly note?: string | undefined;
  readonly reference?: string | undefined;
  readonly payment?: string | undefined;
  /** No money is due for an exchange. */
  readonly isExchange: boolean;
}

export interface ItemSold extends ItemEvent {
  readonly kind: "item_sold";
}

export interface ItemReturned extends ItemEvent {
  readonly kind: "item_returned";
  /** Their payment has failed. Stop the parcel, and give no money or credit. */
  readonly paymentFailed?: boolean;
}

export interface RefundDue {
  readonly kind: "refund_due";
  readonly sequence: bigint;
  readonly reference: string;
  readonly payment: string;
  readonly reason: RefundReason;
}

/** A cart has left a raffle or a waiting list. */
export interface ListEvent extends CartItem {
  readonly sequence: bigint;
  readonly cart: string;
  readonly user: string;
  readonly note?: string | undefined;
}

/** Sluice holds the units until the deadline. Take a payment for the reference. */
export interface CartOffered extends ListEvent {
  readonly kind: "cart_offered";
  readonly reference: string;
  readonly deadlineMs: number;
}

/** The cart has got no offer. */
export interface CartLost extends ListEvent {
  readonly kind: "cart_lost";
  readonly reason: "withdrawn" | "lost" | "called_off" | "banned" | "limit_reached" | "forgotten";
}

/** Staff have erased a customer. Erase what you have stored under this user too. */
export interface CustomerForgotten {
  readonly kind: "customer_forgotten";
  readonly sequence: bigint;
  readonly user: string;
}

export type ShopEvent = ItemSold | ItemReturned | RefundDue | CartOffered | CartLost | CustomerForgotten;
