// Sees to it that each payment for a drop gets its order, or is reported for a refund.

import { Injectable } from "@nestjs/common";
import {
  ChannelService,
  ConfigService,
  type ID,
  Logger,
  Order,
  OrderService,
  Payment,
  type PaymentState,
  type PaymentTransitionData,
  type RequestContext,
  RequestContextService,
  TransactionalConnection,
} from "@vendure/core";
import { Shop } from "sluice-client";
import { IsNull, LessThan, Not } from "typeorm";
import { lastHold, SluiceCarts } from "./carts.js";
import { SluiceCart } from "./entities.js";
import { NO_UNITS, PENDING, type Refusal } from "./messages.js";
import { sum } from "./stock.js";

const UNPAID: PaymentState[] = ["Created", "Declined", "Error", "Cancelled"];

@Injectable()
export class SluicePayments {
  constructor(
    private readonly config: ConfigService,
    private readonly connection: TransactionalConnection,
    private readonly channels: ChannelService,
    private readonly contexts: RequestContextService,
    private readonly orders: OrderService,
    private readonly shop: Shop,
    private readonly carts: SluiceCarts,
  ) {}

  /** Lets the new payments of an order take turns, and refuses the copy of one. */
  admit(state: PaymentState, { ctx, order, payment }: PaymentTransitionData): Promise<Refusal> {
    return this.carts.locked(ctx, order, async ({ row }) => {
      if (order.orderPlacedAt || UNPAID.includes(state)) return undefined;
      // This stores a missing row, through which `report` finds the order.
      row.channelId = ctx.channelId;
      const { method, transactionId, amount } = payment;
      const copy = { order: { id: order.id }, method, transactionId, amount, state };
      const isCopy = transactionId && (await this.connection.getRepository(ctx, Payment).existsBy(copy));
      return isCopy ? "The order already has this payment." : undefined;
    });
  }

  /** Places the paid orders that wait for their units. */
  async finish(ctx: RequestContext, withoutUnits: "keep" | "cancel"): Promise<void> {
    const rows = this.connection.getRepository(ctx, SluiceCart);
    for (const row of await rows.find({ where: { pending: Not(IsNull()) }, order: { updatedAt: "ASC" } })) {
      await this.finishOrder(ctx, row, withoutUnits).catch((error: unknown) => Logger.error(String(error), "Sluice"));
    }
  }

  /** Vendure can refund an order that was never placed only after it is cancelled. */
  async cancel(ctx: RequestContext, order: Order, note: string): Promise<void> {
    await this.orders.addNoteToOrder(ctx, { id: order.id, note, isPublic: false });
    if (order.active) await this.orders.cancelOrder(ctx, { orderId: order.id });
  }

  /** Whether an order has ended without money, as after a failed capture. */
  async isCancelledUnpaid(ctx: RequestContext, id: ID): Promise<boolean> {
    const order = await this.connection.getRepository(ctx, Order).findOne({ where: { id, state: "Cancelled" }, relations: { payments: true } });
    return order?.payments.every((it) => it.state === "Authorized" || UNPAID.includes(it.state)) ?? false;
  }

  /**
   * A payment that has not arrived by the end of its hold may be a debit. The notice lets that buy for 30 days.
   * The buyer may also have left, so no units wait for her.
   */
  async announceSlow(ctx: RequestContext): Promise<void> {
    const rows = this.connection.getRepository(ctx, SluiceCart);
    for (const { orderId } of await rows.findBy({ payingUntil: LessThan(new Date()) })) {
      await this.carts.locked(ctx, new Order({ id: orderId }), async (cart) => {
        const { cart: name, reference } = lastHold(cart.row);
        if (reference && cart.order.active) {
          if ((await this.shop.show(name)).kind === "held_cart") return;
          if ((await this.shop.paying(reference, { slow: true })).kind === "kept") await this.carts.release(cart);
        }
        cart.row.payingUntil = null;
      });
    }
  }

