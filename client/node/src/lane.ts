// The attempts that wait for one another, and how they share requests.
//
// At the end of a turn of the event loop, all attempts that wait leave together, if the lane has room
// for another request. So a single caller never waits, and many callers make batches without a timer.

import { Alarm } from "./alarm.js";
import type { Connection } from "./connection.js";
import type { Endpoint } from "./endpoint.js";
import type { Response } from "./http.js";
import type { Nodes } from "./nodes.js";
import { failureOfError } from "./proxy.js";
import type { Failure, Reply } from "./reply.js";
import type { Request } from "./request.js";
import type { Outgoing, ShopCall } from "./shop_call.js";
import { expire, GRACE_MS, type Terms, waitsOf } from "./waiting.js";

/** With fewer requests in flight, one that stalls would delay more calls. With more, batches shrink. */
const BATCHES_MAX = 4;
/** The same for calls that each need their own request, and so their own connection. */
const SINGLES_MAX = 256;
/** The limit of the server, and a length that fits into the usual buffer of a load balancer. */
const BATCH_CALLS_MAX = 256;
const BATCH_LENGTH_MAX = 14_000;
/** An idle lane sends this many attempts at once. The node works on them while other callers run. */
const EARLY_BATCH = 24;
/** The same for a cluster, where each further batch costs a sync on every node. */
const EARLY_BATCH_IN_CLUSTER = 96;
/** Beside other requests, this many leave at once. */
const FULL_BATCH = 170;
/**
 * A call that has only this share of its timeout left stays in the client. In an overload, each call
 * would otherwise leave too late for its answer, and so have an unknown outcome.
 */
const TIME_LEFT_MIN = 0.1;
/** For this many attempts that wait, two checks of the deadlines are one more millisecond apart. */
const CHECKS_PER_MS = 2000;

/** Sends a request once. */
export class Attempt {
  isDone = false;
  stage: "queued" | "connecting" | "sent" = "queued";
  /** The index of the node. Default: the one that is preferred when the attempt leaves. */
  node: number | undefined = undefined;
  /** The form in a batch of JSON. */
  call = "";
  next: Attempt | undefined = undefined;
  /** Closes the connection of a probe or a long poll. An open poll would take events that nobody gets. */
  onAbort: (() => void) | undefined = undefined;

  constructor(
    readonly request: Outgoing,
    readonly terms: Terms,
    /** A later attempt does not wait behind newer calls. */
    readonly isFirst: boolean,
    /** Gets the result while the lane is at work, and so must not send at once. */
    private readonly owner: { receive(result: Reply | Failure): void },
  ) {
    if (terms.signal) waitsOf(terms.signal).add(this);
  }

  finish(result: Reply | Failure): void {
    if (this.isDone) return;
    this.isDone = true;
    if (this.terms.signal) waitsOf(this.terms.signal).delete(this);
    this.owner.receive(result);
  }

  giveUp(): void {
    const wasSent = this.stage === "sent";
    if (this.terms.signal?.aborted) {
      this.finish({ cause: "the call was aborted", wasSent, isLocal: true });
      this.onAbort?.();
    } else if (this.stage === "queued") {
      this.finish({ cause: "the call has waited too long in the client", wasSent, isLocal: true });
    } else {
      this.finish({ cause: "no answer in time", wasSent });
    }
  }
}

/** It also has attempts whose callers have left. */
class Queue {
  head: Attempt | undefined;
  #tail: Attempt | undefined;

  push(attempt: Attempt): void {
    if (this.head) this.#tail!.next = attempt;
    else this.head = attempt;
    this.#tail = attempt;
  }

  *[Symbol.iterator](): Iterator<Attempt> {
    for (let attempt = this.head; attempt; attempt = attempt.next) yield attempt;
  }

  dropHead(): void {
    const head = this.head!;
    this.head = head.next;
    head.next = undefined;
  }
}

export class Lane {
  /** The calls that have begun and not ended. */
  calls = 0;
  readonly #firstAttempts = new Queue();
  readonly #laterAttempts = new Queue();
  #waiting = 0;
  /** The attempts of each request that is in flight. */
  readonly #flights: Attempt[][] = [];
  readonly #alarm = new Alarm(() => this.#checkDeadlines());
  #isFlushPlanned = false;
  /** Whether the last request had company. If not, a caller is probably alone, and need not wait. */
  #wasCrowded = false;

  constructor(
    private readonly nodes: Nodes,
    private readonly form: "frames" | "batches" | "singles",
  ) {}

