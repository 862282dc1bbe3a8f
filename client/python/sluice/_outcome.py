"""Leads a call to an outcome that stays true, whatever copies of its request are on their way."""

import math
import time
from contextlib import suppress
from copy import copy
from dataclasses import replace
from typing import TypeGuard, cast

from . import _trace
from ._cluster import RANDOM, STATUSES, Cluster, unavailable, unknown
from ._errors import Aborted, OutcomeUnknown, Rejected, SluiceError
from ._given_up import note_failure
from ._id_order import key_of
from ._ids import id_of_ticket
from ._reply import Failure, Reply
from ._request import Fields, Request, Route
from ._routes import CANCEL, RESOLVE, RETURN_PURCHASE, RETURN_UNITS
from ._short_calls import HOLD_PURCHASE, ShortCall
from ._steps import Attempt, Sleep, Steps, Turn, Waiter
from ._types import Status

# These say nothing about an earlier copy of the request.
DENIED = {"unauthenticated", "forbidden", "full"}
ERRORS = {"invalid", "too_old", "maybe_forgotten", "needs_upgrade", *DENIED}
# A first attempt with one of these has the outcome.
OUTCOMES = STATUSES - ERRORS
# After these answers to a resolve, no copy of a request has taken units or can take any.
EMPTY = {"tombstone", "refused", "too_old", "maybe_forgotten", "invalid"}
DONE = {"reserved", "confirmed", "done"}
# A return whose id is never resolved, because its caller repeats it until it has an answer.
RETURN_ONCE = copy(RETURN_UNITS)
# A hold follows this many tags at once. Then other calls race for its cart, and it waits for a
# random time of up to these seconds before each further one.
PROMPT_TAGS = 4
TAG_PAUSE_MAX = 0.025


class Call(Attempt):
    """A call of the shop, which is also its own first attempt. Most calls need no more than that.

    If it `must_wait`, run `wait_for_turn`. Then send it. Unless the result `is_outcome`, run
    `finish`. Call `abandon` after an interrupt, and `end` in any case.
    """

    __slots__ = ("_cluster", "_is_own", "_turns", "must_wait")

    def __init__(
        self,
        cluster: Cluster,
        route: Route,
        fields: Fields,
        timeout: float | None,
        trace: str | None,
    ) -> None:
        if timeout is None:
            timeout = cluster.timeout
        elif not isinstance(timeout, int | float) or not 0 < timeout < math.inf:
            raise ValueError("a timeout must be a positive number of seconds")
        request = route.form(route, fields, _trace.checked(trace) if trace else "")
        self._is_own = False
        if route.takes_id and fields["id"] is None:
            of_ticket = id_of_ticket(fields["ticket"]) if fields.get("ticket") else None
            self._is_own = of_ticket is None
            request.id = of_ticket or cluster.ids.new()
        if cluster.nodes.outage:
            cluster.fail_fast(request)
        calls = cluster.lanes[route.lane].calls
        if len(calls) >= cluster.calls_max:
            raise unavailable(request, f"{len(calls)} calls already wait, see calls_max")
        Attempt.__init__(self, request, time.monotonic() + timeout + request.wait, timeout, True)
        self._cluster = cluster
        self.must_wait = False
        # For each id of the call, what it waits for.
        self._turns: dict[str, Waiter | None] = {}
        # Nobody else knows an id of the client yet.
        if request.id and not self._is_own:
            self._enter(key_of(request.id))
        if "order" in fields:
            self._enter(key_of(str(fields["order"])))
        if "cart" in fields:
            self._enter(f"{fields['cart']}#")
        if route.is_read and not self.must_wait:
            self._leave()
        calls.add(self)

    def wait_for_turn(self) -> Steps[None]:
        for turn in self._turns.values():
            if turn is not None and not (yield Turn(turn, self.deadline)):
                raise unavailable(self.request, "an earlier call for this id has not ended")
        # A read sees the earlier calls, but a confirm must not wait for it.
        if self.request.route.is_read:
            self._leave()

    def is_outcome(self, result: Reply | Failure) -> TypeGuard[Reply]:
        return is_outcome(result) and self.request.route is not RESOLVE

    def finish(self, result: Reply | Failure) -> Steps[Reply]:
        return finish(self._cluster, self, result, self._is_own)

    def abandon(self) -> None:
        """Nobody learns an id of the client, so its hold is cancelled, or else expires."""
        note_failure(self.request, self.request.was_sent)
        if self._is_own and self.request.was_sent:
            self._cluster.spawn(_cancel(self._cluster, self.request.id))

    def end(self) -> None:
        self._cluster.lanes[self.request.route.lane].calls.discard(self)
        self._leave()

    def _enter(self, key: str) -> None:
        if key not in self._turns:
            turn = self._turns[key] = self._cluster.id_order.enter(key)
            self.must_wait |= turn is not None

    def _leave(self) -> None:
        while self._turns:
            self._cluster.id_order.leave(*self._turns.popitem())


