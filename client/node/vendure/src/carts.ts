// Keeps the cart of an order in Sluice, and its row in the shop's database.

import { Injectable } from "@nestjs/common";
import { Order, OrderLine, ProductVariant, type RequestContext, TransactionalConnection } from "@vendure/core";
import { Client, type Held, type Item, type Paid, type PaidCart, type Refused, Shop } from "sluice-client";
import { In, IsNull, Not } from "typeorm";
import { SluiceCart, SluiceSale } from "./entities.js";
import { asUnavailable } from "./messages.js";
import { SluiceStock, skuOf, sum } from "./stock.js";

/** The repair job takes back only sales whose id begins with this. */
export const CART_PREFIX = "vendure-";
/** The key of the return that takes back a whole sale. */
export const NO_ORDER = "no-order";

export interface DropItem {
  variant: ProductVariant;
  product: string;
  quantity: number;
}

/** An order that no other transaction can change. Changes of its row are saved. */
export interface Cart {
  ctx: RequestContext;
  order: Order;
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

  /** Locks an order until the outermost transaction ends, and reads it again. Skips orders that never had drops. */
  async locked<T>(outer: RequestContext, known: Order, work: (cart: Cart) => Promise<T>): Promise<T | undefined> {
    if (!(await this.hasRow(outer, known)) && (await this.itemsOf(outer, known)).length === 0) return undefined;
    return this.connection.withTransaction(outer, async (ctx) => {
      const query = this.connection.getRepository(ctx, Order).createQueryBuilder().whereInIds(known.id);
      const order = (await query.setLock("for_no_key_update").getOne()) ?? known;
      const rows = this.connection.getRepository(ctx, SluiceCart);
      const row = (await rows.findOneBy({ orderId: order.id })) ?? newRow(order);
      const before = JSON.stringify(row);
      const result = await work({ ctx, order, row, items: await this.itemsOf(ctx, order) });
      if (JSON.stringify(row) !== before) await rows.save(row);
      return result;
    });
  }

  hasRow(ctx: RequestContext, order: Order): Promise<boolean> {
    return this.connection.getRepository(ctx, SluiceCart).existsBy({ orderId: order.id });
  }

