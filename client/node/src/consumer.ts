import { randomInt } from "node:crypto";
import { setTimeout as sleep } from "node:timers/promises";

import type { Cluster } from "./cluster.js";
import { GapError, OutcomeUnknownError, RejectedError, UnavailableError } from "./errors.js";
import { call } from "./outcome.js";
import { convert, type Reply } from "./reply.js";
import { type Fields, Request, type Route } from "./request.js";
import { ACK, LEAVE_GROUP, NAK, POLL } from "./routes.js";
import type { Answer, Event, EventBatch } from "./types.js";

const POLL_WAIT_MS = 1000;
/** Must be well below the session timeout of the group. */
const HEARTBEAT_MS = 500;
const PAUSE_MS = 200;
const WARNING_INTERVAL_MS = 10_000;

export interface ConsumeOptions {
  /** The number of this process in the group, which is not 0. Default: a random one. */
  member?: number | bigint | undefined;
  /** Ends the loop after the present event. */
  signal?: AbortSignal | undefined;
  /** Accepts that these events were deleted. Without it, the loop ends with a `GapError`. */
  onGap?: ((from: bigint, to: bigint) => unknown) | undefined;
  /** Goes on where only a restore has left a gap. Its catch-up has listed the sales in that gap. */
  passRestores?: boolean | undefined;
  /** Gets the failures after which the loop continues. Default: `console.error`. */
  onError?: ((error: Error) => void) | undefined;
}

/** The loop of one member of a consumer group. */
export class Consumer {
  /** The batch in work, and its last handled event. */
  #progress: { receipt: string; upto: bigint } | undefined;
  /** The last acknowledgement of `#keepSession`, which may be in flight. */
  #heartbeat: Promise<Answer | undefined> | undefined;
  #hasEnded = false;

  constructor(
    private readonly cluster: Cluster,
    private readonly group: string,
    private readonly handler: (event: Event) => unknown,
    private readonly options: ConsumeOptions,
  ) {}

  async run(): Promise<void> {
    const member = this.options.member ?? randomInt(1, 2 ** 48);
    void this.#keepSession();
    try {
      let idleReceipt: string | undefined;
      while (!this.#stops()) {
        const reply = await this.#insist(POLL, { member, waitMs: POLL_WAIT_MS });
        if (!reply?.answer.ok) continue;
        const batch = convert("EventBatch", reply.document) as unknown as EventBatch;
        const isIdle = batch.status === "done" && batch.events.length === 0;
        // An idle group need not write the same acknowledgement each second.
        if (!isIdle || batch.receipt !== idleReceipt) await this.#process(batch);
        idleReceipt = isIdle ? batch.receipt : undefined;
      }
    } finally {
      this.#hasEnded = true;
      await this.#heartbeat;
      await this.#once(LEAVE_GROUP, { member });
    }
  }

  async #process({ status, receipt, events, gapFrom, gapTo, gapOfRestore }: EventBatch): Promise<void> {
    const progress = (this.#progress = { receipt, upto: 0n });
    if (status === "gap") {
      const { onGap, passRestores } = this.options;
      if (onGap) await onGap(gapFrom!, gapTo!);
      else if (!(passRestores && gapOfRestore)) throw new GapError(gapFrom!, gapTo!);
    }
    for (const event of events) {
      const { sequence } = event;
      if (this.#stops() || !this.#progress) return this.#finish(progress);
      try {
        await this.handler(event);
      } catch (cause) {
        this.#report(`event ${sequence} has failed`, cause);
        await this.#finish(progress);
        // The shutdown itself may have caused the failure.
        if (this.#stops()) return;
        // Each copy would count as a failed delivery.
        const answer = await this.#once(NAK, { receipt, sequence });
        return this.#pause(answer?.ok ? (answer.retryAfterMs ?? 0) : PAUSE_MS);
      }
      progress.upto = sequence;
    }
    return this.#finish({ receipt });
  }

  async #finish(acknowledgement: Fields): Promise<void> {
    this.#progress = undefined;
    await this.#insist(ACK, acknowledgement);
  }

  /** Acknowledges the progress of a slow handler. A silent member would lose its partitions. */
  async #keepSession(): Promise<void> {
    while (!this.#hasEnded) {
      const progress = this.#progress;
      this.#heartbeat = progress && this.#once(ACK, progress);
      const answer = await this.#heartbeat;
      if (answer?.status === "not_member" && this.#progress === progress) this.#progress = undefined;
      await sleep(HEARTBEAT_MS, undefined, { ref: false });
    }
  }

  /** Sends a request until it has an answer, or until the loop stops. */
  async #insist(route: Route, fields: Fields): Promise<Reply | undefined> {
    let nextWarning = 0;
    do {
      try {
        const reply = await call(this.cluster, route, { group: this.group, ...fields });
        if (reply.answer.status === "unknown_group") throw new RejectedError(reply.answer);
        return reply;
      } catch (error) {
        if (!(error instanceof UnavailableError || error instanceof OutcomeUnknownError)) throw error;
        if (performance.now() >= nextWarning) {
          this.#report("waiting for the cluster", error);
          nextWarning = performance.now() + WARNING_INTERVAL_MS;
        }
      }
      await this.#pause(PAUSE_MS);
    } while (!this.#stops());
    return undefined;
  }

  async #once(route: Route, fields: Fields): Promise<Answer | undefined> {
    const result = await this.cluster.once(new Request(route, { group: this.group, ...fields }));
    return "answer" in result ? result.answer : undefined;
  }

  async #pause(ms: number): Promise<void> {
    for (; ms > 0 && !this.#stops(); ms -= PAUSE_MS) await sleep(Math.min(ms, PAUSE_MS));
  }

  #stops(): boolean {
    return this.cluster.isClosed || this.options.signal?.aborted === true;
  }

  #report(what: string, cause: unknown): void {
    (this.options.onError ?? console.error)(new Error(`group ${this.group}: ${what}`, { cause }));
  }
}
