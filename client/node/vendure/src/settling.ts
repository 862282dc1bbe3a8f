// Finds the reference that an order has paid for, and lets Sluice decide its payment. Vendure ties a
// payment to an order and not to a hold, and the buyer can change this order while she pays.

import { Injectable } from "@nestjs/common";
import type { Payment } from "@vendure/core";
import { type CartItem, Client, type Refused, RejectedError, Shop } from "sluice-client";
import { type Cart, lastHold, lastItems, serves, SluiceCarts, userOf } from "./carts.js";
import type { FailedPayment } from "./entities.js";
import { PENDING } from "./messages.js";
import { paidAmount } from "./payments.js";

/** Begins the id of the payment, if a shop allocates before it has one. */
export const NO_PAYMENT = "unpaid-";

/** These refusals stop a new hold, but not the sale of one that a cart has had. */
const ONLY_FOR_NEW_HOLDS: Refused["reason"][] = ["bad_ticket", "not_open", "paused", "closed"];

type Decision = { kind: "sold"; order: string; items: readonly CartItem[] } | Refused | FailedPayment;

@Injectable()
export class SluiceSettling {
  constructor(
    private readonly client: Client,
    private readonly shop: Shop,
    private readonly carts: SluiceCarts,
  ) {}

  async decide(cart: Cart, payments: Payment[]): Promise<Decision> {
    const { order, items, row } = cart;
    const [payment] = payments.filter((it) => paidAmount(it) > 0).sort((a, b) => +a.createdAt - +b.createdAt);
    const last = lastHold(row);
    const lastHeld = lastItems(row);
    const user = userOf(order);
    const shown = await this.shop.show(last.cart);
    if (shown.kind === "held_cart" && shown.reference && shown.user === user && serves(shown.items, items)) {
      return this.settle(shown.reference, shown.items, payment);
    }

    // Unlike a new hold, a late payment needs no ticket and no open sale.
    const isForLast = shown.kind !== "paid_cart" && serves(lastHeld, items);
    const late = isForLast ? last.reference : undefined;
    if (late && payment && (await unlessRejected(this.client.showOrder(last.order)))?.user === user) {
      return this.settle(late, lastHeld, payment);
    }

    const held = await this.carts.hold(cart, items);
    if (held.kind === "held") return this.settle(held.reference, held.items, payment);
    if (held.kind === "paid_cart") return { kind: "sold", order: held.order, items: held.items };
    if (isForLast && !late && payment && ONLY_FOR_NEW_HOLDS.includes(held.reason) && (await this.staffCanSell(last.order, user))) {
      return { kind: "no_reference", hold: last.order, message: PENDING };
    }
    // The reference of a guest must not lead a customer past her limit.
    const isBarred = held.reason === "limit_reached" || held.reason === "banned";
    return late && !isBarred ? this.settle(late, lastHeld, payment) : held;
  }

  private async staffCanSell(hold: string, user: string): Promise<boolean> {
    const order = await unlessRejected(this.client.showOrder(hold));
    return order?.user === user && (order.status === "reserved" || order.status === "expired") && !order.final;
  }

  private async settle(reference: string, items: readonly CartItem[], paid?: Payment): Promise<Decision> {
    const payment = paid ? idOf(paid) : NO_PAYMENT + reference;
    const sale = await this.shop.settle(reference, payment);
    if (sale.kind === "sold") return { ...sale, items };
    return { kind: sale.kind === "unknown" ? "unknown" : "refund", reference, payment, message: sale.message };
  }
}

export function idOf(payment: Payment): string {
  return payment.transactionId || `payment-${payment.id}`;
}

/** Sluice rejects a request about a hold that it may have forgotten. */
async function unlessRejected<T>(call: Promise<T>): Promise<T | undefined> {
  try {
    return await call;
  } catch (error) {
    if (error instanceof RejectedError) return undefined;
    throw error;
  }
}
