import { readFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";

import { Endpoint, type Failure } from "./endpoint.js";
import { OutcomeUnknownError, UnavailableError } from "./errors.js";
import { Ids } from "./ids.js";
import type { Reply } from "./reply.js";
import type { Request } from "./request.js";
import { Turns } from "./turns.js";
import { STATUSES } from "./types.js";

/** The first and the longest pause after all nodes have failed. */
const PAUSE_MS = 25;
const PAUSE_MS_MAX = 500;
/** Calls still fail for this long after the nodes are back. */
const PROBE_PAUSE_MS = 200;
/** A cheap request that needs a leader. */
const PROBE: Request = { method: "GET", path: "/v1/reservations/probe", id: "", body: "" };

export interface ClientOptions {
  /** The token of an account. */
  token?: string | undefined;
  /** A PEM file with the only certificate authorities to trust. */
  caFile?: string | undefined;
  /** How long a call is retried. Default: 5,000. */
  timeoutMs?: number | undefined;
  /** How long one node may take. Default: 2,500. */
  attemptTimeoutMs?: number | undefined;
  /** The further time for finding out what an unanswered call has done. Default: 5,000. */
  resolveTimeoutMs?: number | undefined;
}

/** Sends a request to one node after the other, and knows whether any of them answers. */
export class Cluster {
  readonly ids = new Ids();
  readonly turns = new Turns();
  readonly timeoutMs: number;
  readonly resolveTimeoutMs: number;
  isClosed = false;
  readonly #attemptTimeoutMs: number;
  readonly #endpoints: Endpoint[];
  #current: number;
  /** Exists from a call that has run out of time until the next answer. */
  #outage: { cause?: string } | undefined;

  constructor(nodes: readonly string[], options: ClientOptions) {
    const token = options.token?.trim();
    if (token && /[^!-~]/.test(token)) throw new TypeError("the token has an invalid character");
    const ca = options.caFile === undefined ? undefined : readFileSync(options.caFile, "utf8");
    if (ca?.includes("CERTIFICATE-----") === false) {
      throw new TypeError(`${options.caFile} contains no PEM certificate`);
    }
    this.#endpoints = nodes.map((node) => new Endpoint(node.trim(), token, ca));
    const secure = nodes.filter((node) => node.includes("https://")).length;
    if ((ca || secure > 0) && secure < nodes.length) {
      throw new TypeError("with caFile or an https:// node, each URL needs https://");
    }
    this.#current = Math.floor(Math.random() * nodes.length);
    this.timeoutMs = duration("timeoutMs", options.timeoutMs ?? 5000);
    this.#attemptTimeoutMs = duration("attemptTimeoutMs", options.attemptTimeoutMs ?? 2500);
    this.resolveTimeoutMs = duration("resolveTimeoutMs", options.resolveTimeoutMs ?? 5000);
  }

  failFast({ id }: Request): void {
    if (this.#outage?.cause) throw unavailable(this.#outage.cause, id);
  }

  /** `inDoubt` says that an earlier copy of the request may have arrived, or may still arrive. */
  async retry(request: Request, ms: number, inDoubt = false): Promise<Reply & { inDoubt: boolean }> {
    const deadline = performance.now() + ms + (request.waitMs ?? 0);
    const left = () => Math.max(deadline - performance.now(), 0);
    let cause = "no time is left";
    for (let attempts = 1, pauseMs = PAUSE_MS; left() > 0; attempts++) {
      const result = await this.once(request, left());
      if ("cause" in result) {
        // An attempt that the deadline has cut short says less than the one before it.
        if (attempts === 1 || left() > PAUSE_MS) cause = result.cause;
        inDoubt ||= result.wasSent;
        if (attempts % this.#endpoints.length !== 0) continue;
      } else if (!STATUSES.includes(result.answer.status)) {
        throw new OutcomeUnknownError(`the status ${result.answer.status} is unknown`, request.id);
      } else if (result.code === 429 && inDoubt) {
        cause = `a retry was ${result.answer.status}`;
      } else {
        return { ...result, inDoubt };
      }
      const { retryAfterMs = 0 } = "cause" in result ? result : result.answer;
      const waitMs = Math.max((pauseMs * (1 + Math.random())) / 2, retryAfterMs);
      if (waitMs >= left()) break;
      await sleep(waitMs);
      pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
    }
    if (!this.#outage) void this.#watch();
    throw inDoubt ? new OutcomeUnknownError(cause, request.id) : unavailable(cause, request.id);
  }

  async once(request: Request, ms = Infinity, node = this.#current): Promise<Reply | Failure> {
    const timeoutMs = Math.min(ms, this.#attemptTimeoutMs + (request.waitMs ?? 0));
    const result = await this.#endpoints[node]!.send(request, timeoutMs);
    if ("answer" in result) {
      this.#outage = undefined;
      if (result.answer.serverTimeMs) this.ids.correct(result.answer.serverTimeMs);
    } else if (this.#current === node) {
      this.#current = (node + 1) % this.#endpoints.length;
    }
    return result;
  }

  close(): void {
    this.isClosed = true;
    for (const endpoint of this.#endpoints) endpoint.close();
  }

  /** Probes the nodes until one answers. Calls fail fast once each of them has failed. */
  async #watch(): Promise<void> {
    const outage: { cause?: string } = (this.#outage = {});
    const [first, count] = [this.#current, this.#endpoints.length];
    for (let probes = 0; this.#outage === outage && !this.isClosed; ) {
      const result = await this.once(PROBE, Infinity, (first + probes) % count);
      if ("cause" in result && ++probes % count === 0) {
        outage.cause = result.cause;
        await sleep(PROBE_PAUSE_MS, undefined, { ref: false });
      }
    }
  }
}

function unavailable(cause: string, id: string): UnavailableError {
  return new UnavailableError(`no node answers, and nothing was sent: ${cause}`, id);
}

function duration(name: string, ms: number): number {
  if (Number.isFinite(ms) && ms > 0 && ms <= 86_400_000) return ms;
  throw new RangeError(`${name} must be a positive number, and at most a day`);
}
