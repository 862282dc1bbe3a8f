// Holds the units of an order, and sells them when it is paid.

import { Inject, Injectable } from "@nestjs/common";
import {
  ConfigService,
  type Order,
  OrderService,
  type OrderState,
  type Payment,
  type RequestContext,
  TransactionalConnection,
} from "@vendure/core";
import { Client, type Deal, type Held, type OnSale, Shop } from "sluice-client";
import { SluiceAvailability } from "./availability.js";
import { type Cart, type DropItem, heldUnits, lastItems, serves, SluiceCarts, uncheckedDeal } from "./carts.js";
import { roundOf } from "./deals.js";
import { type FailedPayment, SluiceCart, SluiceSale } from "./entities.js";
import { asUnavailable, CHANGED, CHECKING, messageOf, NO_UNITS, NOT_AVAILABLE, PENDING, type Refusal, UNAVAILABLE } from "./messages.js";
import { paidAmount } from "./payments.js";
import { idOf, NO_PAYMENT, SluiceSettling } from "./settling.js";
import { SluiceStock, sum } from "./stock.js";

export const PAYMENT_MS = Symbol("the time for a payment");

@Injectable()
export class SluiceCheckout {
  private readonly lockingWebhooks = new WeakSet<object>();
  private readonly unansweredWebhooks = new WeakSet<object>();

  constructor(
    private readonly config: ConfigService,
    private readonly connection: TransactionalConnection,
    private readonly orders: OrderService,
    private readonly client: Client,
    private readonly shop: Shop,
    private readonly settling: SluiceSettling,
    private readonly availability: SluiceAvailability,
    private readonly carts: SluiceCarts,
    private readonly stock: SluiceStock,
    @Inject(PAYMENT_MS) private readonly paymentMs: number | null,
  ) {}

  /** Makes the hold equal to the drops in the order. */
  async hold(cart: Cart, purpose: "checkout" | "payment"): Promise<Refusal> {
    const { ctx, items, row } = cart;
    if (row.pending) return row.pending.failed?.message ?? PENDING;
    if (await this.isSold(cart)) return undefined;
    const refusal = uncheckedDeal(cart);
    if (refusal || items.length === 0) return refusal;
    row.channelId = ctx.channelId;
    const shortage = await this.availability.shortage(cart);
    if (shortage) return shortage;
    try {
      const held = await this.carts.hold(cart, items);
      if (held.kind === "refused") {
        if (purpose === "payment" && held.waitPath) leadToRoom(ctx, held.waitPath);
        return messageOf(ctx, held, items);
      }
      // A worker has died before it could store this payment.
      if (held.kind === "paid_cart") return held.payment && !held.payment.startsWith(NO_PAYMENT) ? CHECKING : undefined;
      if (purpose === "checkout") return undefined;
      const deadlineMs = await this.keep(held);
      if (deadlineMs === undefined) return UNAVAILABLE;
      row.heldUntil = new Date(deadlineMs);
      row.payingUntil = row.heldUntil;
      return undefined;
    } catch (error) {
      return asUnavailable(error);
    }
  }

  /** A ticket lasts only minutes, and the first hold makes a turn of it. Without turns, it must wait for the whole cart. */
  async holdInTurn(cart: Cart): Promise<void> {
    const { order, items, row } = cart;
    if (order.state !== "AddingItems" || (heldUnits(row).size > 0 && serves(lastItems(row), items))) return;
    try {
      const offers = await Promise.all(items.map((it) => this.openTerms(it)));
      const inRooms = offers.filter((it) => it !== undefined).filter((it) => it.needsTicket);
      const hasTurn = inRooms.length > 0 || row.turnEndsAt;
      if (hasTurn && inRooms.every((it) => it.turnMs)) await this.hold(cart, "checkout");
    } catch (error) {
      asUnavailable(error);
    }
  }

  /** Before a payment, Vendure saves the order as it has read it. That must not undo a payment of another request. */
  async lockUnchanged(ctx: RequestContext, order: Order): Promise<Refusal> {
    const webhook = stripeWebhookOf(ctx);
    // After a refusal, Stripe's plug-in tries again on a second connection, which would wait for ever for the first.
    if (webhook && this.lockingWebhooks.has(webhook)) return NOT_AVAILABLE;
    return this.carts.locked(ctx, order, async (cart) => {
      if (webhook) this.lockingWebhooks.add(webhook);
      return cart.order.state === order.state ? undefined : CHANGED;
    });
  }

  /** Call it after all other processes have allowed a transition. */
  async transition(ctx: RequestContext, order: Order, to: OrderState): Promise<Refusal> {
    if (order.orderPlacedAt) return undefined;
    let isComplete = false;
    const refusal = await this.carts.locked(ctx, order, async (cart) => {
      if (cart.order.state !== order.state) throw new Error(CHANGED);
      if (to === "AddingItems" || to === "Cancelled") return this.leave(cart, to);
      const isPaid = to === "PaymentAuthorized" || to === "PaymentSettled";
      if (!isPaid && !(await this.takesUnits(ctx, order, to))) {
        return to === "ArrangingPayment" && !isWebhook(ctx) ? this.hold(cart, "payment") : undefined;
      }
      const reason = await this.sell(cart, order.payments).catch(asUnavailable);
      const webhook = stripeWebhookOf(ctx);
      if (webhook && reason === UNAVAILABLE) this.unansweredWebhooks.add(webhook);
      if (reason && (to === "ArrangingPayment" || order.payments.length === 0)) {
        throw new Error(typeof reason === "string" ? reason : NOT_AVAILABLE);
      }
      if (reason) return this.postpone(cart, to, reason);
      await this.stock.lock(ctx, order.lines.map((line) => line.productVariantId));
      cart.row.pending = null;
      isComplete = isPaid && sum(order.payments.map(paidAmount)) <= order.totalWithTax;
      return undefined;
    });
    if (isComplete) await this.connection.getRepository(ctx, SluiceCart).delete({ orderId: order.id });
    return refusal;
  }

