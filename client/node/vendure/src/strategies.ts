// Adds Sluice to the strategies and processes that the shop has configured.

import {
  EventBus,
  type InjectableStrategy,
  type Injector,
  type Order,
  type OrderProcess,
  type OrderState,
  type PaymentProcess,
  type PaymentState,
  type RequestContext,
  type RuntimeVendureConfig,
  type StockLocationStrategy,
  VendureEvent,
} from "@vendure/core";
import { SluiceAvailability } from "./availability.js";
import { SluiceCarts } from "./carts.js";
import { isWebhook, SluiceCheckout } from "./checkout.js";
import { SluicePayments } from "./payments.js";
import { SluiceStock } from "./stock.js";

/** An order may have lost units. Vendure has no event when all lines are removed. */
export class CartShrinksEvent extends VendureEvent {
  constructor(
    public ctx: RequestContext,
    public order: Order,
  ) {
    super();
  }
}

let injector: Injector;

/** Vendure's own check of the stock must leave the decision about the holds to `deciding`. */
const preparing: OrderProcess<OrderState> = {
  init(given) {
    injector = given;
  },
  async onTransitionStart(_, to, { ctx, order }) {
    if (to !== "ArrangingPayment") return;
    const hasPaid = isWebhook(ctx) && (await injector.get(SluiceCarts).hasRow(ctx, order));
    injector.get(SluiceAvailability).views.set(ctx, hasPaid ? "paid" : "vendure");
    return injector.get(SluiceCheckout).lockUnchanged(ctx, order);
  },
};

const deciding: OrderProcess<OrderState> = {
  onTransitionStart(_, to, { ctx, order }) {
    injector.get(SluiceAvailability).views.set(ctx, "vendure");
    return injector.get(SluiceCheckout).transition(ctx, order, to);
  },
};

const admitting: PaymentProcess<PaymentState> = {
  onTransitionStart: (from, to, data) => (from === "Created" ? injector.get(SluicePayments).admit(to, data) : undefined),
};

const repeating: PaymentProcess<PaymentState> = {
  onTransitionEnd: (_, to, { ctx }) => (to === "Authorized" ? injector.get(SluiceCheckout).checkAuthorisation(ctx) : undefined),
};

/** No process may refuse a transition after its sale, not even that of a later plug-in. */
export function decideLast(processes: unknown[]): void {
  processes.sort((a, b) => Number(a === deciding) - Number(b === deciding));
}

export function addStrategies({ orderOptions, paymentOptions, catalogOptions }: RuntimeVendureConfig): void {
  orderOptions.process = [preparing, ...orderOptions.process, deciding];
  paymentOptions.process = [admitting, ...(paymentOptions.process ?? []), repeating];
  const shrink = (ctx: RequestContext, order: Order) => injector.get(EventBus).publish(new CartShrinksEvent(ctx, order));
  orderOptions.orderInterceptors = [...orderOptions.orderInterceptors, { willRemoveItemFromOrder: shrink }];

  const merging = orderOptions.mergeStrategy;
  orderOptions.mergeStrategy = extend(merging, {
    async merge(ctx, guest, existing) {
      injector.get(SluiceAvailability).views.set(ctx, "vendure");
      await injector.get(SluiceCarts).keepHold(ctx, guest, existing);
      await shrink(ctx, existing);
      return merging.merge(ctx, guest, existing);
    },
  });

  const locations = catalogOptions.stockLocationStrategy;
  catalogOptions.stockLocationStrategy = extend(locations, {
    forAllocation: locking(locations.forAllocation.bind(locations)),
    forRelease: locking(locations.forRelease.bind(locations)),
    forSale: locking(locations.forSale.bind(locations)),
    forCancellation: locking(locations.forCancellation.bind(locations)),
    /** For a buyer, the units in the holds of others count as allocated. */
    async getAvailableStock(ctx, variant, levels) {
      const { stockOnHand, stockAllocated } = await locations.getAvailableStock(ctx, variant, levels);
      const units = await injector.get(SluiceAvailability).limit(ctx, variant, levels, stockOnHand - stockAllocated);
      return { stockOnHand, stockAllocated: stockOnHand - units };
    },
  });
}

type Choice = StockLocationStrategy["forAllocation"];

/** Vendure calls these methods before it changes a stock level. */
function locking(choose: Choice): Choice {
  return async (ctx, places, line, quantity) => {
    await injector.get(SluiceStock).lock(ctx, [line.productVariantId]);
    return choose(ctx, places, line, quantity);
  };
}

/** The result keeps the class and the other members of the shop's strategy. */
function extend<T extends InjectableStrategy>(strategy: T, methods: Partial<T>): T {
  const lifeCycle = { init: strategy.init?.bind(strategy), destroy: strategy.destroy?.bind(strategy) };
  return Object.assign(Object.create(strategy), lifeCycle, methods);
}
