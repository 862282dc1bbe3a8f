// What the shop's database knows about Sluice. It changes in the transactions of the orders.

import { type DeepPartial, EntityId, type ID, VendureEntity } from "@vendure/core";
import { Column, Entity, Index } from "typeorm";

declare module "@vendure/core/dist/entity/custom-entity-fields" {
  interface CustomProductVariantFields {
    /** Whether Sluice owns the units. */
    sluiceDrop?: boolean;
    /** Its name in Sluice, from the first hand-over on. It stays if the SKU changes. */
    sluiceSku?: string | null;
    sluiceStock?: string | null;
  }
}

/** The hold of an active order. */
@Entity()
export class SluiceCart extends VendureEntity {
  constructor(input?: DeepPartial<SluiceCart>) {
    super(input);
  }

  @Index({ unique: true })
  @EntityId()
  orderId!: ID;

  /** The cart in Sluice. After a login, it can be that of the guest's order. */
  @Column()
  key!: string;

  @Column()
  hold!: string;

  /** The held units by name. */
  @Column("simple-json")
  items!: Record<string, number>;
}

/**
 * Says who has the units of one variant in a hold: an order, or the repair job if there is none. The
 * index lets only one of them have it.
 */
@Entity()
@Index(["hold", "variantId"], { unique: true })
export class SluiceSale extends VendureEntity {
  constructor(input?: DeepPartial<SluiceSale>) {
    super(input);
  }

  @Column()
  hold!: string;

  @Index()
  @EntityId()
  variantId!: ID;

  @Index()
  @EntityId({ nullable: true })
  orderId!: ID | null;

  @Column({ default: 0 })
  quantity!: number;

  /** The units that Sluice has taken back. */
  @Column({ default: 0 })
  returned!: number;
}
