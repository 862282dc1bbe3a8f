"""The attempts that wait for one another, and how they share requests. This has no I/O.

An attempt leaves as soon as the lane has room for another request, together with all that wait.
So a single caller never waits, and many callers make batches without a timer.
"""

import time
from collections import deque
from collections.abc import Iterator
from dataclasses import replace

from ._http import Response
from ._leader_search import LeaderSearch
from ._node import Node
from ._reply import Failure, Reply
from ._request import LaneName, Route
from ._steps import Attempt

FRAMED_LANES = ("hold", "pay")
BATCHED_LANES = ("take", "settle", "ask")
# With fewer requests in flight, one that stalls would delay more calls. With more, batches shrink.
BATCHES_MAX = 4
# The same for calls that each need their own request, and so their own connection.
SINGLES_MAX = 100
# The limit of the server, and a length that fits into the usual buffer of a load balancer.
BATCH_CALLS_MAX = 256
BATCH_BYTES_MAX = 14_000
# A batch of this size waits for no further caller. The node works on it while the others run.
EARLY_BATCH = 24
# A call that has only this share of its timeout left stays in the client. In an overload, each call
# would otherwise leave too late for its answer, and so have an unknown outcome.
TIME_LEFT_MIN = 0.1
# A call outlasts its deadline by these seconds, so that a request with the same timeout ends first.
GRACE = 0.01


class Nodes:
    """Which node gets the next request, and what its lanes have learnt."""

    def __init__(
        self,
        all: list[Node],
        preferred: int,
        timeout: float,
        attempt_timeout: float,
        search: LeaderSearch,
    ) -> None:
        self._search = search
        self.all, self.preferred = all, preferred
        self.timeout, self.attempt_timeout = timeout, attempt_timeout
        # Why no node answers, while calls fail fast.
        self.outage: str | None = None

    def patience(self, attempt: Attempt) -> float:
        """The seconds for a request. Neither a queue nor a hasty call shortens them."""
        if attempt.timeout >= self.attempt_timeout:
            return self.attempt_timeout + attempt.request.wait
        return min(self.attempt_timeout, max(self.timeout, attempt.timeout)) + attempt.request.wait

    def note_answer(self, route: Route, index: int, leader: bytes | None) -> None:
        """Records that a node has answered, and what it has said about the leader."""
        self.outage = None
        if leader == b"self":
            if route.lane == "probe":
                self.preferred = index
        elif leader and index == self.preferred:
            self._search.note_forwarded(route, index, leader)

    def move_from(self, index: int) -> None:
        if self.preferred == index:
            self.preferred = (index + 1) % len(self.all)


class Flight:
    """One request, with the attempts that share it."""

    __slots__ = ("attempts", "index", "node", "seconds")

    def __init__(self, nodes: Nodes, attempts: list[Attempt]) -> None:
        self.index = nodes.preferred if attempts[0].node is None else attempts[0].node
        self.node = nodes.all[self.index]
        self.seconds = nodes.patience(attempts[0])
        self.attempts = attempts

    def depart(self) -> bytes:
        """Call this when the connection is open. Returns nothing if all callers have left."""
        self.attempts = [attempt for attempt in self.attempts if not attempt.waiter.done()]
        for attempt in self.attempts:
            attempt.is_sent = True
        return self.node.encode([it.request for it in self.attempts]) if self.attempts else b""


class Lane:
    def __init__(self, nodes: Nodes, name: LaneName) -> None:
        self.nodes = nodes
        # The calls that have begun and not ended.
        self.calls: set[Attempt] = set()
        self.flights: set[Flight] = set()
        self._is_framed = name in FRAMED_LANES
        self._is_batched = name in BATCHED_LANES
        # Whether the last request had company. If not, the next caller is probably alone too.
        self.was_crowded = False
        # The attempts in both queues, also those whose callers have left.
        self.queued = 0
        self._first_attempts: deque[Attempt] = deque()
        self._later_attempts: deque[Attempt] = deque()

    def push(self, attempt: Attempt) -> None:
        (self._first_attempts if attempt.is_first else self._later_attempts).append(attempt)
        self.queued += 1

    def makes_batches(self) -> bool:
        if self._is_framed:
            return True
        return self._is_batched and self.nodes.all[self.nodes.preferred].takes_batches()

    def has_room(self) -> bool:
        return len(self.flights) < (BATCHES_MAX if self.makes_batches() else SINGLES_MAX)

    def unfinished(self) -> Iterator[Attempt]:
        flying = (it.attempts for it in self.flights)
        for attempts in (self._first_attempts, self._later_attempts, *flying):
            yield from (attempt for attempt in attempts if not attempt.waiter.done())

    def board(self) -> Flight | None:
        """Takes the attempts for the next request. The caller must pass it to `land`."""
        if not self.queued or not self.has_room():
            return None
        calls_max = BATCH_CALLS_MAX if self.makes_batches() else 1
        attempts: list[Attempt] = []
        length, now = 0, time.monotonic()
        while len(attempts) < calls_max and (queue := self._later_attempts or self._first_attempts):
            attempt = queue[0]
            if attempt.is_first and attempt.deadline - now < TIME_LEFT_MIN * attempt.timeout:
                self.finish(attempt, attempt.expiry())
            elif not attempt.waiter.done():
                length += attempt.request.size + len(attempt.request.trace)
                if length > BATCH_BYTES_MAX and attempts:
                    break
                attempt.has_left_queue = True
                attempts.append(attempt)
            queue.popleft()
            self.queued -= 1
        if not attempts:
            return None
        self.was_crowded = len(attempts) > 1 or bool(self.flights)
        self.flights.add(flight := Flight(self.nodes, attempts))
        return flight

    def results_of(self, flight: Flight, end: Response | Failure) -> list[Reply | Failure]:
        requests = [attempt.request for attempt in flight.attempts]
        results: list[Reply | Failure]
        if isinstance(end, Failure):
            results = [end] * len(requests)
        else:
            results = flight.node.decode(end, requests)
            if Reply in map(type, results):
                self.nodes.note_answer(requests[0].route, flight.index, end.leader)
        for position, result in enumerate(results):
            if type(result) is Failure and not result.is_local:
                self.nodes.move_from(flight.index)
                results[position] = replace(result, cause=f"{flight.node.url}: {result.cause}")
        return results

    def land(self, flight: Flight, results: list[Reply | Failure]) -> None:
        self.flights.discard(flight)
        for attempt, result in zip(flight.attempts, results):
            self.finish(attempt, result)

    def finish(self, attempt: Attempt, result: Reply | Failure) -> None:
        if not attempt.waiter.done():
            attempt.waiter.set_result(result)
