// Leads a call to an outcome that stays true, whatever copies of its request are on their way.

import { type Cluster, termsOf, unavailable } from "./cluster.js";
import { AbortedError, OutcomeUnknownError, RejectedError } from "./errors.js";
import { keyOf } from "./id_order.js";
import { idOfTicket } from "./ids.js";
import type { Failure, Reply } from "./reply.js";
import { type CallOptions, duration, type Fields, Request, type Route } from "./request.js";
import { RESOLVE, RETURN_UNITS } from "./routes.js";
import { checked } from "./trace.js";
import { STATUSES, type Status } from "./types.js";
import type { Terms, Turn } from "./waiting.js";

/** These say nothing about an earlier copy of the request. */
const DENIED: Status[] = ["unauthenticated", "forbidden", "full"];
const BAD: Status[] = ["invalid", "too_old", "maybe_forgotten", "needs_upgrade"];
/** A first attempt with one of these has the outcome. */
const OUTCOMES = new Set(STATUSES.filter((it) => !DENIED.includes(it) && !BAD.includes(it)));
/** After these answers to a resolve, no copy has taken units or can take any. */
const EMPTY: Status[] = ["tombstone", "refused", ...BAD];
const DONE: Status[] = ["reserved", "confirmed", "done"];
/** A return whose id is never resolved, because its caller repeats it until it has an answer. */
export const RETURN_ONCE: Route = { ...RETURN_UNITS };

/** Makes a call of a `Client`. A wrong argument throws at once. */
export function call(
  cluster: Cluster,
  route: Route,
  fields: Fields,
  options: CallOptions & Fields = {},
): Promise<Reply> {
  const request = new Request(route, fields, options);
  if (route.takesId && !request.id && options.ticket) request.id = idOfTicket(options.ticket) ?? "";
  // Nobody else knows an id of the client yet.
  const keys = request.id ? [keyOf(request.id)] : [];
  if ("order" in fields && keyOf(String(fields.order)) !== keys[0]) keys.push(keyOf(String(fields.order)));
  if ("cart" in fields) keys.push(`${String(fields.cart)}#`);
  return send(cluster, request, keys, options, route === RESOLVE ? readResolve : unchanged);
}

/** Admits a call, lets it wait for the earlier calls with its keys, and makes it. */
export async function send<T>(
  cluster: Cluster,
  request: Request,
  keys: readonly string[],
  options: CallOptions,
  read: (reply: Reply) => T,
): Promise<T> {
  const { route } = request;
  request.trace = checked(options.traceparent ?? cluster.trace());
  const timeoutMs = duration("timeoutMs", options.timeoutMs ?? cluster.timeoutMs);
  const terms = termsOf(timeoutMs, options.signal, request.waitMs);
  const isOwnId = route.takesId && !request.id;
  if (isOwnId) request.id = cluster.ids.next();
  cluster.failFast(request);
  const lane = cluster.lanes[route.lane];
  if (terms.signal?.aborted) throw unavailable("the call was aborted", request.id);
  if (lane.calls >= cluster.callsMax) {
    throw unavailable(`${lane.calls} calls already wait, see callsMax`, request.id);
  }
  let turns: (Turn | undefined)[] | undefined = cluster.idOrder.enter(keys, terms);
  lane.calls++;
  try {
    for (let index = 0; index < turns.length; index++) {
      const turn = turns[index];
      const isLate = turn && !(await turn.result);
      if (isLate) throw unavailable("an earlier call for this id has not ended", request.id);
    }
    // A read sees the earlier calls, but a confirm must not wait for it.
    if (route.method === "GET") {
      cluster.idOrder.leave(keys, turns);
      turns = undefined;
    }
    const first = await cluster.attempt(request, terms, true);
    const isOutcome = "answer" in first && OUTCOMES.has(first.answer.status);
    return read(isOutcome ? first : await finish(cluster, request, terms, first, isOwnId));
  } finally {
    lane.calls--;
    if (turns) cluster.idOrder.leave(keys, turns);
  }
}

async function finish(
  cluster: Cluster,
  request: Request,
  terms: Terms,
  first: Reply | Failure,
  isOwnId: boolean,
): Promise<Reply> {
  let reply: Reply;
  if (request.route.takesId && request.route !== RETURN_ONCE && !request.isOfShop) {
    reply = await decide(cluster, request, terms, first, isOwnId);
    // Such an answer has corrected the clock.
    if (isOwnId && (reply.answer.status === "too_old" || reply.answer.field === "id_time_ms")) {
      request.id = cluster.ids.next();
      const again = termsOf(terms.timeoutMs, terms.signal);
      reply = await decide(cluster, request, again, await cluster.attempt(request, again), isOwnId);
    }
  } else {
    // Such a request sets a state. No resolve could stop its copies.
    reply = unlessDenied(await cluster.retry(request, terms, first));
  }
  const { answer } = reply;
  if (DENIED.includes(answer.status) || BAD.includes(answer.status)) throw new RejectedError(answer);
  return reply;
}

async function decide(
  cluster: Cluster,
  request: Request,
  terms: Terms,
  first: Reply | Failure,
  isOwnId: boolean,
): Promise<Reply> {
  let refusal: Reply | undefined;
  try {
    const reply = await cluster.retry(request, terms, first);
    if (!reply.inDoubt || reply.answer.ok || reply.answer.status === "invalid") return reply;
    // A leader that crashes forgets its refusals, and the next one would accept the lost copy.
    refusal = reply;
  } catch (error) {
    if (!(error instanceof OutcomeUnknownError)) throw error;
  }
  const { id } = request;
  const further = termsOf(cluster.resolveTimeoutMs, terms.signal);
  const found = await askInDoubt(cluster, new Request(RESOLVE, { id }), further);
  const { status } = found.answer;
  if (!EMPTY.includes(status)) {
    // The caller's id may belong to another order. The server compares the two.
    return isOwnId ? resolved(found, status) : askInDoubt(cluster, request, further);
  }
  if (refusal) return refusal;
  if (status === "tombstone" || (isOwnId && status === "too_old")) {
    throw new AbortedError(`${request.cause}; ${id} has taken nothing: use a new id`, id);
  }
  return resolved(found, (found.answer.refusal as Status | undefined) ?? status);
}

async function askInDoubt(cluster: Cluster, request: Request, terms: Terms): Promise<Reply> {
  return unlessDenied(await cluster.retry(request, terms, await cluster.attempt(request, terms), true));
}

function unlessDenied(reply: Reply): Reply {
  const { status, id } = reply.answer;
  if (reply.inDoubt && DENIED.includes(status)) throw new OutcomeUnknownError(`a retry was ${status}`, id);
  return reply;
}

function unchanged(reply: Reply): Reply {
  return reply;
}

function readResolve(reply: Reply): Reply {
  return resolved(reply, reply.answer.status);
}

function resolved(reply: Reply, status: Status): Reply {
  Object.assign(reply.answer, { status, ok: DONE.includes(status) });
  return reply;
}