  /** Stripe's plug-in voids an authorisation whose order has to wait. After an error, Stripe sends it again instead. */
  checkAuthorisation(ctx: RequestContext): void {
    if (ctx.req && this.unansweredWebhooks.has(ctx.req)) throw new Error("Sluice has not answered. Stripe will send the payment again.");
  }

  private async openTerms(item: DropItem): Promise<OnSale | Deal | undefined> {
    const offer = await this.shop.offer(item.product);
    if (item.deal) return offer.deal?.open ? offer.deal : undefined;
    return offer.kind === "on_sale" ? offer : undefined;
  }

  /** Keeps the units for a payment, and returns their deadline. Without `paymentMs`, the drop decides. */
  private async keep({ reference, order, deadlineMs }: Held): Promise<number | undefined> {
    if (this.paymentMs === null) {
      const kept = await this.shop.paying(reference);
      return kept.kind === "kept" ? kept.deadlineMs : undefined;
    }
    let extended = await this.client.extend(order, Date.now() + this.paymentMs);
    if (extended.status === "too_long" && extended.latestMs) extended = await this.client.extend(order, extended.latestMs);
    return extended.ok || extended.status === "too_long" ? (extended.deadlineMs ?? deadlineMs) : undefined;
  }

  private async takesUnits(ctx: RequestContext, order: Order, to: OrderState): Promise<boolean> {
    const { orderPlacedStrategy, stockAllocationStrategy } = this.config.orderOptions;
    const isPlaced = await orderPlacedStrategy.shouldSetAsPlaced(ctx, order.state, to, order);
    return isPlaced || stockAllocationStrategy.shouldAllocateStock(ctx, order.state, to, order);
  }

  /** It locks the stock of the drops, so that the repair job cannot give the sale up. Other goods sell while it waits for Sluice. */
  private async sell(cart: Cart, payments: Payment[]): Promise<Refusal | FailedPayment> {
    const { ctx, order, items, row } = cart;
    if (await this.isSold(cart)) return undefined;
    // Another system may have read this refund from the events, and made it.
    const failed = row.pending?.failed;
    if (failed?.kind === "refund" && payments.some((it) => paidAmount(it) > 0 && idOf(it) === failed.payment)) return failed;
    // Staff may end a drop while a buyer pays, and Vendure does not check its stock again.
    const former = (await this.carts.itemsOf(ctx, order, "former")).filter((it) => row.pending || it.product in row.items);
    if (items.length === 0) await this.carts.release(cart);
    const checked = [...items, ...former];
    await this.stock.lock(ctx, checked.map((it) => it.variant.id));
    const refusal = uncheckedDeal(cart) ?? (await this.availability.shortage({ ...cart, items: checked }));
    if (refusal) return refusal;
    if (items.length === 0) {
      row.items = {};
      return undefined;
    }
    const sales = this.connection.getRepository(ctx, SluiceSale);
    const sale = await this.settling.decide(cart, payments);
    if (sale.kind === "refused") return messageOf(ctx, sale, items);
    if (sale.kind !== "sold") return sale;
    const hold = sale.order;
    const sold = items.map((it) => ({ variantId: it.variant.id, quantity: it.quantity, round: roundOf(sale.items, it.product) }));
    await sales.insert(sold.map((it) => ({ ...it, hold, orderId: order.id })));
    Object.assign(row, { hold, items: {} });
    return undefined;
  }

  /** Vendure commits the payment although the transition is refused. */
  private async postpone({ ctx, order, row }: Cart, state: OrderState, reason: string | FailedPayment): Promise<string> {
    const note = "This order is paid, and waits for its units from Sluice.";
    if (!row.pending) await this.orders.addNoteToOrder(ctx, { id: order.id, note, isPublic: false });
    const failed = typeof reason === "string" ? undefined : reason;
    row.pending = { state, languageCode: ctx.languageCode, failed };
    row.channelId = ctx.channelId;
    return reason === UNAVAILABLE || (failed && failed.kind !== "refund") ? PENDING : NO_UNITS;
  }

  /** An order that is not placed has a sale only if the shop allocates before the payment. */
  private async leave(cart: Cart, to: OrderState): Promise<Refusal> {
    if (cart.row.pending && to !== "Cancelled") return PENDING;
    if (cart.row.id) Object.assign(cart.row, { pending: null, payingUntil: null });
    const sales = this.connection.getRepository(cart.ctx, SluiceSale);
    const { affected } = await sales.update({ orderId: cart.order.id }, { orderId: null });
    if (affected || to === "Cancelled") await this.carts.release(cart);
    return undefined;
  }

  private isSold({ ctx, order }: Cart): Promise<boolean> {
    return this.connection.getRepository(ctx, SluiceSale).existsBy({ orderId: order.id });
  }
}

/** The door's script for storefronts follows this header. */
function leadToRoom({ req }: RequestContext, waitPath: string): void {
  if (req?.res && !req.res.headersSent) req.res.set("Sluice-Wait", waitPath).append("Access-Control-Expose-Headers", "Sluice-Wait");
}

function stripeWebhookOf(ctx: RequestContext): object | undefined {
  return isWebhook(ctx) && ctx.req?.headers["stripe-signature"] ? ctx.req : undefined;
}

/** Payment plug-ins make such a context. If their transition is refused, they never store the payment. */
export function isWebhook(ctx: RequestContext): boolean {
  return ctx.apiType !== "shop" && !ctx.session;
}