  /** Makes the hold equal to these items. An earlier attempt can have left a sale with them. */
  async hold(cart: Cart, items: Item[]): Promise<Held | PaidCart | Refused> {
    const { ctx, order, row } = cart;
    // A request without an answer can leave a hold too.
    row.hold ||= `${row.key}#1`;
    const options = { ticket: ctx.req?.get("Sluice-Ticket") };
    const held = await this.inOpenCart<Held | Refused>(cart, items, (name) => this.shop.hold(name, userOf(order), items, options));
    if (held.kind === "held") {
      row.hold = `${held.order} ${held.reference}`;
      row.items = Object.fromEntries(items.map((item) => [item.product, item.quantity]));
      row.heldUntil = new Date(held.deadlineMs);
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

  /** Frees the held units that an order no longer has. Only the checkout takes further ones. */
  async shrink(ctx: RequestContext, order: Order): Promise<void> {
    if (!(await this.hasRow(ctx, order))) return;
    await this.locked(ctx, order, async (cart) => {
      if (cart.items.length === 0) return this.release(cart);
      const held = heldUnits(cart.row);
      const kept = cart.items.map((it) => ({ ...it, quantity: Math.min(it.quantity, held.get(it.product) ?? 0) }));
      const left = kept.filter((it) => it.quantity > 0);
      if (sum(left.map((it) => it.quantity)) === sum([...held.values()])) return;
      await (left.length > 0 ? this.hold(cart, left).catch(asUnavailable) : this.release(cart));
    });
  }

  /** At a login, Vendure moves the lines of the guest's order into another one. */
  async keepHold(ctx: RequestContext, guest: Order, existing: Order): Promise<void> {
    const rows = this.connection.getRepository(ctx, SluiceCart);
    const incoming = await rows.findOneBy({ orderId: guest.id });
    if (existing.state !== "AddingItems" || !incoming) return;
    const own = heldUnits(await rows.findOneBy({ orderId: existing.id }));
    const keepsOwn = own.size > 0 && heldUnits(incoming).size === 0;
    // If the guest ever had a hold, a charge may follow, which finds the order through her row.
    if (keepsOwn && !incoming.heldUntil) return;
    await this.locked(ctx, existing, (cart) => this.release(cart));
    await rows.delete({ orderId: existing.id });
    await rows.update({ orderId: guest.id }, { orderId: existing.id });
    if (!keepsOwn) return;
    const items = [...own].map(([product, quantity]) => ({ product, quantity }));
    await this.locked(ctx, existing, (cart) => this.hold(cart, items).catch(asUnavailable));
  }

  async itemsOf(ctx: RequestContext, order: Order, drops: "current" | "former" = "current"): Promise<DropItem[]> {
    const isCurrent = drops === "current";
    const customFields = isCurrent ? { sluiceDrop: true } : { sluiceSku: Not(IsNull()) };
    const lines = await this.connection
      .getRepository(ctx, OrderLine)
      .find({ where: { order: { id: order.id } }, loadEagerRelations: false });
    const variants = await this.connection
      .getRepository(ctx, ProductVariant)
      .findBy({ id: In(lines.map((line) => line.productVariantId)), customFields });
    const items = [];
    for (const variant of variants) {
      const quantity = sum(lines.filter((line) => line.productVariantId === variant.id).map((line) => line.quantity));
      if (quantity === 0 || (await this.stock.isDrop(ctx, variant)) !== isCurrent) continue;
      items.push({ variant, product: skuOf(variant), quantity });
    }
    return items;
  }

  /**
   * A paid cart stays closed. So if its sale cannot serve these items, it is returned, and the order goes on
   * with the carts `KEY~2`, `KEY~3` and so on. After a rollback, the next request finds the same ones.
   */
  private async inOpenCart<T extends { kind: string }>(
    { ctx, row }: Cart,
    items: Item[],
    send: (name: string) => Promise<T | Paid>,
  ): Promise<T | PaidCart> {
    for (;;) {
      const { cart } = lastHold(row);
      const result = await send(cart);
      if (result.kind !== "paid") return result as T;
      const sold = await this.shop.show(cart);
      if (sold.kind === "paid_cart") {
        const sale = await this.connection.getRepository(ctx, SluiceSale).findOneBy({ hold: sold.order });
        if (sale ? sale.orderId !== null : sold.returned.length === 0 && isSame(sold.items, items)) return sold;
        await this.client.returnOnce(sold.order, NO_ORDER);
      }
      const number = Number(cart.slice(row.key.length + 1) || 1);
      row.hold = `${row.key}~${number + 1}#1`;
      row.items = {};
    }
  }
}

export function lastHold(row: SluiceCart): { cart: string; order: string; reference: string | undefined } {
  const [, order = `${row.key}#1`, reference] = /^(.*#\d+)(?: (\S+))?$/.exec(row.hold) ?? [];
  return { cart: cartOf(order), order, reference };
}

export function lastItems(row: SluiceCart): Item[] {
  return Object.entries(row.items).map(([product, quantity]) => ({ product, quantity }));
}

export function cartOf(hold: string): string {
  return hold.replace(/#\d+$/, "");
}

/** Each product must have one item. */
export function isSame(some: readonly Item[], others: readonly Item[]): boolean {
  const isInOthers = (item: Item) => others.some((it) => it.product === item.product && it.quantity === item.quantity);
  return some.length === others.length && some.every(isInOthers);
}

export function userOf(order: Order): string {
  return order.customerId ? `customer-${order.customerId}` : `guest-${order.code}`;
}

export function heldUnits(row?: SluiceCart | null): Map<string, number> {
  const hasExpired = row?.heldUntil && row.heldUntil < new Date();
  return new Map(row && !hasExpired ? Object.entries(row.items) : []);
}

function newRow(order: Order): SluiceCart {
  return new SluiceCart({ orderId: order.id, key: CART_PREFIX + order.code, hold: "", items: {}, pending: null });
}
