"""Blocking connections to the nodes."""

import socket
import ssl
import time
from contextlib import suppress

from ._http import IDLE_SECONDS_MAX, Parser, Response
from ._node import Node

# Each system call lets other threads run first. So within this many seconds, a connection counts as
# still open, and its timeout as still right.
MOMENT = 0.005


class SocketPool:
    """Its methods raise `OSError`."""

    def __init__(self, nodes: list[Node], tls: ssl.SSLContext | None) -> None:
        self._tls = tls
        self._is_closed = False
        # Threads only append and pop, which needs no lock.
        self._idle: dict[Node, list[tuple[socket.socket, float]]] = {it: [] for it in nodes}

    def take(self, node: Node, deadline: float) -> socket.socket:
        while idle := self._idle[node]:
            try:
                connection, idle_since = idle.pop()
            except IndexError:
                break
            seconds = time.monotonic() - idle_since
            if seconds < MOMENT or seconds < IDLE_SECONDS_MAX and _is_silent(connection):
                return connection
            connection.close()
        connection = socket.create_connection((node.host, node.port), _left(deadline))
        connection.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        if self._tls is None:
            return connection
        with connection:
            return self._tls.wrap_socket(_until(deadline, connection), server_hostname=node.host)

    def give_back(self, node: Node, connection: socket.socket) -> None:
        self._idle[node].append((connection, time.monotonic()))
        if self._is_closed:
            self.close()

    def close(self) -> None:
        self._is_closed = True
        for idle in self._idle.values():
            with suppress(IndexError):
                while True:
                    idle.pop()[0].close()


def exchange(connection: socket.socket, data: bytes, deadline: float) -> Response:
    parser, response = Parser(), None
    _until(deadline, connection).sendall(data)
    while response is None:
        response = parser.feed(_until(deadline, connection).recv(1 << 16))
    return response


def _left(deadline: float) -> float:
    if (seconds := deadline - time.monotonic()) <= 0:
        raise TimeoutError("timed out")
    return seconds


def _until(deadline: float, connection: socket.socket) -> socket.socket:
    seconds, present = _left(deadline), connection.gettimeout()
    if not present or abs(present - seconds) > MOMENT:
        connection.settimeout(seconds)
    return connection


def _is_silent(connection: socket.socket) -> bool:
    """A request on a connection that the server has closed would be in doubt without need."""
    try:
        connection.setblocking(False)
        connection.recv(1)
    except OSError as error:
        return isinstance(error, BlockingIOError | ssl.SSLWantReadError)
    return False
