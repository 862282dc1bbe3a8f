// What the shop's database knows about Sluice. It changes in the transactions of the orders.

import { type DeepPartial, EntityId, type ID, type LanguageCode, type OrderState, VendureEntity } from "@vendure/core";
import { Column, Entity, Index } from "typeorm";

declare module "@vendure/core/dist/entity/custom-entity-fields" {
  interface CustomProductVariantFields {
    /** Whether Sluice owns the units. */
    sluiceDrop?: boolean;
    /** Its name in Sluice, from the first hand-over on. It stays if the SKU changes. */
    sluiceSku?: string | null;
    sluiceStock?: string | null;
  }

  interface CustomOrderLineFields {
    /** The drop whose deal the line asks for. It needs the option `deals`. */
    sluiceDeal?: string | null;
  }
}

export interface Round {
  drop: string;
  slotMs?: number | undefined;
}

/** A payment that Sluice has not answered with a sale. */
export type FailedPayment =
  | { kind: "refund" | "unknown"; reference: string; payment: string; message: string }
  /** Its hold is from before version 0.1.2, so only staff can sell it. */
  | { kind: "no_reference"; hold: string; message: string };

/** An order with drops, from its first hold until each payment has its units or its refund. */
@Entity()
export class SluiceCart extends VendureEntity {
  constructor(input?: DeepPartial<SluiceCart>) {
    super(input);
  }

  @Index({ unique: true })
  @EntityId()
  orderId!: ID;

  /** The first cart in Sluice. After a login, it can be that of the guest's order. */
  @Column()
  key!: string;

  /** The id of the last hold, and after a space its reference, if it has one. Empty if there was no hold. */
  @Column()
  hold!: string;

  /** The units of the last hold, by name. */
  @Column("simple-json")
  items!: Record<string, number>;

  /** Their rounds, by name. Null stands for the usual terms. */
  @Column("simple-json", { nullable: true })
  rounds!: Record<string, Round | null> | null;

  @Index()
  @Column({ type: Date, nullable: true })
  heldUntil!: Date | null;

  /** As of the last hold. A pause of the room moves the true end. */
  @Index()
  @Column({ type: Date, nullable: true })
  turnEndsAt!: Date | null;

  /** Hashes of the header `Sluice-Turn`. With them, the buyer finds her turn from another order. */
  @Column("simple-array", { nullable: true })
  admissions!: string[] | null;

  /** If a worker dies after the sale, the sale waits this long for the payment to arrive again. */
  @Column({ type: Date, nullable: true })
  payingUntil!: Date | null;

  @EntityId({ nullable: true })
  channelId!: ID | null;

  /** The order is paid, but Sluice has not sold its units. The repair job repeats this transition. */
  @Column("simple-json", { nullable: true })
  pending!: { state: OrderState; languageCode: LanguageCode; failed?: FailedPayment } | null;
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

  @Column("simple-json", { nullable: true })
  round!: Round | null;

  /** The units that Sluice has taken back. */
  @Column({ default: 0 })
  returned!: number;
}
