"""Retries, the choice of a node, and failing fast.

The rules of this package are generators that yield their I/O as steps. The plain client and the
async client only execute these steps, so they cannot differ in a rule.
"""

import itertools
import json
import random
import threading
import time
from abc import ABC, abstractmethod
from collections.abc import Callable, Generator
from dataclasses import dataclass
from typing import Any, TypeVar, get_args

from ._errors import OutcomeUnknown, Unavailable
from ._http import Node, Response
from ._record import Json
from ._request import Request, Route
from ._settings import Settings
from ._types import Answer, Status

STATUSES = frozenset(get_args(Status))
# Any read needs a leader.
PROBE = Route("GET", "/v1/reservations/probe").request()
# The shared generator may have the same seed in all processes of a shop.
RANDOM = random.SystemRandom()


@dataclass(frozen=True)
class Send:
    """Results in a `Response` or a `Failure`."""

    node: Node
    data: bytes
    seconds: float


@dataclass(frozen=True)
class Sleep:
    seconds: float


@dataclass(frozen=True)
class Invoke:
    """Calls a function of the user. Results in its exception, or `None`."""

    function: Callable[..., object]
    arguments: tuple[object, ...]


T = TypeVar("T")
Step = Send | Sleep | Invoke
Steps = Generator[Step, Any, T]


@dataclass(frozen=True)
class Failure:
    cause: str
    was_sent: bool = True
    retry_after_ms: int = 0


@dataclass
class Reply:
    code: int
    answer: Answer
    document: Json
    # Whether an earlier attempt may have arrived, or may still arrive.
    in_doubt: bool = False


def unknown(request: Request, cause: str) -> OutcomeUnknown:
    advice = f"repeat it with the id {request.id!r}" if request.id else "repeat it"
    return OutcomeUnknown(f"{cause}; the call may have been executed: {advice}", request.id)


def decode(response: Response, id: str) -> Reply | Failure:
    try:
        document = json.loads(response.body)
        status = document["status" if response.code == 200 else "code"]
        if not isinstance(status, str):
            raise TypeError
        ok = response.code == 200 and status != "queueing"
        id = id or document.get("id", "")
        answer = Answer.from_json({**document, "status": status, "ok": ok, "id": id})
    except (ValueError, KeyError, TypeError):
        return Failure(f"the response with HTTP status {response.code} is not from Sluice")
    if response.code >= 500:
        return Failure(f"{status}: {answer.detail}", retry_after_ms=answer.retry_after_ms or 0)
    return Reply(response.code, answer, document)


class Cluster(ABC):
    """The nodes as one process or one event loop sees them."""

    def __init__(self, settings: Settings[Any]) -> None:
        self.nodes, self.ids, self.tls = settings._nodes, settings._ids, settings._tls
        self.timeout, self.resolve_timeout = settings._timeout, settings._resolve_timeout
        self._token, self._attempt_timeout = settings._token, settings._attempt_timeout
        self.is_closed = False
        self._preferred = RANDOM.randrange(len(self.nodes))
        self._watcher = threading.Lock()
        self._outage: str | None = None

    @abstractmethod
    def spawn(self, steps: Steps[object]) -> None:
        """Executes the steps in the background."""

    def fail_fast(self, request: Request) -> None:
        if cause := self._outage:
            raise Unavailable(f"no node answers ({cause}); this call did nothing", request.id)

    def retry(self, request: Request, deadline: float, in_doubt: bool = False) -> Steps[Reply]:
        """Sends a request until it has a reply. Raises `Unavailable` or `OutcomeUnknown`."""
        index, pause, cause = self._preferred, 0.025, "the time is up"
        for attempts in itertools.count(1):
            if (left := deadline - time.monotonic()) <= 0:
                break
            result = yield from self._attempt(request, index, left)
            if isinstance(result, Reply):
                answer = result.answer
                if answer.status not in STATUSES:
                    raise unknown(request, f"this package lacks the status {answer.status!r}")
                # "Later" says nothing about the earlier attempt.
                if not (in_doubt and result.code == 429):
                    result.in_doubt = in_doubt
                    return result
                result = Failure(answer.status, retry_after_ms=answer.retry_after_ms or 0)
            in_doubt |= result.was_sent
            cause = f"{self.nodes[index].url}: {result.cause}"
            index = (index + 1) % len(self.nodes)
            if attempts % len(self.nodes) == 0:
                seconds = max(pause * RANDOM.uniform(0.5, 1), result.retry_after_ms / 1000)
                yield Sleep(max(0, min(seconds, deadline - time.monotonic())))
                pause = min(2 * pause, 0.5)
        if not self._watcher.locked():
            self.spawn(self._watch())
        if in_doubt:
            raise unknown(request, cause)
        raise Unavailable(f"{cause}; this call did nothing", request.id)

    def once(self, request: Request) -> Steps[Answer | None]:
        result = yield from self._attempt(request, self._preferred, self._attempt_timeout)
        return result.answer if isinstance(result, Reply) else None

    def _attempt(self, request: Request, index: int, left: float) -> Steps[Reply | Failure]:
        node, seconds = self.nodes[index], min(left, self._attempt_timeout + request.route.wait)
        sent: Response | Failure = yield Send(node, node.encode(request, self._token), seconds)
        result = decode(sent, request.id) if isinstance(sent, Response) else sent
        if isinstance(result, Reply):
            self._outage = None
            if result.answer.server_time_ms:
                self.ids.set_time(result.answer.server_time_ms)
        elif self._preferred == index:
            self._preferred = (index + 1) % len(self.nodes)
        return result

    def _watch(self) -> Steps[None]:
        """Lets calls fail fast until a node answers a read. So no buyer waits for a probe."""
        if not self._watcher.acquire(blocking=False):
            return
        try:
            while not self.is_closed:
                for index, node in enumerate(self.nodes):
                    result = yield from self._attempt(PROBE, index, self._attempt_timeout)
                    if isinstance(result, Reply):
                        self._preferred = index
                        return
                    cause = f"{node.url}: {result.cause}"
                self._outage = cause
                yield Sleep(0.2)
        finally:
            self._outage = None
            self._watcher.release()
