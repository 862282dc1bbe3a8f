// Keeps the cart of an order in Sluice, and its row in the shop's database.

import { createHash } from "node:crypto";
import { setTimeout } from "node:timers/promises";
import { Injectable } from "@nestjs/common";
import { type ID, Order, OrderLine, ProductVariant, type RequestContext, TransactionalConnection } from "@vendure/core";
import { type CartItem, Client, type Held, type Paid, type PaidCart, type Refused, Shop } from "sluice-client";
import { In, IsNull, Like, MoreThan, Not } from "typeorm";
import { askedBy, hasDeals, roundOf, type WantedItem } from "./deals.js";
import { SluiceCart, SluiceSale } from "./entities.js";
import { asUnavailable, MIXED_DEAL, NO_DEAL, type Refusal } from "./messages.js";
import { SluiceStock, skuOf, sum } from "./stock.js";

/** The repair job takes back only sales whose id begins with this. */
export const CART_PREFIX = "vendure-";
/** The key of the return that takes back a whole sale. */
export const NO_ORDER = "no-order";

/** A request keeps its connection to the database while it waits. */
const RATE_WAIT_MS_MAX = 500;
const ROW_LOCK = { mode: "pessimistic_write" } as const;

export interface DropItem extends WantedItem {
  variant: ProductVariant;
}

/** An order that no other transaction can change. Changes of its row are saved. */
export interface Cart {
  ctx: RequestContext;
  order: Order;
  lines: OrderLine[];
  items: DropItem[];
  row: SluiceCart;
}

@Injectable()
export class SluiceCarts {
  constructor(
    private readonly connection: TransactionalConnection,
    private readonly client: Client,
    private readonly shop: Shop,
    private readonly stock: SluiceStock,
  ) {}

  /** Locks an order until the outermost transaction ends, and reads it again. Skips orders that never had drops or deals. */
  async locked<T>(outer: RequestContext, known: Order, work: (cart: Cart) => Promise<T>): Promise<T | undefined> {
    if (!(await this.hasRow(outer, known))) {
      const lines = await this.linesOf(outer, known);
      if (!lines.some(askedBy) && (await this.itemsIn(outer, lines, "current")).length === 0) return undefined;
    }
    return this.connection.withTransaction(outer, async (ctx) => {
      const query = this.connection.getRepository(ctx, Order).createQueryBuilder().whereInIds(known.id);
      const order = (await query.setLock("for_no_key_update").getOne()) ?? known;
      const rows = this.connection.getRepository(ctx, SluiceCart);
      const row = (await rows.findOne({ where: { orderId: order.id }, lock: ROW_LOCK })) ?? newRow(order);
      const before = JSON.stringify(row);
      const lines = await this.linesOf(ctx, order);
      const result = await work({ ctx, order, row, lines, items: await this.itemsIn(ctx, lines, "current") });
      if (JSON.stringify(row) !== before) await rows.save(row);
      return result;
    });
  }

  hasRow(ctx: RequestContext, order: Order): Promise<boolean> {
    return this.connection.getRepository(ctx, SluiceCart).existsBy({ orderId: order.id });
  }

  /** Makes the hold equal to these items. An earlier attempt can have left a sale with them. */
  async hold(cart: Cart, items: WantedItem[]): Promise<Held | PaidCart | Refused> {
    const { ctx, order, row } = cart;
    // A request without an answer can leave a hold too.
    row.hold ||= `${row.key}#1`;
    const user = userOf(order);
    const options = { ticket: ticketsOf(ctx), deals: items.filter((it) => it.deal).map((it) => it.product) };
    const send = () => this.inOpenCart<Held | Refused>(cart, items, (name) => withinRate(() => this.shop.hold(name, user, items, options)));
    const admission = admissionOf(ctx);
    let held = await send();
    const lacksTurn = held.kind === "refused" && held.reason === "bad_ticket" && !hasTurn(row);
    if (lacksTurn && admission && (await this.fetchTurn(cart, admission))) held = await send();
    if (held.kind === "held") {
      row.hold = `${held.order} ${held.reference}`;
      row.turnEndsAt = held.turnEndsMs ? new Date(held.turnEndsMs) : null;
      if (held.turnEndsMs && admission) row.admissions = [...new Set(row.admissions).add(admission)];
      row.items = Object.fromEntries(items.map((item) => [item.product, item.quantity]));
      row.rounds = Object.fromEntries(items.map((item) => [item.product, roundOf(held.items, item.product)]));
      row.heldUntil = new Date(held.deadlineMs);
      if (!hasDeals(held.items, items)) return { kind: "refused", reason: "closed", message: NO_DEAL, items: [] };
    }
    return held;
  }

  /** If Sluice is away, the hold expires. The row keeps the reference, for a payment in another tab. */
  async release(cart: Cart): Promise<void> {
    if (!cart.row.hold) return;
    try {
      const result = await this.inOpenCart(cart, [], (name) => this.shop.release(name, userOf(cart.order)));
      if (result.kind === "released") cart.row.heldUntil = new Date(0);
    } catch (error) {
      asUnavailable(error);
    }
  }

