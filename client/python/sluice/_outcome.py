"""Leads a call to an outcome that stays true, whatever copies of its request are on their way."""

import math
import time
from contextlib import suppress
from dataclasses import replace
from typing import cast

from . import _trace
from ._cluster import STATUSES, Cluster, unavailable, unknown
from ._errors import Aborted, OutcomeUnknown, Rejected, SluiceError
from ._id_order import key_of
from ._ids import id_of_ticket
from ._reply import Failure, Reply
from ._request import Fields, Request, Route
from ._routes import CANCEL, RESOLVE
from ._steps import Attempt, Steps, Turn
from ._types import Status

# These say nothing about an earlier copy of the request.
DENIED = {"unauthenticated", "forbidden", "full"}
ERRORS = {"invalid", "too_old", "maybe_forgotten", *DENIED}
# A first attempt with one of these has the outcome.
OUTCOMES = STATUSES - ERRORS
# After these answers to a resolve, no copy of a request has taken units or can take any.
EMPTY = {"tombstone", "refused", "too_old", "maybe_forgotten", "invalid"}
DONE = {"reserved", "confirmed", "done"}


def call(
    cluster: Cluster, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
) -> Steps[Reply]:
    """Admits a call, lets it wait for the earlier calls for its id, and makes it."""
    if timeout is None:
        timeout = cluster.timeout
    elif not 0 < timeout < math.inf:
        raise ValueError("a timeout must be a positive number of seconds")
    trace = traceparent or cluster.trace()
    request = Request(route, fields, _trace.checked(trace) if trace else "")
    is_own = False
    if route.takes_id and fields["id"] is None:
        of_ticket = id_of_ticket(fields["ticket"]) if fields.get("ticket") else None
        is_own = of_ticket is None
        request.id = of_ticket or cluster.ids.new()
    cluster.fail_fast(request)
    calls = cluster.lanes[route.lane].calls
    if len(calls) >= cluster.calls_max:
        raise unavailable(request, f"{len(calls)} calls already wait, see calls_max")
    first = Attempt(request, time.monotonic() + timeout + request.wait, timeout, True)
    # Nobody else knows an id of the client yet.
    key = key_of(str(fields["order"]) if "order" in fields else "" if is_own else request.id)
    turn = cluster.id_order.enter(key) if key else None
    try:
        calls.add(request)
        if turn is not None and not (yield Turn(turn, first.deadline)):
            raise unavailable(request, "an earlier call for this id has not ended")
        result = yield first
        if type(result) is not Reply or result.answer.status not in OUTCOMES:
            result = yield from _finish(cluster, first, result, is_own)
    except GeneratorExit:
        if is_own and request.was_sent:
            cluster.spawn(_abandon(cluster, request.id))
        raise
    finally:
        calls.discard(request)
        if key:
            cluster.id_order.leave(key, turn)
    return _resolved(result, result.answer.status) if route is RESOLVE else result


def repeat(cluster: Cluster, request: Request) -> Steps[Reply]:
    """Sends a request that sets a state. No resolve could stop its copies."""
    cluster.fail_fast(request)
    first = Attempt(request, time.monotonic() + cluster.timeout + request.wait, cluster.timeout)
    return (yield from _ask(cluster, first, (yield first), in_doubt=False))


def _finish(cluster: Cluster, first: Attempt, result: Reply | Failure, is_own: bool) -> Steps[Reply]:
    request = first.request
    if not request.route.takes_id:
        reply = yield from _ask(cluster, first, result, in_doubt=False)
    else:
        reply = yield from _decide(cluster, first, result, is_own)
        if is_own and (reply.answer.status == "too_old" or reply.answer.field == "id_time_ms"):
            # The answer has corrected the clock.
            request.id = cluster.ids.new()
            again = Attempt(request, time.monotonic() + first.timeout, first.timeout)
            reply = yield from _decide(cluster, again, (yield again), is_own)
    if reply.answer.status in ERRORS:
        raise Rejected(reply.answer)
    return reply


def _abandon(cluster: Cluster, id: str) -> Steps[None]:
    """Cancels the hold of an interrupted call. If this fails, the hold expires."""
    with suppress(SluiceError):
        yield from repeat(cluster, Request(CANCEL, {"id": id}))


def _decide(cluster: Cluster, first: Attempt, result: Reply | Failure, is_own: bool) -> Steps[Reply]:
    request = first.request
    try:
        reply = yield from cluster.retry(first, result)
    except OutcomeUnknown:
        return (yield from _resolve(cluster, request, is_own, None))
    if reply.in_doubt and not reply.answer.ok and reply.answer.status != "invalid":
        # A leader that crashes forgets its refusals, and the next one would accept the lost copy.
        return (yield from _resolve(cluster, request, is_own, reply))
    return reply


def _resolve(cluster: Cluster, request: Request, is_own: bool, refusal: Reply | None) -> Steps[Reply]:
    seconds = cluster.resolve_timeout
    resolve = Attempt(Request(RESOLVE, {"id": request.id}), time.monotonic() + seconds, seconds)
    found = yield from _ask(cluster, resolve, (yield resolve), in_doubt=True)
    status = found.answer.status
    if status not in EMPTY:
        if is_own:
            return _resolved(found, status)
        # The outcome may be that of another order with this id. The server compares the two.
        again = Attempt(request, resolve.deadline, seconds)
        return (yield from _ask(cluster, again, (yield again), in_doubt=True))
    if refusal is not None:
        return refusal
    if status == "refused":
        return _resolved(found, cast(Status, found.answer.refusal or status))
    if status == "tombstone" or (is_own and status == "too_old"):
        message = f"no answer in time; {request.id!r} has taken nothing: try again with a new id"
        raise Aborted(message, request.id)
    return found


def _ask(cluster: Cluster, first: Attempt, result: Reply | Failure, in_doubt: bool) -> Steps[Reply]:
    reply = yield from cluster.retry(first, result, in_doubt)
    if reply.in_doubt and reply.answer.status in DENIED:
        raise unknown(first.request, f"a retry was {reply.answer.status}")
    return reply


def _resolved(reply: Reply, status: Status) -> Reply:
    reply.answer = replace(reply.answer, status=status, ok=status in DONE)
    return reply
