"""A lane for threads.

A caller that is alone sends its request itself. Otherwise it waits, and a *carrier* thread sends
the batch. So the deadline or the interrupt of one caller never concerns another one.

Threads that wake together would only queue for the interpreter, and need a second wake-up. So the
callers of a response wake one another, in a *chain*. Many call again at once, so a small batch
waits for the end of the chain.
"""

import threading
import time
from collections import deque
from typing import Any, cast

from ._lane import EARLY_BATCH, GRACE, Flight, Lane, Nodes
from ._reply import Failure, Reply
from ._request import LaneName
from ._sockets import SocketPool
from ._steps import Attempt

CARRIER_IDLE_SECONDS = 1
# If a woken caller runs only after this many seconds, other threads keep the interpreter busy. Each
# link of the chain would wait for them again, so all callers are woken.
SLOW_LINK = 0.002
# After this many seconds, a signal has probably suspended or ended the woken caller.
BROKEN_LINK = 0.05


class ThreadWaiter:
    __slots__ = ("_lock", "is_done", "result")

    def __init__(self) -> None:
        self.is_done = False
        self.result: Any = None
        self._lock = threading.Lock()
        self._lock.acquire()

    def done(self) -> bool:
        return self.is_done

    def set_result(self, result: Any, /) -> None:
        self.result = result
        self.is_done = True
        self.wake()

    def wake(self) -> None:
        self._lock.release()

    def wait(self, deadline: float) -> bool:
        seconds = deadline - time.monotonic()
        return self._lock.acquire(True, min(seconds, threading.TIMEOUT_MAX) if seconds > 0 else 0)


class ThreadLane(Lane):
    def __init__(self, nodes: Nodes, name: LaneName, pool: SocketPool) -> None:
        super().__init__(nodes, name)
        self._pool = pool
        self._lock = threading.Lock()
        # The callers that have their results. The first one is woken.
        self._chain: deque[ThreadWaiter] = deque()
        self._woken_at = 0.0
        self._idle_carriers: list[ThreadWaiter] = []
        self._is_carrier_coming = self._lacks_threads = False

    def send(self, attempt: Attempt) -> Reply | Failure:
        # This check has no lock, so two threads can both find the lane empty. That does no harm.
        if not self.queued and (not (self.was_crowded or self.flights) or self._has_own_room()):
            deadline = time.monotonic() + self.nodes.patience(attempt)
            if deadline <= attempt.deadline + GRACE:
                return self._send_itself(attempt, deadline)
        waiter = attempt.waiter = ThreadWaiter()
        try:
            with self._lock:
                self.push(attempt)
                self._mend_chain()
                if self.queued >= EARLY_BATCH or not self._chain:
                    self._call_carrier()
            if self._lacks_threads:
                self._carry_until(waiter)
            self._await(waiter, attempt.deadline + GRACE)
        finally:
            with self._lock:
                self._leave(attempt, waiter)
        result: Reply | Failure = waiter.result
        return result

    def finish(self, attempt: Attempt, result: Reply | Failure) -> None:
        waiter = cast(ThreadWaiter, attempt.waiter)
        if not waiter.is_done:
            waiter.result, waiter.is_done = result, True
            self._chain.append(waiter)
            if len(self._chain) == 1:
                self._woken_at = time.monotonic()
                waiter.wake()

    def _await(self, waiter: ThreadWaiter, deadline: float) -> None:
        """All callers may be waiting behind a broken link, so each looks for one now and then."""
        pause = 2 * BROKEN_LINK
        while not waiter.wait(min(deadline, time.monotonic() + pause)):
            if time.monotonic() >= deadline:
                return
            pause *= 2
            with self._lock:
                self._mend_chain()
                self._call_carrier()

    def _leave(self, attempt: Attempt, waiter: ThreadWaiter) -> None:
        chain = self._chain
        if not waiter.is_done:
            waiter.set_result(attempt.expiry())
        elif chain and chain[0] is waiter:
            chain.popleft()
            if chain:
                self._wake_next()
        elif waiter in chain:
            chain.remove(waiter)
        if not chain:
            self._call_carrier()

    def _mend_chain(self) -> None:
        if self._chain and time.monotonic() - self._woken_at > BROKEN_LINK:
            self._chain.popleft()
            self._wake_next()

    def _wake_next(self) -> None:
        now = time.monotonic()
        is_slow, self._woken_at = now - self._woken_at > SLOW_LINK, now
        if not is_slow:
            self._chain[0].wake()
        while is_slow and self._chain:
            self._chain.popleft().wake()

    def _has_own_room(self) -> bool:
        return not self.makes_batches() and self.has_room()

    def _send_itself(self, attempt: Attempt, deadline: float) -> Reply | Failure:
        flight = Flight(self.nodes, [attempt])
        try:
            self.flights.add(flight)
            end = self._pool.exchange(flight.node, deadline, flight.node.encode, (attempt.request,))
        finally:
            self.flights.discard(flight)
            if self.queued:
                with self._lock:
                    self._call_carrier()
        return self.results_of(flight, end)[0]

    def _may_leave(self) -> bool:
        may_grow = self._chain and self.queued < EARLY_BATCH
        return self.queued > 0 and not may_grow and self.has_room()

    def _call_carrier(self) -> None:
        if self._is_carrier_coming or not self._may_leave():
            return
        if self._idle_carriers:
            self._idle_carriers.pop().set_result(None)
        else:
            try:
                threading.Thread(target=self._carry, name="sluice", daemon=True).start()
            except RuntimeError:
                self._lacks_threads = True
                return
        self._is_carrier_coming, self._lacks_threads = True, False

    def _carry_until(self, own: ThreadWaiter) -> None:
        """A process at its limit of threads must still sell. Its callers are then the carriers."""
        while not own.is_done:
            with self._lock:
                flight = self.board()
            if flight is None:
                return
            self._fly(flight)

    def _carry(self) -> None:
        was_called = True
        while True:
            with self._lock:
                self._is_carrier_coming &= not was_called
                if flight := self.board() if self._may_leave() else None:
                    self._call_carrier()
                else:
                    self._idle_carriers.append(call := ThreadWaiter())
            was_called = flight is None
            if flight is not None:
                self._fly(flight)
            elif not call.wait(time.monotonic() + CARRIER_IDLE_SECONDS):
                with self._lock:
                    if not call.is_done:
                        self._idle_carriers.remove(call)
                        return

    def _fly(self, flight: Flight) -> None:
        deadline = time.monotonic() + flight.seconds
        results: list[Reply | Failure] = [Failure("interrupted")] * len(flight.attempts)
        try:
            end = self._pool.exchange(flight.node, deadline, self._depart, flight)
            results = self.results_of(flight, end)
        finally:
            with self._lock:
                self._mend_chain()
                self.land(flight, results)

    def _depart(self, flight: Flight) -> bytes:
        with self._lock:
            return flight.depart()
