// The fields of the APIs that tell about rooms, deadlines and deals.

import { Parent, ResolveField, Resolver } from "@nestjs/graphql";
import { Ctx, Order, OrderLine, ProductVariant, RequestContext, TransactionalConnection } from "@vendure/core";
import { parse } from "graphql";
import type { Deal } from "sluice-client";
import { SluiceAvailability } from "./availability.js";
import { lastItems, serves, SluiceCarts } from "./carts.js";
import { type Round, SluiceCart, SluiceSale } from "./entities.js";
import { skuOf } from "./stock.js";

const LINE_FIELDS = `
  type SluiceRound {
    drop: String!
    slotMs: Float
  }

  extend type OrderLine {
    "The drop and the slot of the line's last hold. Null without one, and on the usual terms."
    sluiceRound: SluiceRound
  }
`;

export const ADMIN_FIELDS = parse(LINE_FIELDS);

export const SHOP_FIELDS = parse(`
  ${LINE_FIELDS}

  type SluiceDeal {
    drop: String!
    open: Boolean!
    left: Float
    limit: Int
    opensMs: Float
    closesMs: Float
    nextSlotMs: Float
    room: String
  }

  extend type ProductVariant {
    "The drop in whose waiting room its buyers wait. Null if there is none."
    sluiceRoom: String
    "Its running or next deal. Null if there is none, or if Sluice is away."
    sluiceDeal: SluiceDeal
  }

  extend type Order {
    "Until then, the buyer can add goods of her drop without waiting again. Null if no turn runs."
    sluiceTurnEndsAt: DateTime
    "Until then, all goods of drops in this order are kept for her. Null if they are not."
    sluiceHeldUntil: DateTime
  }
`);

@Resolver("ProductVariant")
export class SluiceVariantFields {
  constructor(private readonly availability: SluiceAvailability) {}

  @ResolveField()
  async sluiceRoom(@Ctx() ctx: RequestContext, @Parent() variant: ProductVariant): Promise<string | undefined> {
    return (await this.availability.offer(ctx, variant.id))?.room;
  }

  @ResolveField()
  async sluiceDeal(@Ctx() ctx: RequestContext, @Parent() variant: ProductVariant): Promise<Deal | undefined> {
    return (await this.availability.offer(ctx, variant.id))?.deal;
  }
}

@Resolver("OrderLine")
export class SluiceLineFields {
  constructor(private readonly connection: TransactionalConnection) {}

  @ResolveField()
  async sluiceRound(@Ctx() ctx: RequestContext, @Parent() { id }: OrderLine): Promise<Round | null> {
    const relations = { order: true, productVariant: true };
    const line = await this.connection.getRepository(ctx, OrderLine).findOne({ where: { id }, relations, loadEagerRelations: false });
    if (!line) return null;
    const orderId = line.order.id;
    const sale = await this.connection.getRepository(ctx, SluiceSale).findOneBy({ orderId, variantId: line.productVariantId });
    if (sale) return sale.round;
    const row = await this.connection.getRepository(ctx, SluiceCart).findOneBy({ orderId });
    return row?.rounds?.[skuOf(line.productVariant)] ?? null;
  }
}

@Resolver("Order")
export class SluiceOrderFields {
  constructor(
    private readonly connection: TransactionalConnection,
    private readonly carts: SluiceCarts,
  ) {}

  @ResolveField()
  async sluiceTurnEndsAt(@Ctx() ctx: RequestContext, @Parent() order: Order): Promise<Date | null> {
    return unlessPast((await this.rowOf(ctx, order))?.turnEndsAt);
  }

  @ResolveField()
  async sluiceHeldUntil(@Ctx() ctx: RequestContext, @Parent() order: Order): Promise<Date | null> {
    const row = await this.rowOf(ctx, order);
    return row && serves(lastItems(row), await this.carts.itemsOf(ctx, order)) ? unlessPast(row.heldUntil) : null;
  }

  private async rowOf(ctx: RequestContext, order: Order): Promise<SluiceCart | null> {
    return order.active ? this.connection.getRepository(ctx, SluiceCart).findOneBy({ orderId: order.id }) : null;
  }
}

function unlessPast(time?: Date | null): Date | null {
  return time && time > new Date() ? time : null;
}
