"""The usual reserve, confirm, hold or settle of a thread that is alone, with few steps.

A worker of gunicorn starts each call with cold caches, and the general way costs it half as much
again. After any unusual result, this way joins that one.
"""

import re
import time
from collections.abc import Callable
from json.encoder import encode_basestring_ascii as string

from ._cluster import Cluster
from ._given_up import note_failure
from ._http import Response
from ._id_order import key_of
from ._lane import BATCH_BYTES_MAX, Flight
from ._node import read_only_answer
from ._outcome import finish, is_outcome
from ._reply import ANSWERS, Failure, Reply
from ._request import Fields, Request, Route
from ._short_calls import ShortCall
from ._steps import Attempt, Steps
from ._thread_lane import ThreadLane
from ._trace import checked
from ._types import Answer

# Neither a path nor a header escapes such an id.
PLAIN_ID = re.compile("[a-zA-Z0-9][a-zA-Z0-9._-]*")
SUCCESS = re.compile(
    rb'\{"status":"(?:reserved","sequence":"(\d{1,20})","deadline_ms":"(\d{1,20})'
    rb'|confirmed","sequence":"(\d{1,20}))","repeated":false\}'
)


class Shortcut:
    def __init__(
        self, cluster: Cluster, route: Route, lane: ThreadLane, run: Callable[[Steps[Reply]], Reply]
    ) -> None:
        self._cluster = cluster
        self._route = route
        self._lane = lane
        self._run = run
        self._seconds = min(cluster.timeout, cluster.nodes.attempt_timeout)

    def call(self, fields: Fields) -> Answer | None:
        """Returns `None` if the call needs the general way. Nothing was sent then."""
        lane, id = self._lane, fields["id"]
        nodes = lane.nodes
        if lane.calls or lane.flights or lane.was_crowded or nodes.outage:
            return None
        index = nodes.preferred
        if not (data := self._encode(index, id, fields)):
            return None
        key = key_of(id)
        if not self._cluster.id_order.try_enter(key):
            return None
        try:
            lane.calls.add(key)
            began = time.monotonic()
            end = lane.exchange(key, nodes.all[index], began + self._seconds, bytes, data)
            if type(end) is Response and end.code == 200 and (found := SUCCESS.fullmatch(end.body)):
                nodes.note_answer(self._route, index, end.leader)
                return _answer_of(id, found)
            return self._go_on(Request(self._route, fields), began, index, end).answer
        finally:
            lane.calls.discard(key)
            self._cluster.id_order.leave(key, None)

    def short_call(self, fields: Fields, trace: str | None) -> Reply | None:
        """Like `call`. A batch of one has a shorter answer than the call's own route."""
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

    def _encode(self, index: int, id: object, fields: Fields) -> bytes | None:
        if type(id) is not str or not PLAIN_ID.fullmatch(id):
            return None
        members = ""
        for name, value in fields.items():
            if value is None or name == "id":
                continue
            if type(value) is str:
                members += f',"{name}":{string(value)}'
            elif type(value) is int and value < 2**53:
                members += f',"{name}":{value}'
            else:
                return None
        node, route, body = self._lane.nodes.all[index], self._route, f"{{{members[1:]}}}"
        if route.takes_id:
            return node.encode("POST", route.path, f'Idempotency-Key: %"{id}"\r\n', body)
        return node.encode("POST", route.path.replace("{id}", id), "", body)

    def _go_on(self, request: Request, began: float, index: int, end: Response | Failure) -> Reply:
        cluster = self._cluster
        first = Attempt(request, began + cluster.timeout, cluster.timeout)
        flight = Flight(cluster.nodes, index, [first], [])
        flight.is_batch = type(request) is ShortCall
        [result] = self._lane.results_of(flight, end) or [self._lane.send(first)]
        if is_outcome(result):
            return result
        return self._run(finish(cluster, first, result, is_own=False))


def _answer_of(id: str, success: re.Match[bytes]) -> Answer:
    reserved, deadline_ms, confirmed = success.groups()
    values = {
        "status": "reserved" if reserved else "confirmed",
        "ok": True,
        "id": id,
        "sequence": int(reserved or confirmed),
        "deadline_ms": deadline_ms and int(deadline_ms),
        "repeated": False,
    }
    answer: Answer = ANSWERS.create(values)
    return answer
