import type { Endpoint } from "./endpoint.js";

/** Which node gets the next request, and what the lanes have learnt about the nodes. */
export class Nodes {
  preferred: number;
  /** Exists from a call that has run out of time until the next answer. */
  outage: { cause?: string } | undefined;

  constructor(
    readonly endpoints: readonly Endpoint[],
    readonly timeoutMs: number,
    readonly attemptTimeoutMs: number,
  ) {
    this.preferred = Math.floor(Math.random() * endpoints.length);
  }

  /** The time for a request. Neither a wait in the client nor a hasty call shortens it. */
  patienceMs(timeoutOfCallMs: number): number {
    return Math.min(this.attemptTimeoutMs, Math.max(this.timeoutMs, timeoutOfCallMs));
  }

  moveFrom(index: number): void {
    if (this.preferred === index) this.preferred = (index + 1) % this.endpoints.length;
  }
}
