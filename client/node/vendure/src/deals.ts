// A line names the drop whose deal it wants. The shop's price can follow this name, because the order
// is not placed unless Sluice has held the line's units in that drop.

import { LanguageCode, type OrderLine, type RuntimeVendureConfig } from "@vendure/core";
import type { CartItem } from "sluice-client";
import type { Round } from "./entities.js";
import { FIXED_DEAL } from "./messages.js";

export interface WantedItem {
  product: string;
  quantity: number;
  /** The drop that its lines name. */
  deal?: string | undefined;
}

export function addDealField({ customFields, orderOptions }: RuntimeVendureConfig): void {
  customFields.OrderLine.push({ name: "sluiceDeal", type: "string", label: [{ languageCode: LanguageCode.en, value: "Deal" }] });
  orderOptions.orderInterceptors.push({
    /** A `changedPriceHandlingStrategy` may keep the first price of a line. */
    willAdjustOrderLine(_ctx, _order, input) {
      const deal = input.customFields?.sluiceDeal;
      return deal === undefined || (deal || undefined) === askedBy(input.orderLine) ? undefined : FIXED_DEAL;
    },
  });
}

export function askedBy(line: OrderLine): string | undefined {
  return line.customFields?.sluiceDeal || undefined;
}

export function hasDeals(held: readonly CartItem[], wanted: readonly WantedItem[]): boolean {
  return wanted.every(({ product, deal }) => !deal || roundOf(held, product)?.drop === deal);
}

export function roundOf(held: readonly CartItem[], product: string): Round | null {
  const item = held.find((it) => it.product === product);
  return item?.drop ? { drop: item.drop, slotMs: item.slotMs } : null;
}
