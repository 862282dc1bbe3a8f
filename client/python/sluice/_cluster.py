"""Retries, and failing fast."""

import itertools
import random
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Mapping
from typing import Any, get_args

from ._errors import OutcomeUnknown, Unavailable
from ._given_up import note_failure
from ._id_order import IdOrder
from ._lane import Lane, Nodes
from ._leader_search import LeaderSearch
from ._reply import Failure, Reply
from ._request import LaneName, Request, Route
from ._routes import NAK
from ._settings import Settings
from ._steps import Attempt, Sleep, Steps, Waiter
from ._types import Answer, Status

STATUSES = frozenset(get_args(Status))
LANE_NAMES: tuple[LaneName, ...] = get_args(LaneName)
# Any read needs a leader.
PROBE = Route("showReservation", "GET", "/v1/reservations/probe", "probe")
# The shared generator may have the same seed in all processes of a shop.
RANDOM = random.SystemRandom()


def unknown(request: Request, cause: str) -> OutcomeUnknown:
    advice = f"repeat it with the id {request.id!r}" if request.id else "repeat it"
    return OutcomeUnknown(f"{cause}; the call may have been executed: {advice}", request.id)


def unavailable(request: Request, cause: str) -> Unavailable:
    return Unavailable(f"{cause}; this call did nothing", request.id)


class Cluster(ABC):
    """The nodes as one process or one event loop sees them."""

    lanes: Mapping[LaneName, Lane]

    def __init__(self, settings: Settings[Any]) -> None:
        self.ids, self.tls = settings._ids, settings._tls
        self.timeout = settings._timeout
        self.calls_max = settings._calls_max
        first = RANDOM.randrange(len(settings._nodes))
        search = LeaderSearch(self._probe_others)
        self.nodes = Nodes(settings._nodes, first, self.timeout, settings._attempt_timeout, search)
        self.id_order = IdOrder(self.new_waiter)
        self.is_closed = False
        self._is_watching = threading.Lock()

    @abstractmethod
    def spawn(self, steps: Steps[object], is_optional: bool = False) -> bool:
        """Executes the steps in the background. Returns whether it can.

        A client that closes does not wait for optional ones.
        """

    @abstractmethod
    def new_waiter(self) -> Waiter: ...

    def fail_fast(self, request: Request) -> None:
        if cause := self.nodes.outage:
            raise unavailable(request, f"no node answers ({cause})")

    def retry(
        self, first: Attempt, result: Reply | Failure, in_doubt: bool = False
    ) -> Steps[Reply]:
        """Goes on after the result of a first attempt, until the request has a reply.

        Raises `Unavailable` or `OutcomeUnknown`.
        """
        request, deadline, pause = first.request, first.deadline, 0.025
        cause, refusals = "", 0
        for attempts in itertools.count(1):
            if isinstance(result, Reply):
                answer = result.answer
                if answer.server_time_ms:
                    self.ids.set_time(answer.server_time_ms)
                if answer.status not in STATUSES:
                    raise unknown(request, f"this package lacks the status {answer.status!r}")
                # "Later" says nothing about the earlier attempt.
                if not (in_doubt and result.code == 429):
                    result.in_doubt = in_doubt
                    return result
                result = Failure(answer.status, retry_after_ms=answer.retry_after_ms or 0)
            note_failure(request, result.was_sent)
            in_doubt |= result.was_sent and not request.route.is_read
            if result.is_local:
                break
            cause = result.cause
            refusals = refusals + 1 if result.is_refusal else 0
            if refusals == len(self.nodes.all):
                raise (unknown if in_doubt else unavailable)(request, cause)
            # Each copy of a nak would count as a failed delivery.
            if in_doubt and request.route is NAK:
                break
            if attempts % len(self.nodes.all) == 0:
                seconds = max(pause * RANDOM.uniform(0.5, 1), result.retry_after_ms / 1000)
                yield Sleep(max(0, min(seconds, deadline - time.monotonic())))
                pause = min(2 * pause, 0.5)
            if time.monotonic() >= deadline:
                break
            result = yield Attempt(request, deadline, first.timeout)
        # A call that has only waited in the client knows nothing about the nodes.
        if cause and self._is_watching.acquire(blocking=False) and not self.spawn(self._watch()):
            self._is_watching.release()
        assert isinstance(result, Failure)
        raise (unknown if in_doubt else unavailable)(request, cause or result.cause)

    def once(self, request: Request) -> Steps[Answer | None]:
        result = yield from self._attempt(request, None)
        return result.answer if isinstance(result, Reply) else None

    def _attempt(self, request: Request, node: int | None) -> Steps[Reply | Failure]:
        seconds = self.nodes.attempt_timeout
        result: Reply | Failure = yield Attempt(
            request, time.monotonic() + seconds, seconds, node=node
        )
        return result

    def _probe_others(self, follower: int) -> None:
        """The probes leave together, so that a silent node delays no other."""
        for index in range(len(self.nodes.all)):
            if index != follower and not self.is_closed:
                self.spawn(self._attempt(Request(PROBE, {}), index), is_optional=True)

    def _watch(self) -> Steps[None]:
        """Lets calls fail fast until a node answers a read. So no buyer waits for a probe."""
        try:
            while not self.is_closed:
                for index in range(len(self.nodes.all)):
                    result = yield from self._attempt(Request(PROBE, {}), index)
                    if isinstance(result, Reply):
                        self.nodes.preferred = index
                        return
                    # A proxy may refuse probes, and still pass on other calls.
                    if result.is_local or result.is_refusal:
                        return
                    cause = result.cause
                self.nodes.outage = cause
                yield Sleep(0.2)
        finally:
            self.nodes.outage = None
            self._is_watching.release()