  /** Names each payment without units, on every run until it is refunded or cancelled. */
  async report(outer: RequestContext): Promise<string[]> {
    const orders = await this.connection
      .getRepository(outer, Order)
      .createQueryBuilder("order")
      // With UUIDs, these two columns have different types.
      .innerJoin(SluiceCart, "cart", `CAST(cart.orderId AS ${this.idType()}) = order.id`)
      .innerJoin("order.payments", "payment", "payment.state NOT IN (:...UNPAID)", { UNPAID })
      .getMany();
    const findings: string[] = [];
    for (const known of orders) {
      await this.carts.locked(outer, known, async ({ ctx, order, row }) => {
        const found = this.findingsOf(order, row, await this.orders.getOrderPayments(ctx, order.id));
        const isComplete = found.length === 0 && !order.active;
        if (isComplete) await this.connection.getRepository(ctx, SluiceCart).delete({ orderId: order.id });
        findings.push(...found.map((finding) => `the order ${order.code} ${finding}`));
      });
    }
    return findings;
  }

  private idType(): string {
    return this.connection.rawConnection.getMetadata(Order).primaryColumns[0]?.type === "uuid" ? "uuid" : "integer";
  }

  private findingsOf(order: Order, row: SluiceCart, payments: Payment[]): string[] {
    const failed = row.pending?.failed;
    if (failed?.kind === "unknown") {
      const command = `sluice payment settle ${failed.reference} ${failed.payment} --anew`;
      return [`has a payment that Sluice may have answered before: unless it was refunded, run \`${command}\``];
    }
    if (failed?.kind === "no_reference") {
      const choice = `run \`sluice confirm '${failed.hold}'\`, or \`sluice cancel '${failed.hold}'\` for a refund`;
      return [`is paid, but its hold has no reference: ${choice}`];
    }
    if (row.pending) return ["is paid, and waits for Sluice"];
    if (order.active) return ["has a payment, but no sale: place it, or refund it"];
    const digits = this.config.entityOptions.moneyStrategy.precision ?? 2;
    let due = order.state === "Cancelled" ? 0 : order.totalWithTax;
    const findings = [];
    for (const payment of payments.sort((a, b) => +a.createdAt - +b.createdAt)) {
      const surplus = paidAmount(payment) - due;
      due = Math.max(-surplus, 0);
      const amount = `${(surplus / 10 ** digits).toFixed(digits)} ${order.currencyCode}`;
      const advice = payment.state === "Authorized" ? ", which is not captured yet" : "";
      if (surplus > 0) findings.push(`needs a refund of ${amount} for its payment ${payment.transactionId || payment.id}${advice}`);
    }
    return findings;
  }

  private async finishOrder(job: RequestContext, waiting: SluiceCart, withoutUnits: "keep" | "cancel"): Promise<void> {
    const { orderId, channelId, pending } = waiting;
    // A refund is final, so a late payment waits until Sluice has all units.
    if (withoutUnits === "keep" && (await this.shop.show(lastHold(waiting).cart)).kind === "empty_cart") return;
    const known = await this.connection.getRepository(job, Order).findOneByOrFail({ id: orderId });
    // The channel decides about the stock locations, and the language about the mails.
    const channelOrToken = await this.channels.findOne(job, channelId ?? job.channelId);
    const outer = await this.contexts.create({ apiType: "admin", channelOrToken, languageCode: pending?.languageCode });
    await this.carts.locked(outer, known, async ({ ctx, order, row }) => {
      if (!row.pending) return;
      const result = await this.orders.transitionToState(ctx, order.id, row.pending.state);
      if (result instanceof Order || result.transitionError === PENDING) return;
      // Staff have cancelled the payment, or a process of the shop objects.
      if (result.transitionError !== NO_UNITS) row.pending = null;
      else if (withoutUnits === "cancel") await this.cancel(ctx, order, NO_UNITS);
    });
  }
}

export function paidAmount({ state, amount, refunds }: Payment): number {
  return UNPAID.includes(state) ? 0 : amount - sum(refunds.filter((it) => it.state === "Settled").map((it) => it.total));
}
