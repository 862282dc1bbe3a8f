// Says how many units of a drop a request can have.

import { Injectable } from "@nestjs/common";
import {
  type ID,
  idsAreEqual,
  type ProductVariant,
  ProductVariantService,
  type RequestContext,
  type StockLevel,
  TransactionalConnection,
} from "@vendure/core";
import { Client, type NotOnSale, type OnSale, Shop } from "sluice-client";
import { MoreThan, Not } from "typeorm";
import { type Cart, heldUnits } from "./carts.js";
import { SluiceCart } from "./entities.js";
import { asUnavailable, type Refusal, shortageOf } from "./messages.js";
import { SluiceStock, skuOf, sum, unallocated } from "./stock.js";

const DROPS_CACHE_MS = 1000;
const PAGE_TIMEOUT_MS = 500;

@Injectable()
export class SluiceAvailability {
  /** These contexts want Vendure's own number, or have paid and must pass its check of the stock. */
  readonly views = new WeakMap<RequestContext, "vendure" | "paid">();

  private drops = { untilMs: 0, variants: [] as ProductVariant[] };
  /** Requests never share a query: those that wait for it could have all connections of the pool. */
  private readonly queries = new WeakMap<RequestContext, Promise<ProductVariant[]>>();

  constructor(
    private readonly connection: TransactionalConnection,
    private readonly client: Client,
    private readonly shop: Shop,
    private readonly productVariants: ProductVariantService,
    private readonly stock: SluiceStock,
  ) {}

  /** Lowers the unallocated units to what a quota and the holds of others leave for a buyer. */
  async limit(ctx: RequestContext, id: ID, levels: StockLevel[], units: number): Promise<number> {
    const view = this.views.get(ctx) ?? (ctx.apiType === "shop" ? "buyer" : "vendure");
    const variant = view !== "vendure" && (await this.findDrop(ctx, id));
    if (!variant) return units;
    if (view === "paid") return Number.MAX_SAFE_INTEGER;
    const product = await this.client.showProduct(skuOf(variant), { timeoutMs: PAGE_TIMEOUT_MS }).catch(() => undefined);
    if (!product) return units;
    const orderId = product.held > 0 && ctx.session?.activeOrderId;
    const row = orderId ? await this.connection.getRepository(ctx, SluiceCart).findOneBy({ orderId }) : null;
    const own = heldUnits(row).get(skuOf(variant)) ?? 0;
    // Vendure checks the number of a variant, whether or not a line asks for the deal.
    const deal = product.offer?.deal;
    const forDeal = deal?.open ? Number(deal.left) : 0;
    const quota = product.retired ? 0 : Math.max(Number(product.offer?.available ?? Infinity), forDeal);
    // Vendure subtracts the threshold from the result.
    const threshold = await this.stock.threshold(ctx, variant);
    return Math.min(units, own + quota + threshold, own + unallocated(levels) - Number(product.held));
  }

  /** If Sluice is away, the page still loads. The step before the payment then leads to the room. */
  async offer(ctx: RequestContext, id: ID): Promise<OnSale | NotOnSale | undefined> {
    const variant = await this.findDrop(ctx, id);
    try {
      return variant && (await this.shop.offer(skuOf(variant)));
    } catch (error) {
      asUnavailable(error);
      return undefined;
    }
  }

  /** Staff can take held units from Vendure's table, and a channel may sell only a part of what Sluice has. */
  async shortage({ ctx, order, items, row }: Cart): Promise<Refusal> {
    const alone = ctx.copy();
    this.views.set(alone, "vendure");
    for (const { variant, product, quantity } of items) {
      let left = await this.productVariants.getSaleableStockLevel(alone, variant);
      if (quantity > (heldUnits(row).get(product) ?? 0) && left < (await this.stock.unsold(ctx, variant))) {
        await this.stock.lock(ctx, items.map((item) => item.variant.id));
        const where = { channelId: ctx.channelId, heldUntil: MoreThan(new Date()), orderId: Not(order.id) };
        const others = await this.connection.getRepository(ctx, SluiceCart).findBy(where);
        const held = sum(others.map((other) => heldUnits(other).get(product) ?? 0));
        left = (await this.productVariants.getSaleableStockLevel(alone, variant)) - held;
      }
      if (left < quantity) return shortageOf(ctx, variant, `${Math.max(left, 0)} available`);
    }
    return undefined;
  }

  private async findDrop(ctx: RequestContext, id: ID): Promise<ProductVariant | undefined> {
    if (Date.now() >= this.drops.untilMs) {
      const query = this.queries.get(ctx) ?? this.stock.variants(ctx).finally(() => this.queries.delete(ctx));
      this.queries.set(ctx, query);
      this.drops = { untilMs: Date.now() + DROPS_CACHE_MS, variants: await query };
    }
    return this.drops.variants.find((it) => it.customFields.sluiceDrop && idsAreEqual(it.id, id));
  }
}
