export type * from "./calls.js";
export { Client } from "./client.js";
export type { ClientOptions } from "./cluster.js";
export type { ConsumeOptions } from "./consumer.js";
export * from "./errors.js";
export type { Listing } from "./listing.js";
export type { CallOptions, Item, Name } from "./request.js";
export type { ReturnOnceOptions } from "./return_once.js";
export * from "./shop.js";
export type * from "./shop_results.js";
export type {
  Answer,
  Availability,
  Ban,
  DealOffer,
  Draw,
  DropResults,
  DropState,
  Event,
  EventBatch,
  EventKind,
  FailedItem,
  Group,
  Line,
  LineTier,
  Order,
  OrderItem,
  Product,
  ProductResults,
  Rate,
  Reservation,
  ReturnTerms,
  RoundResults,
  Sale,
  SaleKey,
  Slot,
  Status,
  TakenEvents,
  Turn,
} from "./types.js";
export { buyerKey } from "./keys.js";
// oxlint-disable-next-line import/no-cycle -- `import sluice from` gets all names.
export * as default from "./index.js";