  /** Frees the held units that an order no longer has. It never takes further ones. */
  async shrink(ctx: RequestContext, order: Order): Promise<void> {
    if (!(await this.hasRow(ctx, order))) return;
    await this.locked(ctx, order, async (cart) => {
      if (cart.items.length === 0) return this.release(cart);
      const held = heldUnits(cart.row);
      const kept = cart.items.map((it) => ({
        product: it.product,
        quantity: Math.min(it.quantity, held.get(it.product) ?? 0),
        deal: it.deal && cart.row.rounds?.[it.product]?.drop,
      }));
      const left = kept.filter((it) => it.quantity > 0);
      if (sum(left.map((it) => it.quantity)) === sum([...held.values()])) return;
      await (left.length > 0 ? this.hold(cart, left).catch(asUnavailable) : this.release(cart));
    });
  }

  /** At a login, Vendure moves the lines of the guest's order into another one. Only one of their carts goes on. */
  async keepHold(ctx: RequestContext, guest: Order, existing: Order): Promise<void> {
    const rows = this.connection.getRepository(ctx, SluiceCart);
    const incoming = await rows.findOneBy({ orderId: guest.id });
    if (existing.state !== "AddingItems" || !incoming) return;
    const own = await rows.findOneBy({ orderId: existing.id });
    const keepsOwn = own && isBetter(own, incoming);
    const loser = keepsOwn ? guest : existing;
    await this.locked(ctx, loser, (cart) => this.release(cart));
    await rows.delete({ orderId: loser.id });
    if (!keepsOwn) await rows.update({ orderId: guest.id }, { orderId: existing.id });
    // If the guest ever had a hold, a charge may follow, which finds the order through her key.
    else if (incoming.heldUntil) await rows.update({ orderId: existing.id }, { key: incoming.key });
  }

  /** At a login, Vendure abandons the order of a guest who has given her name. A turn or a payment may still need its hold. */
  async releaseAbandoned(ctx: RequestContext, orderId: ID): Promise<void> {
    const orders = this.connection.getRepository(ctx, Order);
    const order = await orders.findOne({ where: { id: orderId, active: true }, relations: { customer: { user: true } } });
    if (!order?.customer || order.customer.user) return;
    await this.locked(ctx, order, async (cart) => {
      if (cart.order.state === "AddingItems" && !hasTurn(cart.row) && !isPaying(cart.row)) await this.release(cart);
    });
  }

  /**
   * Takes back a sale for which the shop keeps no money, so that nobody takes this for a return. Its cart is then open again.
   * Returns false if the sale has no payment that could still fail.
   */
  async failPayment(hold: string): Promise<boolean> {
    const sold = await this.shop.show(cartOf(hold));
    if (sold.kind !== "paid_cart" || sold.order !== hold || !sold.reference || !sold.payment) return false;
    return (await this.shop.takeBack(sold.reference, { failedPayment: sold.payment })).kind === "taken_back";
  }

  async itemsOf(ctx: RequestContext, order: Order, drops: "current" | "former" = "current"): Promise<DropItem[]> {
    return this.itemsIn(ctx, await this.linesOf(ctx, order), drops);
  }

  private linesOf(ctx: RequestContext, order: Order): Promise<OrderLine[]> {
    const where = { order: { id: order.id }, quantity: MoreThan(0) };
    return this.connection.getRepository(ctx, OrderLine).find({ where, loadEagerRelations: false });
  }

  private async itemsIn(ctx: RequestContext, lines: OrderLine[], drops: "current" | "former"): Promise<DropItem[]> {
    const isCurrent = drops === "current";
    const customFields = isCurrent ? { sluiceDrop: true } : { sluiceSku: Not(IsNull()) };
    const variants = await this.connection
      .getRepository(ctx, ProductVariant)
      .findBy({ id: In(lines.map((line) => line.productVariantId)), customFields });
    const items = [];
    for (const variant of variants) {
      if ((await this.stock.isDrop(ctx, variant)) !== isCurrent) continue;
      const own = lines.filter((line) => line.productVariantId === variant.id);
      const quantity = sum(own.map((line) => line.quantity));
      items.push({ variant, product: skuOf(variant), quantity, deal: own.map(askedBy).find(Boolean) });
    }
    return items;
  }

  /**
   * A turn never leaves its cart, but Vendure often gives a buyer another order: after a lost response, a double
   * click, a logout and some logins. The two orders then swap their carts, unless the former one is being paid.
   */
  private async fetchTurn(cart: Cart, admission: string): Promise<boolean> {
    const { ctx, order, row } = cart;
    const rows = this.connection.getRepository(ctx, SluiceCart);
    const where = { turnEndsAt: MoreThan(new Date()), admissions: Like(`%${admission}%`), orderId: Not(order.id) };
    const former = await rows.findOne({ where, lock: ROW_LOCK });
    if (!former || isPaying(former) || isPaying(row)) return false;
    if ((await this.shop.show(lastHold(former).cart)).kind === "paid_cart") return false;
    await this.release(cart);
    await rows.update(former.id, { hold: `${lastHold(row).cart}#1`, items: {}, turnEndsAt: null, admissions: null });
    const { hold, items, rounds, heldUntil, turnEndsAt, admissions } = former;
    Object.assign(row, { hold, items, rounds, heldUntil, turnEndsAt, admissions });
    return true;
  }

