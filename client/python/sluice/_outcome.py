"""Leads a call to an outcome that stays true, whatever copies of its request are on their way."""

import math
import time
from collections.abc import Iterable
from typing import TypeGuard

from . import _trace
from ._cluster import RANDOM, STATUSES, Cluster, unavailable, unknown
from ._errors import Rejected
from ._given_up import note_failure
from ._id_order import key_of
from ._reply import Failure, Reply
from ._request import Fields, Request
from ._shop_call import HOLD, ShopCall
from ._steps import Attempt, Sleep, Steps, Turn, Waiter

# These say nothing about an earlier copy of the request.
DENIED = {"unauthenticated", "forbidden", "full"}
ERRORS = {"invalid", "too_old", "maybe_forgotten", "needs_upgrade", *DENIED}
# A first attempt with one of these has the outcome.
OUTCOMES = STATUSES - ERRORS
# A hold follows this many tags at once. Then other calls race for its cart, and it waits for a
# random time of up to these seconds before each further one.
PROMPT_TAGS = 4
TAG_PAUSE_MAX = 0.025


class Call(Attempt):
    """A call of the shop, which is also its own first attempt. Most calls need no more than that.

    If it `must_wait`, run `wait_for_turn`. Then send it. Unless `is_outcome` accepts the result,
    run `finish`. Call `abandon` after an interrupt, and `end` in any case.
    """

    __slots__ = ("_calls", "_cluster", "_is_own", "_turns", "must_wait")

    def __init__(
        self,
        cluster: Cluster,
        request: Request,
        keys: Iterable[str],
        timeout: float | None,
        trace: str | None,
    ) -> None:
        """It waits for the earlier calls with one of these `keys`, which must all differ."""
        if timeout is None:
            timeout = cluster.timeout
        elif not isinstance(timeout, int | float) or not 0 < timeout < math.inf:
            raise ValueError("a timeout must be a positive number of seconds")
        if trace:
            request.trace = _trace.checked(trace)
        route = request.route
        self._is_own = route.takes_id and not request.id
        if self._is_own:
            request.id = cluster.ids.new()
        if cluster.nodes.outage:
            cluster.fail_fast(request)
        self._calls = calls = cluster.lanes[route.lane].calls
        if len(calls) >= cluster.calls_max:
            raise unavailable(request, f"{len(calls)} calls already wait, see calls_max")
        Attempt.__init__(self, request, time.monotonic() + timeout + request.wait, timeout, True)
        self._cluster = cluster
        self.must_wait = False
        # For each key, what the call waits for.
        self._turns: dict[str, Waiter | None] = {}
        for key in keys:
            if (turn := cluster.id_order.enter(key)) is not None:
                self.must_wait = True
            self._turns[key] = turn
        if route.is_read and not self.must_wait:
            self._leave()
        calls.add(self)

    def wait_for_turn(self) -> Steps[None]:
        for turn in self._turns.values():
            if turn is not None and not (yield Turn(turn, self.deadline)):
                raise unavailable(self.request, "an earlier call for this id has not ended")
        # A read sees the earlier calls, but a change must not wait for it.
        if self.request.route.is_read:
            self._leave()

    def finish(self, result: Reply | Failure) -> Steps[Reply]:
        return finish(self._cluster, self, result, self._is_own)

    def abandon(self) -> None:
        note_failure(self.request, self.request.was_sent)

    def end(self) -> None:
        self._calls.discard(self)
        self._leave()

    def _leave(self) -> None:
        while self._turns:
            self._cluster.id_order.leave(*self._turns.popitem())


def keys_of(request: Request, fields: Fields) -> set[str]:
    """The ids that a call is about. Nobody else knows one that the client will make."""
    keys = {key_of(request.id)} if request.id else set()
    if "order" in fields:
        keys.add(key_of(str(fields["order"])))
    if "cart" in fields:
        keys.add(f"{fields['cart']}#")
    return keys


def is_outcome(result: Reply | Failure | None) -> TypeGuard[Reply]:
    """Whether this result of a first attempt ends its call."""
    if type(result) is not Reply:
        return False
    return result.status in OUTCOMES and (result.status != "changed" or not result.refuses_tag())


def finish(cluster: Cluster, first: Attempt, result: Reply | Failure, is_own: bool) -> Steps[Reply]:
    """Goes on after a first attempt. `is_own` says whether the client has made the id."""
    request = first.request
    reply = yield from _ask(cluster, first, result)
    if is_own and (reply.status == "too_old" or reply.answer.field == "id_time_ms"):
        # The answer has corrected the clock.
        request.id = cluster.ids.new()
        again = Attempt(request, time.monotonic() + first.timeout, first.timeout)
        reply = yield from _ask(cluster, again, (yield again))
    is_refusal = reply.status == "full" and request.route is HOLD
    if reply.status in ERRORS and not is_refusal:
        raise Rejected(reply.answer)
    return reply


def repeat(cluster: Cluster, request: Request) -> Steps[Reply]:
    """Sends a request of a consumer until it has a reply, or until the timeout."""
    cluster.fail_fast(request)
    first = Attempt(request, time.monotonic() + cluster.timeout + request.wait, cluster.timeout)
    return (yield from _ask(cluster, first, (yield first)))


def _ask(cluster: Cluster, first: Attempt, result: Reply | Failure) -> Steps[Reply]:
    reply = yield from cluster.retry(first, result)
    reply = yield from _follow_tags(cluster, first, reply)
    if reply.in_doubt and reply.status in DENIED:
        raise unknown(first.request, f"a retry was {reply.status}")
    return reply


def _follow_tags(cluster: Cluster, first: Attempt, reply: Reply) -> Steps[Reply]:
    """Repeats a hold with the tag that its cart has now.

    Nobody does so for the late copy of a call that has ended, so that copy changes nothing. The call
    keeps its turn meanwhile, so no later call of this client for the cart can overtake it.
    """
    hold, tags = first.request, 0
    while isinstance(hold, ShopCall) and reply.refuses_tag():
        hold.tag = reply.document["tag"]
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
