// Makes the results of a `Shop` directly from the documents of the server.

import { RejectedError } from "./errors.js";
import { convert, type RefusalPattern, type Reply, withToJson } from "./reply.js";
import type { Fields } from "./request.js";
import type { Outgoing, ShopCall } from "./shop_call.js";
import type * as Result from "./shop_results.js";
import type { Answer, Event, Status } from "./types.js";

/** The server writes this for units without a limit. */
const UNLIMITED = 2 ** 40;

/** A refusal has this in the place of the only product of its hold. */
const ANY_PRODUCT = "\0";

const PAYMENT_FAILED = "payment_failed";

const LOSSES = ["withdrawn", "lost", "called_off", "banned", "limit_reached", "forgotten"] as const;

const NOT_ON_SALE: Record<Result.NotOnSale["reason"], string> = {
  not_open: "The sale has not started yet.",
  paused: "The sale is paused. Please try again later.",
  closed: "The sale has ended.",
  sold_out: "Sorry, this item is sold out.",
  all_held: "Sorry, this item is reserved for other buyers. Please try again later.",
  unknown_product: "This item is not for sale.",
};

export function readOffer(reply: Reply): Result.OnSale | Result.NotOnSale {
  const { answer, document } = reply;
  if (answer.status === "unknown_product") return notOnSale("unknown_product");
  if (!answer.ok) throw unexpected(reply);
  const { state = "open" } = document;
  if (state === "paused" || state === "closed") return notOnSale(state, document);
  if (state !== "open") return notOnSale("not_open", document, timeOf(document.opens_ms));
  const units = Number(document.for_public ?? document.available);
  if (units === 0) return notOnSale(Number(document.held) > 0 || Number(document.available) > 0 ? "all_held" : "sold_out", document);
  const limit = Math.min(Number(document.per_user_limit) || Infinity, Number(document.sale_limit) || Infinity);
  return {
    kind: "on_sale",
    units: units < UNLIMITED ? units : undefined,
    limit: limit < Infinity ? limit : undefined,
    closesMs: timeOf(document.closes_ms),
    needsTicket: document.needs_ticket === true,
    room: document.room as string | undefined,
    turnMs: timeOf(document.turn_ms),
    deal: dealOf(document),
  };
}

export function readHold(reply: Reply, call: Outgoing): Result.Held | Result.Waiting | Result.Paid | Result.Refused {
  if (reply.success) return reply.success as Result.Held;
  const product = (call as ShopCall).items[0]!;
  if (reply.refusal) return refusalFor(reply.refusal, product);
  if (reply.answer.status === "waiting") return { kind: "waiting", ahead: numberOf(reply.document.ahead), message: reply.document.message as string };
  const { reference, order, deadline_ms: deadline, turn_ends_ms: turnEnds } = reply.document;
  if (reply.answer.status !== "reserved" || typeof reference !== "string") return paidOrRefused(reply, product);
  const items = itemsOf(reply.document, "quantity");
  return { kind: "held", reference, order: order as string, deadlineMs: Number(deadline), turnEndsMs: timeOf(turnEnds), items };
}

export function readRelease(reply: Reply): Result.Released | Result.Paid | Result.Refused {
  return reply.answer.ok ? { kind: "released", turnEndsMs: timeOf(reply.document.turn_ends_ms) } : paidOrRefused(reply);
}

export function readNotice(reply: Reply): Result.Kept | Result.Paid | Result.NotHeld {
  const { status } = reply.answer;
  if (status === "reserved") return { kind: "kept", deadlineMs: Number(reply.document.deadline_ms) };
  if (status === "paid" || status === "not_held") return { kind: status, message: reply.document.message as string };
  throw unexpected(reply);
}

