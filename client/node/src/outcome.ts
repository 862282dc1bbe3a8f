// Leads a call to an outcome that stays true, whatever copies of its request are on their way.

import type { Cluster } from "./cluster.js";
import { AbortedError, OutcomeUnknownError, RejectedError } from "./errors.js";
import { idOfTicket } from "./ids.js";
import { encode, type Fields, type Request, type Route } from "./request.js";
import type { Answer, Status } from "./types.js";

const RESOLVE: Route = { method: "POST", path: "/v1/reservations/{id}/resolve" };
/** These say nothing about an earlier copy of the request. */
const DENIED: Status[] = ["unauthenticated", "forbidden", "full"];
const BAD: Status[] = ["invalid", "too_old", "maybe_forgotten"];
/** After these answers to a resolve, no copy has taken units or can take any. */
const EMPTY: Status[] = ["tombstone", "refused", ...BAD];
const DONE: Status[] = ["reserved", "confirmed", "done"];

export async function call(cluster: Cluster, route: Route, fields: Fields): Promise<Answer> {
  const request = encode(route, fields);
  cluster.failFast(request);
  return cluster.turns.run(cluster.timeoutMs, () => execute(cluster, route, request, fields.ticket));
}

async function execute(cluster: Cluster, route: Route, request: Request, ticket: unknown) {
  let answer: Answer;
  if (route.takesId) {
    const id = request.id || idOfTicket(ticket);
    const run = () => decide(cluster, { ...request, id: id ?? cluster.ids.next() }, !id);
    answer = await run();
    // Such an answer has corrected the clock.
    if (!id && (answer.status === "too_old" || answer.field === "id_time_ms")) answer = await run();
  } else {
    answer = await repeat(cluster, request);
  }
  if (DENIED.includes(answer.status) || BAD.includes(answer.status)) throw new RejectedError(answer);
  return route.path === RESOLVE.path ? resolved(answer, answer.status) : answer;
}

/** Sends a request that sets a state. No resolve could stop its copies. */
async function repeat(cluster: Cluster, request: Request): Promise<Answer> {
  cluster.failFast(request);
  return ask(cluster, request, cluster.timeoutMs, false);
}

async function decide(cluster: Cluster, request: Request, isOwnId: boolean): Promise<Answer> {
  cluster.failFast(request);
  let refusal: Answer | undefined;
  try {
    const { answer, inDoubt } = await cluster.retry(request, cluster.timeoutMs);
    if (!inDoubt || answer.ok || answer.status === "invalid") return answer;
    // A leader that crashes forgets its refusals, and the next one would accept the lost copy.
    refusal = answer;
  } catch (error) {
    if (!(error instanceof OutcomeUnknownError)) throw error;
  }
  const { id } = request;
  const deadline = performance.now() + cluster.resolveTimeoutMs;
  const found = await ask(cluster, encode(RESOLVE, { id }), cluster.resolveTimeoutMs, true);
  if (!EMPTY.includes(found.status)) {
    if (isOwnId) return resolved(found, found.status);
    // The outcome may be that of another order with this id. The server compares the two.
    return ask(cluster, request, deadline - performance.now(), true);
  }
  if (refusal) return refusal;
  if (found.status === "tombstone" || (isOwnId && found.status === "too_old")) {
    throw new AbortedError(`no answer in time; ${id} has taken nothing: use a new id`, id);
  }
  return resolved(found, (found.refusal as Status | undefined) ?? found.status);
}

async function ask(cluster: Cluster, request: Request, ms: number, wasSent: boolean): Promise<Answer> {
  const { answer, inDoubt } = await cluster.retry(request, ms, wasSent);
  if (inDoubt && DENIED.includes(answer.status)) {
    throw new OutcomeUnknownError(`a retry was ${answer.status}`, request.id);
  }
  return answer;
}

function resolved(answer: Answer, status: Status): Answer {
  return Object.assign(answer, { status, ok: DONE.includes(status) });
}
