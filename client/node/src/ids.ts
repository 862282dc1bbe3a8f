import { randomUUID } from "node:crypto";

/** Makes UUIDs of version 7, in the form that events have. */
export class Ids {
  /** The server's time at the start of the monotonic clock, once a server has told it. */
  #originMs: number | undefined;

  next(): string {
    const nowMs = this.#originMs === undefined ? Date.now() : this.#originMs + performance.now();
    const variantAndRandom = randomUUID().slice(15).replaceAll("-", "");
    return `${Math.floor(nowMs).toString(16).padStart(12, "0")}7${variantAndRandom}`;
  }

  correct(serverTimeMs: number): void {
    this.#originMs = serverTimeMs - performance.now();
  }
}
