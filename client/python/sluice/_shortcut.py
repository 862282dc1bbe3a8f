"""The usual hold or settle of a thread that is alone, with few steps.

A worker of gunicorn starts each call with cold caches, and the general way costs it half as much
again. After any unusual result, this way joins that one.
"""

import time
from collections.abc import Callable

from ._cluster import Cluster
from ._given_up import note_failure
from ._http import Response
from ._lane import BATCH_BYTES_MAX, Flight
from ._node import read_only_answer
from ._outcome import finish, is_outcome
from ._reply import Failure, Reply
from ._request import Fields, Route
from ._short_calls import ShortCall
from ._steps import Attempt, Steps
from ._thread_lane import ThreadLane
from ._trace import checked


class Shortcut:
    def __init__(
        self, cluster: Cluster, route: Route, lane: ThreadLane, run: Callable[[Steps[Reply]], Reply]
    ) -> None:
        self._cluster = cluster
        self._route = route
        self._lane = lane
        self._run = run
        self._seconds = min(cluster.timeout, cluster.nodes.attempt_timeout)

    def call(self, fields: Fields, trace: str | None) -> Reply | None:
        """Sends a batch of one, which has a shorter answer than the call's own route.

        Returns `None` if the call needs the general way. Nothing was sent then.
        """
        lane = self._lane
        if lane.calls or lane.flights or lane.was_crowded or lane.nodes.outage:
            return None
        request = ShortCall(self._route, fields, checked(trace) if trace else "")
        call = request.as_call()
        index = lane.nodes.preferred
        node = lane.nodes.all[index]
        # After a batch that is too long, the node would count as one that takes none.
        if len(call) > BATCH_BYTES_MAX or not node.takes_batches():
            return None
        key = f"{fields['cart']}#" if "cart" in fields else None
        if key and not self._cluster.id_order.try_enter(key):
            return None
        try:
            data = node.encode_batch((request,), [call])
            lane.calls.add(call)
            began = time.monotonic()
            end = lane.exchange(call, node, began + self._seconds, bytes, data)
            if type(end) is Response and end.code == 200:
                reply = read_only_answer(end.body, request)
                if is_outcome(reply):
                    lane.nodes.note_answer(self._route, index, end.leader)
                    return reply
            return self._go_on(request, began, index, end)
        except BaseException:
            note_failure(request, was_sent=True)
            raise
        finally:
            lane.calls.discard(call)
            if key:
                self._cluster.id_order.leave(key, None)

    def _go_on(
        self, request: ShortCall, began: float, index: int, end: Response | Failure
    ) -> Reply:
        cluster = self._cluster
        first = Attempt(request, began + cluster.timeout, cluster.timeout)
        flight = Flight(cluster.nodes, index, [first], [])
        flight.is_batch = True
        [result] = self._lane.results_of(flight, end)
        if is_outcome(result):
            return result
        return self._run(finish(cluster, first, result, is_own=False))