  send(attempt: Attempt): void {
    if (attempt.terms.signal?.aborted) attempt.giveUp();
    (attempt.isFirst ? this.#firstAttempts : this.#laterAttempts).push(attempt);
    this.#alarm.set(attempt.terms.deadline + GRACE_MS);
    const isLarge = ++this.#waiting >= (this.nodes.isCluster ? EARLY_BATCH_IN_CLUSTER : EARLY_BATCH);
    const isReady = isLarge || !this.#wasCrowded;
    if (this.#flights.length === 0 ? isReady : this.#waiting === FULL_BATCH) this.#flush();
    else this.#planFlush();
  }

  #planFlush(): void {
    if (this.#isFlushPlanned) return;
    this.#isFlushPlanned = true;
    setImmediate(() => {
      this.#isFlushPlanned = false;
      this.#flush();
    });
  }

  #flush(): void {
    while (this.#waiting > 0) {
      const { form, nodes } = this;
      const makesBatches = form === "frames" || (form === "batches" && nodes.endpoints[nodes.preferred]!.takesBatches());
      if (this.#flights.length >= (makesBatches ? BATCHES_MAX : SINGLES_MAX)) return;
      const now = performance.now();
      const attempts = this.#board(makesBatches ? Math.min(this.#waiting, BATCH_CALLS_MAX) : 1, now);
      if (attempts.length > 0) void this.#fly(attempts, now);
    }
  }

  /** Takes the attempts for the next request. */
  #board(callsMax: number, now: number): Attempt[] {
    const attempts: Attempt[] = [];
    for (let length = 0; this.#waiting > 0 && attempts.length < callsMax; this.#waiting--) {
      const queue = this.#laterAttempts.head ? this.#laterAttempts : this.#firstAttempts;
      const attempt = queue.head!;
      const { deadline, timeoutMs } = attempt.terms;
      if (attempt.isFirst && deadline - now < TIME_LEFT_MIN * timeoutMs) attempt.giveUp();
      if (!attempt.isDone) {
        if (this.form === "frames") length += (attempt.request as ShopCall).length;
        else if (callsMax > 1) length += (attempt.call = (attempt.request as Request).asCall()).length;
        if (attempts.length > 0 && length > BATCH_LENGTH_MAX) break;
        attempt.stage = "connecting";
        attempts.push(attempt);
      }
      queue.dropHead();
    }
    return attempts;
  }

  async #fly(boarded: Attempt[], now: number): Promise<void> {
    const { node = this.nodes.preferred, terms, request } = boarded[0]!;
    const endpoint = this.nodes.endpoints[node]!;
    const isProbe = request.route.lane === "probe";
    const closesOnAbort = isProbe || request.waitMs > 0;
    let attempts = boarded;
    let results: (Reply | Failure)[] = [];
    let connection: Connection | undefined;
    let leader: string | undefined;
    this.#wasCrowded = this.#flights.length > 0 || attempts.length > 1;
    this.#flights.push(boarded);
    try {
      connection = endpoint.connection(now);
      connection.begin(now + this.nodes.patienceMs(terms.timeoutMs) + request.waitMs, !isProbe);
      if (closesOnAbort) attempts[0]!.onAbort = connection.fail.bind(connection, "aborted");
      if (connection.opening) {
        await connection.opening;
        attempts = attempts.filter((attempt) => !attempt.isDone);
      }
      if (attempts.length > 0) {
        const response = await connection.ask(this.#depart(endpoint, attempts));
        results = this.#decode(endpoint, response, attempts);
        leader = response.leader;
      }
    } catch (error) {
      if (closesOnAbort && terms.signal?.aborted) attempts = [];
      else connection?.noteFailure();
      results = attempts.map(({ stage }) => failureOfError(error as Error, stage === "sent"));
    }
    if (connection) endpoint.giveBack(connection);
    this.#flights.splice(this.#flights.indexOf(boarded), 1);
    this.#land(node, attempts, results);
    if (leader && "answer" in results[0]!) this.nodes.noteLeader(request.route, node, leader);
    if (this.#waiting > 0) this.#planFlush();
  }

  /** From now on, the attempts count as sent. */
  #depart(endpoint: Endpoint, attempts: readonly Attempt[]): string | Uint8Array {
    for (const attempt of attempts) attempt.stage = "sent";
    if (this.form === "frames") return endpoint.encodeFrame(attempts.map(({ request }) => request as ShopCall));
    const request = attempts[0]!.request as Request;
    if (attempts.length === 1) return endpoint.encodeAlone(request);
    return endpoint.encodeBatch(request.route.lane, attempts.map(({ call }) => call));
  }

  #decode(endpoint: Endpoint, response: Response, attempts: readonly Attempt[]): (Reply | Failure)[] {
    const requests = attempts.map(({ request }) => request);
    return this.form === "frames" ? endpoint.decodeFrame(response, requests as ShopCall[]) : endpoint.decode(response, requests as Request[]);
  }

  #checkDeadlines(): void {
    const now = performance.now();
    let earliest = Infinity;
    for (const attempts of [this.#firstAttempts, this.#laterAttempts, ...this.#flights]) {
      for (const attempt of attempts) {
        if (attempt.isDone) continue;
        const due = attempt.terms.deadline + GRACE_MS;
        if (due <= now) expire(attempt);
        else earliest = Math.min(earliest, due);
      }
    }
    this.#alarm.set(Math.max(earliest, now + this.#waiting / CHECKS_PER_MS));
  }

  #land(node: number, attempts: readonly Attempt[], results: readonly (Reply | Failure)[]): void {
    for (let index = 0; index < attempts.length; index++) {
      const attempt = attempts[index]!;
      const result = results[index]!;
      if ("answer" in result) {
        this.nodes.outage = undefined;
        attempt.finish(result);
      } else {
        this.nodes.moveFrom(node);
        attempt.finish({ ...result, cause: `${this.nodes.endpoints[node]!.name}: ${result.cause}` });
      }
    }
  }
}
