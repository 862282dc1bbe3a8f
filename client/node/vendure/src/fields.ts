// The fields of the shop's API that tell a storefront about rooms and deadlines.

import { Parent, ResolveField, Resolver } from "@nestjs/graphql";
import { Ctx, Order, ProductVariant, RequestContext, TransactionalConnection } from "@vendure/core";
import { parse } from "graphql";
import { SluiceAvailability } from "./availability.js";
import { isSame, lastItems, SluiceCarts } from "./carts.js";
import { SluiceCart } from "./entities.js";

export const SHOP_FIELDS = parse(`
  extend type ProductVariant {
    "The drop in whose waiting room its buyers wait. Null if there is none."
    sluiceRoom: String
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
  sluiceRoom(@Ctx() ctx: RequestContext, @Parent() variant: ProductVariant): Promise<string | undefined> {
    return this.availability.room(ctx, variant.id);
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
    return row && isSame(lastItems(row), await this.carts.itemsOf(ctx, order)) ? unlessPast(row.heldUntil) : null;
  }

  private async rowOf(ctx: RequestContext, order: Order): Promise<SluiceCart | null> {
    return order.active ? this.connection.getRepository(ctx, SluiceCart).findOneBy({ orderId: order.id }) : null;
  }
}

function unlessPast(time?: Date | null): Date | null {
  return time && time > new Date() ? time : null;
}
