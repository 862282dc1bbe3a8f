// Leads a call to an outcome that stays true, whatever copies of its request are on their way.

import { type Cluster, termsOf, unavailable } from "./cluster.js";
import { OutcomeUnknownError, RejectedError } from "./errors.js";
import { keyOf, type Turns } from "./id_order.js";
import { Attempt, type Lane } from "./lane.js";
import type { Failure, Reply } from "./reply.js";
import { type CallOptions, duration, type Fields, Request, type Route } from "./request.js";
import { HOLD, type Outgoing, refusesTag } from "./shop_call.js";
import { checked } from "./trace.js";
import { STATUSES, type Status } from "./types.js";
import { type Terms, Turn } from "./waiting.js";

/** These say nothing about an earlier copy of the request. */
const DENIED: Status[] = ["unauthenticated", "forbidden", "full"];
const BAD: Status[] = ["invalid", "too_old", "maybe_forgotten", "needs_upgrade"];
/** A first attempt with one of these has the outcome. */
const OUTCOMES = new Set(STATUSES.filter((it) => !DENIED.includes(it) && !BAD.includes(it)));
/** A hold follows this many tags at once. Then other calls race for its cart, and it pauses for a random time. */
const PROMPT_TAGS = 4;
const TAG_PAUSE_MS_MAX = 25;

/** Makes the result of a call from its reply. */
export type Reader<T> = (reply: Reply, request: Outgoing) => T;

/** Makes a call of a `Client`. A wrong argument throws at once. */
export function call(
  cluster: Cluster,
  route: Route,
  fields: Fields,
  options: CallOptions & Fields = {},
): Promise<Reply> {
  const request = new Request(route, fields, options);
  // Nobody else knows an id of the client yet.
  const keys = request.id ? [keyOf(request.id)] : [];
  if ("order" in fields && keyOf(String(fields.order)) !== keys[0]) keys.push(keyOf(String(fields.order)));
  return send(cluster, request, keys, options, (reply) => reply);
}

/** Makes a call. It throws at once if the call is not admitted. */
export function send<T>(
  cluster: Cluster,
  request: Outgoing,
  keys: readonly string[],
  options: CallOptions,
  read: Reader<T>,
): Promise<T> {
  const { route } = request;
  request.trace = checked(options.traceparent ?? cluster.trace());
  const timeoutMs = duration("timeoutMs", options.timeoutMs ?? cluster.timeoutMs);
  const terms = termsOf(timeoutMs, options.signal, request.waitMs);
  const isOwnId = route.takesId && !request.id;
  if (isOwnId) (request as Request).id = cluster.ids.next();
  cluster.failFast(request);
  const lane = cluster.lanes[route.lane];
  if (terms.signal?.aborted) throw unavailable("the call was aborted", request.id);
  if (lane.calls >= cluster.callsMax) {
    throw unavailable(`${lane.calls} calls already wait, see callsMax`, request.id);
  }
  return new Promise((resolve) => new Call(cluster, lane, request, keys, terms, isOwnId, read, resolve).start());
}

/** Waits for the earlier calls with its keys, and then goes to its lane. Most calls cost only the promise of their caller. */
class Call<T> {
  private turns: Turns | undefined = undefined;

  constructor(
    private readonly cluster: Cluster,
    private readonly lane: Lane,
    private readonly request: Outgoing,
    private keys: readonly string[],
    private readonly terms: Terms,
    private readonly isOwnId: boolean,
    private readonly read: Reader<T>,
    private readonly resolve: (result: T | Promise<T>) => void,
  ) {}

  start(): void {
    this.turns = this.cluster.idOrder.enter(this.keys, this.terms);
    this.lane.calls++;
    if (this.turns) this.awaitTurns(this.turns).catch((error: unknown) => this.fail(error));
    else this.attempt();
  }

  receive(first: Reply | Failure): void {
    if ("answer" in first && OUTCOMES.has(first.answer.status) && !refusesTag(first, this.request)) this.succeed(first);
    else queueMicrotask(this.retry.bind(this, first));
  }

  private async awaitTurns(turns: Turns): Promise<void> {
    for (const turn of turns) {
      if (turn && !(await turn.result)) throw unavailable("an earlier call for this id has not ended", this.request.id);
    }
    this.attempt();
  }

  private attempt(): void {
    // A read sees the earlier calls, but a change must not wait for it.
    if (this.request.route.method === "GET") {
      this.cluster.idOrder.leave(this.keys, this.turns);
      this.keys = [];
    }
    try {
      this.lane.send(new Attempt(this.request, this.terms, true, this));
    } catch (error) {
      // Such as for a signal that is none.
      this.fail(error);
    }
  }

  private retry(first: Reply | Failure): void {
    finish(this.cluster, this.request, this.terms, first, this.isOwnId).then(
      (reply) => this.succeed(reply),
      (error: unknown) => this.fail(error),
    );
  }

  private succeed(reply: Reply): void {
    try {
      this.end(this.read(reply, this.request));
    } catch (error) {
      this.fail(error);
    }
  }

  private fail(error: unknown): void {
    this.end(Promise.reject(error as Error));
  }

  private end(result: T | Promise<T>): void {
    this.lane.calls--;
    this.cluster.idOrder.leave(this.keys, this.turns);
    this.resolve(result);
  }
}

async function finish(
  cluster: Cluster,
  request: Outgoing,
  terms: Terms,
  first: Reply | Failure,
  isOwnId: boolean,
): Promise<Reply> {
  let reply = await ask(cluster, request, terms, first);
  // Such an answer has corrected the clock.
  if (isOwnId && (reply.answer.status === "too_old" || reply.answer.field === "id_time_ms")) {
    (request as Request).id = cluster.ids.next();
    const again = termsOf(terms.timeoutMs, terms.signal);
    reply = await ask(cluster, request, again, await cluster.attempt(request, again));
  }
  const { answer } = reply;
  if (answer.status === "full" && request.route === HOLD) return reply;
  if (DENIED.includes(answer.status) || BAD.includes(answer.status)) throw new RejectedError(answer);
  return reply;
}

async function ask(cluster: Cluster, request: Outgoing, terms: Terms, first: Reply | Failure): Promise<Reply> {
  const reply = await followTags(cluster, request, terms, await cluster.retry(request, terms, first));
  const { status, id } = reply.answer;
  if (reply.inDoubt && DENIED.includes(status)) throw new OutcomeUnknownError(`a retry was ${status}`, id);
  return reply;
}

/**
 * Repeats a hold with the tag that its cart has now.
 *
 * Nobody does so for the late copy of a call that has ended, so that copy changes nothing. The call keeps
 * its turn meanwhile, so no later call of this client for the cart can overtake it.
 */
async function followTags(cluster: Cluster, request: Outgoing, terms: Terms, reply: Reply): Promise<Reply> {
  for (let tags = 1; refusesTag(reply, request); tags++) {
    request.tag = reply.document.tag as string;
    const due = performance.now() + (tags > PROMPT_TAGS ? Math.random() * TAG_PAUSE_MS_MAX : 0);
    if (due >= terms.deadline) {
      const cause = "other calls have changed the cart until the timeout";
      throw reply.inDoubt ? new OutcomeUnknownError(cause, request.id) : unavailable(cause, request.id);
    }
    if (tags > PROMPT_TAGS) await new Turn({ ...terms, deadline: due }).result;
    reply = await cluster.retry(request, terms, await cluster.attempt(request, terms), reply.inDoubt);
  }
  return reply;
}
