"""Leads a call to an outcome that stays true, whatever copies of its request are on their way."""

import time
from contextlib import suppress
from dataclasses import replace
from typing import cast

from ._cluster import Cluster, Reply, Steps, unknown
from ._errors import Aborted, OutcomeUnknown, Rejected, SluiceError
from ._ids import id_of_ticket
from ._request import Request, Route
from ._types import Answer, Status

RESOLVE = Route("POST", "/v1/reservations/{id}/resolve")
CANCEL = Route("POST", "/v1/reservations/{id}/cancel")
# These say nothing about an earlier copy of the request.
DENIED = {"unauthenticated", "forbidden", "full"}
ERRORS = {"invalid", "too_old", "maybe_forgotten", *DENIED}
# After these answers to a resolve, no copy of a request has taken units or can take any.
EMPTY = {"tombstone", "refused", "too_old", "maybe_forgotten", "invalid"}
DONE = {"reserved", "confirmed", "done"}


def call(cluster: Cluster, route: Route, fields: dict[str, object]) -> Steps[Answer]:
    request = route.request(**fields)
    if not route.takes_id:
        answer = (yield from repeat(cluster, request)).answer
    elif fields["id"] is not None:
        answer = yield from _decide(cluster, request, is_own=False)
    elif id := id_of_ticket(fields.get("ticket")):
        answer = yield from _decide(cluster, replace(request, id=id), is_own=False)
    else:
        answer = yield from _with_own_id(cluster, request)
        if answer.status == "too_old" or answer.field == "id_time_ms":
            # The answer has corrected the clock.
            answer = yield from _with_own_id(cluster, request)
    if answer.status in ERRORS:
        raise Rejected(answer)
    return replace(answer, ok=answer.status in DONE) if route == RESOLVE else answer


def repeat(cluster: Cluster, request: Request) -> Steps[Reply]:
    """Sends a request that sets a state. No resolve could stop its copies."""
    cluster.fail_fast(request)
    deadline = time.monotonic() + cluster.timeout + request.route.wait
    reply = yield from cluster.retry(request, deadline)
    if reply.in_doubt and reply.answer.status in DENIED:
        raise unknown(request, f"a retry was {reply.answer.status}")
    return reply


def _with_own_id(cluster: Cluster, request: Request) -> Steps[Answer]:
    id = cluster.ids.new()
    try:
        return (yield from _decide(cluster, replace(request, id=id), is_own=True))
    except GeneratorExit:
        # The call was interrupted, and nobody else knows its id.
        cluster.spawn(_abandon(cluster, id))
        raise


def _abandon(cluster: Cluster, id: str) -> Steps[None]:
    # The hold then expires.
    with suppress(SluiceError):
        yield from repeat(cluster, CANCEL.request(id=id))


def _decide(cluster: Cluster, request: Request, is_own: bool) -> Steps[Answer]:
    cluster.fail_fast(request)
    try:
        reply = yield from cluster.retry(request, time.monotonic() + cluster.timeout)
    except OutcomeUnknown:
        return (yield from _resolve(cluster, request, is_own, None))
    if reply.in_doubt and not reply.answer.ok and reply.answer.status != "invalid":
        # A leader that crashes forgets its refusals, and the next one would accept the lost copy.
        return (yield from _resolve(cluster, request, is_own, reply.answer))
    return reply.answer


def _resolve(
    cluster: Cluster, request: Request, is_own: bool, refusal: Answer | None
) -> Steps[Answer]:
    deadline = time.monotonic() + cluster.resolve_timeout
    found = yield from _ask_in_doubt(cluster, RESOLVE.request(id=request.id), deadline)
    if found.status not in EMPTY:
        if is_own:
            return replace(found, ok=found.status in DONE)
        # The outcome may be that of another order with this id. The server compares the two.
        return (yield from _ask_in_doubt(cluster, request, deadline))
    if refusal is not None:
        return refusal
    if found.status == "refused":
        return replace(found, ok=False, status=cast(Status, found.refusal or found.status))
    if found.status == "tombstone" or (is_own and found.status == "too_old"):
        message = f"no answer in time; {request.id!r} has taken nothing: try again with a new id"
        raise Aborted(message, request.id)
    return found


def _ask_in_doubt(cluster: Cluster, request: Request, deadline: float) -> Steps[Answer]:
    reply = yield from cluster.retry(request, deadline, in_doubt=True)
    if reply.answer.status in DENIED:
        raise unknown(request, f"a resolve was {reply.answer.status}")
    return reply.answer
