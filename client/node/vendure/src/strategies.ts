// Adds Sluice to the strategies and processes that the shop has configured.

import {
  DefaultStockAllocationStrategy,
  type InjectableStrategy,
  type Injector,
  type OrderProcess,
  type OrderState,
  type RuntimeVendureConfig,
  type StockLocationStrategy,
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
  if (orderOptions.stockAllocationStrategy.constructor !== DefaultStockAllocationStrategy) {
    throw new Error("SluicePlugin needs DefaultStockAllocationStrategy: it sells units when their order is paid");
  }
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
    forAllocation: locking(locations.forAllocation.bind(locations)),
    forRelease: locking(locations.forRelease.bind(locations)),
    forSale: locking(locations.forSale.bind(locations)),
    forCancellation: locking(locations.forCancellation.bind(locations)),
    /** For a buyer, the units in the holds of others count as allocated. */
    async getAvailableStock(ctx, variant, levels) {
      const { stockOnHand, stockAllocated } = await locations.getAvailableStock(ctx, variant, levels);
      const drop = await stock.free(ctx, variant);
      if (!drop || drop.free >= stockOnHand - stockAllocated) return { stockOnHand, stockAllocated };
      const available = drop.free + (await checkout.ownUnits(ctx, drop.sku));
      return { stockOnHand, stockAllocated: Math.max(stockAllocated, stockOnHand - available) };
    },
  };
}

type Choice = StockLocationStrategy["forAllocation"];

/** Vendure calls these methods before it changes a stock level. */
function locking(choose: Choice): Choice {
  return async (ctx, places, line, quantity) => {
    await stock.lock(ctx, [line.productVariantId]);
    return choose(ctx, places, line, quantity);
  };
}

function lifeCycleOf(strategy: InjectableStrategy): InjectableStrategy {
  return { init: (injector) => strategy.init?.(injector), destroy: () => strategy.destroy?.() };
}
