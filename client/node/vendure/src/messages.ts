// What buyers and staff read when they are refused.

import { Logger, type ProductVariant, type RequestContext } from "@vendure/core";
import { type Refused, SluiceError } from "sluice-client";
import { skuOf } from "./stock.js";

/** A message, or nothing if a step has succeeded. */
export type Refusal = string | undefined;

export const UNAVAILABLE = "We cannot reserve your items right now. Please try again in a minute.";
export const PENDING = "We have received your payment, and will finish your order shortly.";
export const NO_UNITS = "The items were gone when the payment arrived, so it must be refunded.";
export const CHANGED = "This order has just changed. Please load it again.";
export const CHECKING = "We are checking your earlier payment for this order. Please do not pay again.";
export const NOT_AVAILABLE = "We cannot sell you these items.";
export const NO_DEAL = "This deal is not available. Please remove its item from your cart.";
export const MIXED_DEAL = "Please order each product either with its deal or without it.";
export const FIXED_DEAL = "To change its deal, please remove this item and add it again.";

/** These pass by themselves, so a paid order waits. */
const PASSING: Refused["reason"][] = ["changed", "limited", "queueing", "unknown_product"];

export function messageOf(ctx: RequestContext, refused: Refused, items: { variant: ProductVariant; deal?: string | undefined }[]): string {
  if (refused.reason === "not_open" && refused.opensMs) return `This sale starts on ${new Date(refused.opensMs).toUTCString()}.`;
  if (refused.unpaidCart) return refused.message;
  for (const { variant, deal } of items) {
    const failed = refused.items.find((it) => it.product === skuOf(variant));
    if (failed?.limit) return shortageOf(ctx, variant, `at most ${failed.limit} for each customer`);
    const isShort = failed?.reason === "insufficient" || failed?.reason === "sold_out";
    if (isShort) return shortageOf(ctx, variant, `${failed.free ?? 0} available${deal ? " with its deal" : ""}`);
  }
  return PASSING.includes(refused.reason) ? UNAVAILABLE : refused.message;
}

/** Vendure's own sentence, so that its translations apply. */
export function shortageOf(ctx: RequestContext, { translations, sku }: ProductVariant, detail: string): string {
  const translation = translations.find((it) => it.languageCode === ctx.languageCode) ?? translations[0];
  const productVariantNames = `${translation?.name ?? sku} (${detail})`;
  return ctx.translate("message.cannot-transition-to-payment-due-to-insufficient-stock", { productVariantNames });
}

export function asUnavailable(error: unknown): string {
  if (!(error instanceof SluiceError)) throw error;
  Logger.warn(error.message, "Sluice");
  return UNAVAILABLE;
}

/** SQLite locks no rows. After a lock, MySQL still reads the snapshot from before it. */
export function unsupported({ type }: { type: string }): Refusal {
  return type.endsWith("postgres") ? undefined : `Selling through Sluice needs PostgreSQL, but this shop uses ${type}`;
}
