import { performance } from "node:perf_hooks";
import { setTimeout as sleep } from "node:timers/promises";

import { Endpoint } from "./endpoint.js";
import { OutcomeUnknownError, UnavailableError } from "./errors.js";
import { noteFailure } from "./given_up.js";
import { commonHeaders } from "./headers.js";
import { IdOrder } from "./id_order.js";
import { Ids } from "./ids.js";
import { Attempt, Lane } from "./lane.js";
import { LeaderSearch } from "./leader_search.js";
import { Nodes } from "./nodes.js";
import type { Failure, Reply } from "./reply.js";
import { duration, type LaneName, Request } from "./request.js";
import { NAK, SHOW_RESERVATION } from "./routes.js";
import type { Outgoing } from "./shop_call.js";
import { secureContextOf } from "./tls.js";
import { ofActiveSpan } from "./trace.js";
import { STATUSES } from "./types.js";
import { type Terms, Turn } from "./waiting.js";

/** The first and the longest pause after all nodes have failed. */
const PAUSE_MS = 25;
const PAUSE_MS_MAX = 500;
/** Calls still fail for this long after the nodes are back. */
const PROBE_PAUSE_MS = 200;
/** A cheap request that needs a leader. */
const PROBE = new Request({ ...SHOW_RESERVATION, lane: "probe" }, { id: "probe" });
const KNOWN_STATUSES = new Set<string>(STATUSES);

export interface ClientOptions {
  /** The token of an account. */
  token?: string | undefined;
  /** A PEM file with the only certificate authorities to trust. */
  caFile?: string | undefined;
  /** A PEM file with the certificate of this client, and its chain. */
  certFile?: string | undefined;
  /** A PEM file with the key of this certificate. Default: it is in `certFile`. */
  keyFile?: string | undefined;
  /** Further headers for each request, such as the key of a gateway. */
  headers?: Readonly<Record<string, string>> | undefined;
  /** How long a call is retried. Default: 5,000. */
  timeoutMs?: number | undefined;
  /** How long one node may take. Default: 2,500. */
  attemptTimeoutMs?: number | undefined;
  /** How many calls of one kind may wait. Further ones are unavailable. Default: 100,000. */
  callsMax?: number | undefined;
  /** Returns the `traceparent` of a call. Default: that of the active span of OpenTelemetry. */
  trace?: (() => string | undefined) | undefined;
}

/** Sends a request to one node after the other, and knows whether any of them answers. */
export class Cluster {
  readonly ids = new Ids();
  readonly idOrder = new IdOrder();
  readonly lanes: Record<LaneName, Lane>;
  readonly timeoutMs: number;
  readonly callsMax: number;
  readonly trace: () => string | undefined;
  isClosed = false;
  readonly #nodes: Nodes;
  readonly #closing = new AbortController();

