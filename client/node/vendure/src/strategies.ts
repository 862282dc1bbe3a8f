// Adds Sluice to the strategies and processes that the shop has configured.

import {
  type InjectableStrategy,
  type Injector,
  type OrderProcess,
  type OrderState,
  type RuntimeVendureConfig,
} from "@vendure/core";
import { SluiceCheckout } from "./checkout.js";
import { SluiceStock } from "./stock.js";

let checkout: SluiceCheckout;
let stock: SluiceStock;

/** It runs first, so that Vendure's own check of the stock sees the hold. */
const holding: OrderProcess<OrderState> = {
  init(injector: Injector) {
    checkout = injector.get(SluiceCheckout);
    stock = injector.get(SluiceStock);
  },
  async onTransitionStart(_, to, { ctx, order }) {
    return to === "ArrangingPayment" ? checkout.hold(ctx, order) : undefined;
  },
};

/** It runs last, so that no other process refuses a transition after its sale. */
const selling: OrderProcess<OrderState> = {
  async onTransitionStart(from, to, { ctx, order }) {
    const isPaid = to === "PaymentAuthorized" || to === "PaymentSettled";
    return from === "ArrangingPayment" && isPaid ? checkout.sell(ctx, order) : undefined;
  },
  async onTransitionEnd(_, to, { ctx, order }) {
    if (to === "Cancelled") await checkout.release(ctx, order);
  },
};

export function addStrategies({ orderOptions, catalogOptions }: RuntimeVendureConfig): void {
  orderOptions.process = [holding, ...orderOptions.process, selling];

  const merging = orderOptions.mergeStrategy;
  orderOptions.mergeStrategy = {
    ...lifeCycleOf(merging),
    async merge(ctx, guest, existing) {
      await checkout.keepHold(ctx, guest, existing);
      return merging.merge(ctx, guest, existing);
    },
  };

  const locations = catalogOptions.stockLocationStrategy;
  catalogOptions.stockLocationStrategy = {
    ...lifeCycleOf(locations),
    forAllocation: locations.forAllocation.bind(locations),
    forRelease: locations.forRelease.bind(locations),
    forSale: locations.forSale.bind(locations),
    forCancellation: locations.forCancellation.bind(locations),
    /** For a buyer, the units in the holds of others count as allocated. */
    async getAvailableStock(ctx, variant, levels) {
      const { stockOnHand, stockAllocated } = await locations.getAvailableStock(ctx, variant, levels);
      const drop = ctx.apiType === "shop" ? await stock.free(ctx, variant) : undefined;
      if (!drop || drop.free >= stockOnHand - stockAllocated) return { stockOnHand, stockAllocated };
      const available = drop.free + (await checkout.ownUnits(ctx, drop.sku));
      return { stockOnHand, stockAllocated: Math.max(stockAllocated, stockOnHand - available) };
    },
  };
}

function lifeCycleOf(strategy: InjectableStrategy): InjectableStrategy {
  return { init: (injector) => strategy.init?.(injector), destroy: () => strategy.destroy?.() };
}