def is_outcome(result: Reply | Failure | None) -> TypeGuard[Reply]:
    """Whether this result of a first attempt ends its call."""
    return type(result) is Reply and result.status in OUTCOMES and not result.refuses_tag()


def finish(cluster: Cluster, first: Attempt, result: Reply | Failure, is_own: bool) -> Steps[Reply]:
    """Goes on after a first attempt. `is_own` says whether the client has made the id."""
    request = first.request
    if not request.route.takes_id or request.route in (RETURN_ONCE, RETURN_PURCHASE):
        reply = yield from _ask(cluster, first, result, in_doubt=False)
    else:
        reply = yield from _decide(cluster, first, result, is_own)
        answer = reply.answer
        if is_own and (answer.status == "too_old" or answer.field == "id_time_ms"):
            # The answer has corrected the clock.
            request.id = cluster.ids.new()
            again = Attempt(request, time.monotonic() + first.timeout, first.timeout)
            reply = yield from _decide(cluster, again, (yield again), is_own=True)
    is_refusal = reply.status == "full" and request.route is HOLD_PURCHASE
    if reply.answer.status in ERRORS and not is_refusal:
        raise Rejected(reply.answer)
    return _resolved(reply, reply.answer.status) if request.route is RESOLVE else reply


def repeat(cluster: Cluster, request: Request) -> Steps[Reply]:
    """Sends a request that sets a state. No resolve could stop its copies."""
    cluster.fail_fast(request)
    first = Attempt(request, time.monotonic() + cluster.timeout + request.wait, cluster.timeout)
    return (yield from _ask(cluster, first, (yield first), in_doubt=False))


def _cancel(cluster: Cluster, id: str) -> Steps[None]:
    with suppress(SluiceError):
        yield from repeat(cluster, Request(CANCEL, {"id": id}))


def _decide(
    cluster: Cluster, first: Attempt, result: Reply | Failure, is_own: bool
) -> Steps[Reply]:
    request = first.request
    try:
        reply = yield from cluster.retry(first, result)
    except OutcomeUnknown:
        return (yield from _resolve(cluster, request, is_own, None))
    if reply.in_doubt and not reply.answer.ok and reply.answer.status != "invalid":
        # A leader that crashes forgets its refusals, and the next one would accept the lost copy.
        return (yield from _resolve(cluster, request, is_own, reply))
    return reply


def _resolve(
    cluster: Cluster, request: Request, is_own: bool, refusal: Reply | None
) -> Steps[Reply]:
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
        message = f"{request.cause}; {request.id!r} has taken nothing: try again with a new id"
        raise Aborted(message, request.id)
    return found


def _ask(cluster: Cluster, first: Attempt, result: Reply | Failure, in_doubt: bool) -> Steps[Reply]:
    reply = yield from cluster.retry(first, result, in_doubt)
    reply = yield from _follow_tags(cluster, first, reply)
    if reply.in_doubt and reply.answer.status in DENIED:
        raise unknown(first.request, f"a retry was {reply.answer.status}")
    return reply


def _follow_tags(cluster: Cluster, first: Attempt, reply: Reply) -> Steps[Reply]:
    """Repeats a hold with the tag that its cart has now, or without one for an older node.

    Nobody does so for the late copy of a call that has ended, so that copy changes nothing. The call
    keeps its turn meanwhile, so no later call of this client for the cart can overtake it.
    """
    hold, tags = first.request, 0
    while isinstance(hold, ShortCall) and reply.refuses_tag():
        hold.tag = reply.document.get("tag")
        tags += 1
        pause = RANDOM.uniform(0, TAG_PAUSE_MAX) if tags > PROMPT_TAGS else 0
        if time.monotonic() + pause >= first.deadline:
            cause = "other calls have changed the cart until the timeout"
            raise (unknown if reply.in_doubt else unavailable)(hold, cause)
        if pause:
            yield Sleep(pause)
        again = Attempt(hold, first.deadline, first.timeout)
        reply = yield from cluster.retry(again, (yield again), reply.in_doubt)
    return reply


def _resolved(reply: Reply, status: Status) -> Reply:
    reply.answer = replace(reply.answer, status=status, ok=status in DONE)
    return reply
