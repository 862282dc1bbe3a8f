"""The loop of one member of a consumer group."""

import logging
import time
from collections.abc import Callable
from dataclasses import dataclass
from typing import Protocol

from ._cluster import RANDOM, Cluster
from ._errors import Gap, OutcomeUnknown, Rejected, Unavailable
from ._outcome import ERRORS, repeat
from ._record import Json
from ._reply import Reply
from ._request import Request, Route
from ._routes import ACK, LEAVE_GROUP, NAK, POLL
from ._steps import Invoke, Sleep, Steps, Turn, Waiter
from ._types import Event

LOG = logging.getLogger("sluice")


class Stop(Protocol):
    """Such as a `threading.Event` or an `asyncio.Event`."""

    def is_set(self) -> bool: ...


@dataclass
class Batch:
    receipt: str
    handled_upto: int = 0
    is_open: bool = True


@dataclass
class Consumer:
    cluster: Cluster
    group: str
    handler: Callable[[Event], object]
    stop: Stop | None
    on_gap: Callable[[int, int], object] | None
    passes_restores: bool
    _batch: Batch | None = None
    # Done when the last heartbeat is no longer in flight.
    _heartbeat: Waiter | None = None
    _has_ended: bool = False

    def run(self, member: int | None) -> Steps[None]:
        """No request follows its end, unless an interrupt or a cancellation has caused this."""
        member = RANDOM.randrange(1, 2**53) if member is None else member
        leave = self._leave(self._request(LEAVE_GROUP, member=member))
        self.cluster.spawn(self._keep_session())
        try:
            try:
                yield from self._poll(self._request(POLL, member=member, wait_ms=1000))
            finally:
                self._batch, self._has_ended = None, True
        except GeneratorExit:
            self.cluster.spawn(leave)
            raise
        except Exception:
            yield from leave
            raise
        yield from leave

    def _leave(self, request: Request) -> Steps[None]:
        if self._heartbeat is not None:
            yield Turn(self._heartbeat, time.monotonic() + self.cluster.nodes.attempt_timeout)
        yield from self.cluster.once(request)

    def _request(self, route: Route, **fields: object) -> Request:
        return Request(route, {"group": self.group, **fields})

    def _stops(self) -> bool:
        return self.cluster.is_closed or (self.stop is not None and self.stop.is_set())

    def _poll(self, poll: Request) -> Steps[None]:
        last_idle = None
        while not self._stops():
            reply = yield from self._insist(poll)
            # An idle group need not write the same acknowledgement each second.
            if reply and reply.answer.ok and reply.document != last_idle:
                yield from self._process(reply.document)
                is_idle = reply.answer.status == "done" and not reply.document["events"]
                last_idle = reply.document if is_idle else None

    def _process(self, document: Json) -> Steps[None]:
        self._batch = batch = Batch(document["receipt"])
        is_passed = self.passes_restores and document.get("gap_of_restore") and not self.on_gap
        if document["status"] == "gap" and not is_passed:
            lost = int(document["gap_from"]), int(document["gap_to"])
            error = (yield Invoke(self.on_gap, lost)) if self.on_gap else Gap(*lost)
            if error is not None:
                raise error
        upto, error = None, None
        for event in map(Event.from_json, document["events"]):
            goes_on = batch.is_open and not self._stops()
            if not goes_on or (error := (yield Invoke(self.handler, (event,)))) is not None:
                upto = batch.handled_upto
                break
            batch.handled_upto = event.sequence
        self._batch = None
        yield from self._insist(self._request(ACK, receipt=batch.receipt, upto=upto))
        if error is not None:
            LOG.error("group %s: event %d has failed", self.group, event.sequence, exc_info=error)
            # The shutdown itself may have caused the failure.
            if self._stops():
                return
            # Each copy would count as a failed delivery.
            nak = self._request(NAK, receipt=batch.receipt, sequence=event.sequence)
            answer = yield from self.cluster.once(nak)
            yield from self._pause((answer.retry_after_ms or 0) / 1000 if answer else 0.2)

    def _keep_session(self) -> Steps[None]:
        """Acknowledges the progress of a slow handler. A silent member would lose its events."""
        while not self._has_ended:
            yield Sleep(0.5)
            # This comes before the read of the batch. So `_leave` waits for each one that is sent.
            heartbeat = self._heartbeat = self.cluster.new_waiter()
            if batch := self._batch:
                ack = self._request(ACK, receipt=batch.receipt, upto=batch.handled_upto)
                answer = yield from self.cluster.once(ack)
                if answer is not None and answer.status == "not_member":
                    batch.is_open = False
            heartbeat.set_result(None)

    def _insist(self, request: Request) -> Steps[Reply | None]:
        """Sends a request until it has a reply, or until the loop stops."""
        next_warning = time.monotonic()
        while True:
            try:
                reply = yield from repeat(self.cluster, request)
                break
            except (Unavailable, OutcomeUnknown) as error:
                if time.monotonic() >= next_warning:
                    LOG.warning("group %s waits for the cluster: %s", self.group, error)
                    next_warning = time.monotonic() + 10
            yield from self._pause(0.2)
            if self._stops():
                return None
        if reply.answer.status in {"unknown_group", *ERRORS}:
            raise Rejected(reply.answer)
        return reply

    def _pause(self, seconds: float) -> Steps[None]:
        end = time.monotonic() + seconds
        while not self._stops() and (left := end - time.monotonic()) > 0:
            yield Sleep(min(left, 0.2))