export function readSettlement(reply: Reply): Result.Sold | Result.Returned | Result.Refund | Result.Unknown {
  if (reply.success) return reply.success as Result.Sold;
  const { answer, document } = reply;
  const message = document.message as string;
  if (answer.status === "refund") return { kind: "refund", reason: document.cause as Result.RefundReason, message };
  if (answer.status === "unknown") return { kind: "unknown", reason: document.cause as Result.Unknown["reason"], message };
  const order = document.order as string;
  if (document.code === "failed" || document.code === "returned") return { kind: "returned", order, message, paymentFailed: document.code === "failed" };
  if (answer.status !== "sold") throw unexpected(reply);
  const returnedUnits = Number(document.returned ?? 0);
  return { kind: "sold", order, repeated: document.repeated === true, returnedUnits, message };
}

export function readCart(reply: Reply): Result.HeldCart | Result.PaidCart | Result.WaitingCart | Result.EmptyCart {
  const { status } = reply.answer;
  if (status === "not_held") return { kind: "empty_cart" };
  if (status !== "reserved" && status !== "paid" && status !== "waiting") throw unexpected(reply);
  const { reference, payment, order, user, note } = reply.document as unknown as Result.PaidCart;
  const items = itemsOf(reply.document, "quantity");
  if (status === "waiting") return { kind: "waiting_cart", user, items, note, ahead: numberOf(reply.document.ahead) };
  const cart = { reference, order, user, items, note };
  if (status === "reserved") return { kind: "held_cart", ...cart, deadlineMs: Number(reply.document.deadline_ms) };
  return { kind: "paid_cart", ...cart, payment, returned: itemsOf(reply.document, "returned").filter((it) => it.quantity > 0) };
}

export function readReturn(reply: Reply): Result.TakenBack | Result.Refused {
  return reply.answer.ok ? { kind: "taken_back", repeated: reply.document.repeated === true } : refused(reply);
}

/** Returns nothing for an event that leads to no parcel and no refund, and ends no wait. */
export function readEvent(event: Event): Result.ShopEvent | undefined {
  const { sequence, product, note, reference, payment } = event;
  if (event.refund !== undefined) {
    const reason = event.refund as Result.RefundReason;
    return withToJson<Result.ShopEvent>({ kind: "refund_due", sequence, reference: reference!, payment: payment!, reason });
  }
  if (event.forgottenUser !== undefined) {
    return withToJson<Result.ShopEvent>({ kind: "customer_forgotten", sequence, user: event.forgottenUser });
  }
  if (event.cart !== undefined) return listEvent(event, event.cart);
  if (event.kind !== "confirmed" && event.kind !== "returned") return undefined;
  if (event.drawn || event.trial || event.partOf === "transfer") return undefined;
  const item: Result.ItemEvent = {
    sequence,
    order: event.order ?? event.id!,
    user: event.user!,
    product,
    quantity: Number(event.quantity),
    drop: event.drop,
    slotMs: event.slotMs,
    note,
    reference,
    payment,
    isExchange: event.partOf === "exchange",
  };
  if (event.kind === "confirmed") return withToJson<Result.ItemSold>({ kind: "item_sold", ...item });
  // A node of release 0cc466a9 marks it only by the id, which no other return can have.
  const paymentFailed = event.cause === PAYMENT_FAILED || (event.id ?? "").startsWith("payment-failed:");
  return withToJson<Result.ItemReturned>({ kind: "item_returned", ...item, paymentFailed });
}

function listEvent(event: Event, cart: string): Result.CartOffered | Result.CartLost | undefined {
  const { sequence, product, note, drop, slotMs, step } = event;
  const entry = { sequence, cart, user: event.user!, product, quantity: Number(event.quantity), note, drop, slotMs };
  if (step === "offered") {
    return withToJson<Result.CartOffered>({ kind: "cart_offered", ...entry, reference: event.reference!, deadlineMs: event.deadlineMs! });
  }
  const reason = LOSSES.find((it) => it === step);
  return reason && withToJson<Result.CartLost>({ kind: "cart_lost", ...entry, reason });
}

function paidOrRefused(reply: Reply, product = ""): Result.Paid | Result.Refused {
  return reply.answer.status === "paid" ? { kind: "paid", message: reply.document.message as string } : refused(reply, product);
}

function refused(reply: Reply, product = ""): Result.Refused {
  const found = readRefusal(reply);
  reply.refusal = { refused: found, messageParts: found.message.split(ANY_PRODUCT) };
  return refusalFor(reply.refusal, product);
}

