export type * from "./calls.js";
export { Client } from "./client.js";
export type { ClientOptions } from "./cluster.js";
export type { ConsumeOptions } from "./consumer.js";
export * from "./errors.js";
export type { Item, Name } from "./request.js";
export type { Answer, Event, EventKind, FailedItem, Status } from "./types.js";