  constructor(urls: readonly string[], options: ClientOptions) {
    const { caFile, certFile, keyFile } = options;
    const headers = commonHeaders(options.token?.trim() ?? "", options.headers ?? {});
    const secure = urls.filter((url) => url.includes("https://")).length;
    const hasTls = secure > 0 || (caFile ?? certFile ?? keyFile) !== undefined;
    const context = hasTls ? secureContextOf(caFile, certFile, keyFile) : undefined;
    const endpoints = urls.map((url) => new Endpoint(url.trim(), headers, context));
    if (hasTls && secure < urls.length) {
      throw new TypeError("with caFile, certFile or an https:// node, each URL needs https://");
    }
    this.timeoutMs = duration("timeoutMs", options.timeoutMs ?? 5000);
    const attemptTimeoutMs = duration("attemptTimeoutMs", options.attemptTimeoutMs ?? 2500);
    this.callsMax = options.callsMax ?? 100_000;
    if (!(this.callsMax >= 1)) throw new RangeError("callsMax must be at least 1");
    this.trace = options.trace ?? ofActiveSpan;
    const search = new LeaderSearch((follower) => this.#probeOthers(follower));
    const nodes = (this.#nodes = new Nodes(endpoints, this.timeoutMs, attemptTimeoutMs, search));
    this.lanes = {
      hold: new Lane(nodes, "frames"),
      pay: new Lane(nodes, "frames"),
      take: new Lane(nodes, "batches"),
      settle: new Lane(nodes, "batches"),
      ask: new Lane(nodes, "batches"),
      alone: new Lane(nodes, "singles"),
      wait: new Lane(nodes, "singles"),
      probe: new Lane(nodes, "singles"),
    };
  }

  failFast({ id }: Outgoing): void {
    const cause = this.#nodes.outage?.cause;
    if (cause) throw unavailable(`no node answers: ${cause}`, id);
  }

  /** Sends a request ahead of the first attempts of calls. */
  attempt(request: Outgoing, terms: Terms, node?: number): Promise<Reply | Failure> {
    return new Promise((receive) => {
      const attempt = new Attempt(request, terms, false, { receive });
      attempt.node = node;
      this.lanes[request.route.lane].send(attempt);
    });
  }

  /** Goes on after the result of a first attempt, until the request has a reply. */
  async retry(request: Outgoing, terms: Terms, result: Reply | Failure, inDoubt = false): Promise<Reply> {
    const left = () => terms.deadline - performance.now();
    let cause: string | undefined;
    let refusals = 0;
    for (let attempts = 1, pauseMs = PAUSE_MS; ; attempts++) {
      if ("answer" in result) {
        const { status, serverTimeMs, retryAfterMs } = result.answer;
        if (serverTimeMs) this.ids.correct(serverTimeMs);
        if (!KNOWN_STATUSES.has(status)) {
          throw new OutcomeUnknownError(`the status ${status} is unknown`, request.id);
        }
        // "Later" says nothing about the earlier attempt.
        if (!inDoubt || result.code !== 429) return { ...result, inDoubt };
        result = { cause: `a retry was ${status}`, wasSent: true, retryAfterMs };
      }
      noteFailure(request, result.wasSent);
      inDoubt ||= result.wasSent && request.route.method !== "GET";
      if (result.isLocal || terms.signal?.aborted) break;
      // An attempt that the deadline has cut short says less than the one before it.
      if (attempts === 1 || left() > PAUSE_MS) cause = result.cause;
      refusals = result.isRefusal ? refusals + 1 : 0;
      if (refusals === this.#nodes.endpoints.length) break;
      // Each copy of a nak would count as a failed delivery.
      if (left() <= 0 || (inDoubt && request.route === NAK)) break;
      if (attempts % this.#nodes.endpoints.length === 0) {
        const waitMs = Math.max((pauseMs * (1 + Math.random())) / 2, result.retryAfterMs ?? 0);
        if (waitMs >= left()) break;
        await new Turn({ ...terms, deadline: performance.now() + waitMs }).result;
        pauseMs = Math.min(2 * pauseMs, PAUSE_MS_MAX);
      }
      result = await this.attempt(request, terms);
    }
    if (terms.signal?.aborted) cause = "the call was aborted";
    // A call that has only waited in the client knows nothing about the nodes.
    else if (cause === undefined) cause = result.cause;
    else if (!this.#nodes.outage && !result.isRefusal) void this.#watch();
    throw inDoubt ? new OutcomeUnknownError(cause, request.id) : unavailable(cause, request.id);
  }

  once(request: Request, node?: number): Promise<Reply | Failure> {
    const signal = request === PROBE ? this.#closing.signal : undefined;
    return this.attempt(request, termsOf(this.#nodes.attemptTimeoutMs, signal), node);
  }

  close(): void {
    this.isClosed = true;
    this.#closing.abort();
    for (const endpoint of this.#nodes.endpoints) endpoint.close();
  }

  /** The probes leave together, so that a silent node delays no other. */
  #probeOthers(follower: number): void {
    for (const node of this.#nodes.endpoints.keys()) {
      if (node !== follower) void this.once(PROBE, node);
    }
  }

  /** Probes the nodes until one answers. Calls fail fast once each of them has failed. */
  async #watch(): Promise<void> {
    const nodes = this.#nodes;
    const outage: { cause?: string } = (nodes.outage = {});
    const [first, count] = [nodes.preferred, nodes.endpoints.length];
    for (let probes = 0; nodes.outage === outage && !this.isClosed; ) {
      const node = (first + probes) % count;
      const result = await this.once(PROBE, node);
      if ("answer" in result) {
        nodes.preferred = node;
      } else if (result.isRefusal) {
        // A proxy may refuse probes, and still pass on other calls.
        nodes.outage = undefined;
      } else if (!result.isLocal && ++probes % count === 0) {
        outage.cause = result.cause;
        await sleep(PROBE_PAUSE_MS, undefined, { ref: false });
      }
    }
  }
}

export function termsOf(timeoutMs: number, signal?: AbortSignal, waitMs = 0): Terms {
  return { deadline: performance.now() + timeoutMs + waitMs, timeoutMs, signal };
}

export function unavailable(cause: string, id: string): UnavailableError {
  return new UnavailableError(`nothing was done: ${cause}`, id);
}