/** Many calls of a frame can have one reply. Each gets a result of its own, which it may change. */
function refusalFor({ refused, messageParts }: RefusalPattern, product: string): Result.Refused {
  const { kind, reason, items, opensMs, retryAfterMs, room, waitPath, unpaidCart } = refused;
  let message = messageParts[0]!;
  for (let index = 1; index < messageParts.length; index++) message += product + messageParts[index]!;
  const copies = items.length === 1 ? [itemFor(items[0]!, product)] : items.map((item) => itemFor(item, product));
  return { kind, reason, message, items: copies, opensMs, retryAfterMs, room, waitPath, unpaidCart };
}

function itemFor({ product, reason, free, limit, binds }: Result.RefusedItem, own: string): Result.RefusedItem {
  return { product: product === ANY_PRODUCT ? own : product, reason, free, limit, binds };
}

function readRefusal(reply: Reply): Result.Refused {
  const { answer, document } = reply;
  if (answer.ok || answer.status === "key_missing" || answer.status === "secret_changed") throw unexpected(reply);
  const reason = document.paused ? "paused" : answer.status;
  const items = ((document.failed_items ?? []) as Fields[]).map(({ product, status, free, limit, binds }): Result.RefusedItem => ({
    product: product as string,
    reason: status === answer.status ? reason : (status as Status),
    free: numberOf(free),
    limit: numberOf(limit),
    binds: binds as string | undefined,
  }));
  return {
    kind: "refused",
    reason,
    message: (document.message as string | undefined) ?? "Sorry, this is not possible.",
    items,
    opensMs: timeOf(document.opens_ms),
    retryAfterMs: document.retry_after_ms as number | undefined,
    room: document.room as string | undefined,
    waitPath: document.wait_path as string | undefined,
    unpaidCart: document.unpaid_cart as string | undefined,
  };
}

function notOnSale(reason: Result.NotOnSale["reason"], offer: Fields = {}, opensMs?: number): Result.NotOnSale {
  const room = offer.room as string | undefined;
  return { kind: "not_on_sale", reason, message: NOT_ON_SALE[reason], opensMs, room, deal: dealOf(offer) };
}

function dealOf(offer: Fields): Result.Deal | undefined {
  const deal = offer.deal as Fields | undefined;
  if (!deal) return undefined;
  const left = Number(deal.left);
  return {
    drop: deal.drop as string,
    slotMs: timeOf(deal.slot_ms),
    left: left < UNLIMITED ? left : undefined,
    held: Number(deal.held),
    quota: numberOf(deal.quota),
    limit: numberOf(deal.limit),
    opensMs: timeOf(deal.opens_ms),
    closesMs: timeOf(deal.closes_ms),
    nextSlotMs: timeOf(deal.next_slot_ms),
    open: deal.open === true,
    paused: deal.paused === true,
    usualOrders: deal.usual_orders === true,
    needsTicket: deal.needs_ticket === true,
    room: deal.room as string | undefined,
    turnMs: timeOf(deal.turn_ms),
    waitingList: deal.waiting_list === true,
  };
}

function itemsOf(cart: Fields, units: "quantity" | "returned"): Result.CartItem[] {
  return (cart.items as Fields[]).map((it) => ({
    product: it.product as string,
    quantity: Number(it[units]),
    drop: it.drop as string | undefined,
    slotMs: timeOf(it.slot_ms),
  }));
}

function numberOf(field: unknown): number | undefined {
  return field === undefined ? undefined : Number(field);
}

/** The server writes 0 or 2^64 - 1 if there is no such time. */
function timeOf(field: unknown): number | undefined {
  if (field === undefined) return undefined;
  const ms = Number(field);
  return ms > 0 && Number.isSafeInteger(ms) ? ms : undefined;
}

function unexpected({ answer, document }: Reply): RejectedError {
  const whole: Answer = Object.assign(convert("Answer", document), answer);
  if (whole.status === "key_missing") Object.assign(whole, { detail: `the drop needs a key of the kind ${whole.keyKind}` });
  return new RejectedError(whole);
}