  /**
   * Gives up a sale that cannot serve these items. One without a payment is returned, and its cart stays closed. The
   * order then goes on with the carts `KEY~2`, `KEY~3` and so on. After a rollback, the next request finds the same ones.
   */
  private async inOpenCart<T extends { kind: string }>(
    { ctx, row }: Cart,
    items: WantedItem[],
    send: (name: string) => Promise<T | Paid>,
  ): Promise<T | PaidCart> {
    for (;;) {
      const { cart } = lastHold(row);
      const result = await send(cart);
      if (result.kind !== "paid") return result as T;
      const sold = await this.shop.show(cart);
      if (sold.kind === "paid_cart") {
        const sale = await this.connection.getRepository(ctx, SluiceSale).findOneBy({ hold: sold.order });
        if (sale ? sale.orderId !== null : sold.returned.length === 0 && serves(sold.items, items)) return sold;
        row.items = {};
        if (await this.failPayment(sold.order)) continue;
        await this.client.returnOnce(sold.order, NO_ORDER);
      }
      const first = firstCartOf(cart);
      const number = Number(cart.slice(first.length + 1) || 1);
      row.hold = `${first}~${number + 1}#1`;
      row.items = {};
    }
  }
}

export function lastHold(row: SluiceCart): { cart: string; order: string; reference: string | undefined } {
  const [, order = `${row.key}#1`, reference] = /^(.*#\d+)(?: (\S+))?$/.exec(row.hold) ?? [];
  return { cart: cartOf(order), order, reference };
}

export function ticketsOf({ req }: RequestContext): string | undefined {
  return req?.get("Sluice-Tickets");
}

export function lastItems(row: SluiceCart): CartItem[] {
  return Object.entries(row.items).map(([product, quantity]) => ({ product, quantity, ...row.rounds?.[product] }));
}

export function cartOf(hold: string): string {
  return hold.replace(/#\d+$/, "");
}

export function firstCartOf(cart: string): string {
  return cart.replace(/~\d+$/, "");
}

/** Whether a hold has exactly these units, with their deals. Each product must have one item. */
export function serves(held: readonly CartItem[], wanted: readonly WantedItem[]): boolean {
  const isWanted = (item: CartItem) => wanted.some((it) => it.product === item.product && it.quantity === item.quantity);
  return held.length === wanted.length && held.every(isWanted) && hasDeals(held, wanted);
}

/** Refuses a line whose deal Sluice would not be asked about. */
export function uncheckedDeal({ lines, items }: Cart): Refusal {
  for (const line of lines) {
    const item = items.find((it) => it.variant.id === line.productVariantId);
    if (askedBy(line) !== item?.deal) return item ? MIXED_DEAL : NO_DEAL;
  }
  return undefined;
}

export function userOf(order: Order): string {
  return order.customerId ? `customer-${order.customerId}` : `guest-${order.code}`;
}

export function heldUnits(row?: SluiceCart | null): Map<string, number> {
  const hasExpired = row?.heldUntil && row.heldUntil < new Date();
  return new Map(row && !hasExpired ? Object.entries(row.items) : []);
}

/** One click can send many mutations, and each repeats the hold. This must not cost a buyer her checkout. */
async function withinRate(hold: () => Promise<Held | Paid | Refused>): Promise<Held | Paid | Refused> {
  const held = await hold();
  const waitMs = held.kind === "refused" && held.reason === "limited" && held.retryAfterMs;
  if (!waitMs || waitMs > RATE_WAIT_MS_MAX) return held;
  // A timer can fire a little early.
  await setTimeout(waitMs + 10);
  return hold();
}

function hasTurn(row: SluiceCart): boolean {
  return Number(row.turnEndsAt) > Date.now();
}

function isPaying(row: SluiceCart): boolean {
  return row.pending !== null || (Number(row.payingUntil) > Date.now() && heldUnits(row).size > 0);
}

/** A cart that can still grow is worth more than one that only has units. */
function isBetter(row: SluiceCart, other: SluiceCart): boolean {
  if (hasTurn(row) !== hasTurn(other)) return hasTurn(row);
  return heldUnits(row).size > 0 && heldUnits(other).size === 0;
}

/** As a hash, no header can match a part of another one. */
function admissionOf({ req }: RequestContext): string | undefined {
  const id = req?.get("Sluice-Turn");
  return id && createHash("sha256").update(id).digest("hex");
}

function newRow(order: Order): SluiceCart {
  return new SluiceCart({ orderId: order.id, key: CART_PREFIX + order.code, hold: "", items: {}, pending: null });
}
