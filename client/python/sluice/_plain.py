"""The client that blocks."""

import inspect
import os
import socket
import ssl
import threading
import time
from collections.abc import Callable
from contextlib import closing, suppress
from typing import Any, Self, cast

from ._calls import Calls
from ._cluster import Cluster, Failure, Invoke, Send, Sleep, Steps, T
from ._consumer import Consumer, Stop
from ._http import IDLE_SECONDS_MAX, Node, Parser, Response
from ._outcome import call
from ._request import Route
from ._settings import Settings
from ._types import Answer, Event


class Sockets(Cluster):
    def __init__(self, settings: Settings[Any]) -> None:
        super().__init__(settings)
        # Threads only append and pop, which needs no lock.
        self._idle: dict[Node, list[tuple[socket.socket, float]]] = {it: [] for it in self.nodes}

    def spawn(self, steps: Steps[object]) -> None:
        # A process that cannot start a thread must still learn the outcome of its call.
        with suppress(RuntimeError):
            threading.Thread(target=self.run, args=[steps], name="sluice", daemon=True).start()

    def run(self, steps: Steps[T]) -> T:
        result: object = None
        with closing(steps):
            while True:
                try:
                    step = steps.send(result)
                except StopIteration as end:
                    return cast(T, end.value)
                if isinstance(step, Sleep):
                    time.sleep(step.seconds)
                else:
                    result = self._send(step) if isinstance(step, Send) else _invoke(step)

    def close(self) -> None:
        self.is_closed = True
        for idle in self._idle.values():
            with suppress(IndexError):
                while True:
                    idle.pop()[0].close()

    def _send(self, step: Send) -> Response | Failure:
        deadline, parser = time.monotonic() + step.seconds, Parser()
        connection = response = None
        try:
            connection = self._reuse(step.node) or self._connect(step.node, deadline)
            _until(deadline, connection).sendall(step.data)
            while response is None:
                response = parser.feed(_until(deadline, connection).recv(1 << 16))
            return response
        except OSError as error:
            return Failure(str(error), was_sent=connection is not None)
        finally:
            if connection and response and response.keeps_alive and not self.is_closed:
                self._idle[step.node].append((connection, time.monotonic() + IDLE_SECONDS_MAX))
            elif connection:
                connection.close()

    def _reuse(self, node: Node) -> socket.socket | None:
        with suppress(IndexError):
            while True:
                connection, usable_until = self._idle[node].pop()
                if time.monotonic() < usable_until and _is_silent(connection):
                    return connection
                connection.close()
        return None

    def _connect(self, node: Node, deadline: float) -> socket.socket:
        connection = socket.create_connection((node.host, node.port), _left(deadline))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self.tls is None:
            return connection
        with connection:
            return self.tls.wrap_socket(_until(deadline, connection), server_hostname=node.host)


def _left(deadline: float) -> float:
    if (seconds := deadline - time.monotonic()) <= 0:
        raise TimeoutError("timed out")
    return seconds


def _until(deadline: float, connection: socket.socket) -> socket.socket:
    connection.settimeout(_left(deadline))
    return connection


def _is_silent(connection: socket.socket) -> bool:
    """A request on a connection that the server has closed would be in doubt without need."""
    try:
        connection.setblocking(False)
        connection.recv(1)
    except OSError as error:
        return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
    return False


def _invoke(step: Invoke) -> Exception | None:
    try:
        result = step.function(*step.arguments)
    except Exception as error:  # noqa: BLE001
        return error
    if inspect.isawaitable(result):
        raise TypeError("an async handler needs AsyncClient; its event was not acknowledged")
    return None


class Client(Settings[Sockets], Calls[Answer]):
    """A client that threads can share. After a fork, the child opens its own connections."""

    def consume(
        self,
        group: str,
        handler: Callable[[Event], object],
        *,
        member: int | None = None,
        stop: Stop | None = None,
        on_gap: Callable[[int, int], object] | None = None,
    ) -> None:
        """Passes each event of a group to the handler at least once, and outlasts outages.

        :param handler: If it raises, the event comes again, or becomes a dead letter.
        :param member: A number that only this loop has. Default: a random one.
        :param stop: Set it to end the loop after the current event.
        :param on_gap: Gets the first and the last of deleted events. Default: raise `Gap`.
        """
        sockets = self._sockets()
        sockets.run(Consumer(sockets, group, handler, stop, on_gap).run(member))

    def close(self) -> None:
        """Closes the connections, and ends the consumer loops. A later call connects again."""
        if sockets := self._states.pop(os.getpid(), None):
            sockets.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(self, route: Route, **fields: object) -> Answer:
        sockets = self._sockets()
        return sockets.run(call(sockets, route, fields))

    def _sockets(self) -> Sockets:
        process = os.getpid()
        return self._states.get(process) or self._states.setdefault(process, Sockets(self))
