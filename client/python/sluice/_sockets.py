"""Blocking connections to the nodes."""

import socket
import ssl
import time
from collections.abc import Callable
from contextlib import suppress
from dataclasses import dataclass

from ._addresses import Address
from ._http import IDLE_SECONDS_MAX, Parser, Response, read_usual
from ._node import Node
from ._proxy import failure_of_error
from ._reply import Failure
from ._tls import Tls

# Each system call lets other threads run first. So within this many seconds, a connection counts as
# still open, and its timeout as still right.
MOMENT = 0.005
# An idle connection takes this many bytes without a wait.
UNDELAYED_BYTES = 2048


@dataclass(slots=True)
class OpenSocket:
    stream: socket.socket
    address: Address
    idle_since: float = 0


class SocketPool:
    def __init__(self, nodes: list[Node], tls: Tls | None) -> None:
        self._tls = tls
        self._is_closed = False
        # Threads only append and pop, which needs no lock.
        self._idle: dict[Node, list[OpenSocket]] = {it: [] for it in nodes}

    def exchange[T](
        self, node: Node, deadline: float, depart: Callable[[T], bytes], load: T
    ) -> Response | Failure:
        """Sends what `depart` makes of `load` once a connection is open, if that is anything."""
        connection = response = None
        try:
            connection = self._take(node, deadline)
            if not (data := depart(load)):
                return Failure("all callers have left", was_sent=False, is_local=True)
            response = _ask(connection.stream, data, deadline)
            if response.code >= 500:
                node.addresses.note_failure(connection.address)
            return response
        # A host name can be invalid for IDNA.
        except (OSError, UnicodeError) as error:
            if connection:
                node.addresses.note_failure(connection.address)
            return failure_of_error(error, was_sent=connection is not None)
        finally:
            if connection and response and response.keeps_alive:
                connection.idle_since = time.monotonic()
                self._idle[node].append(connection)
                if self._is_closed:
                    self.close()
            elif connection:
                connection.stream.close()

    def close(self) -> None:
        self._is_closed = True
        for idle in self._idle.values():
            with suppress(IndexError):
                while True:
                    idle.pop().stream.close()

    def _take(self, node: Node, deadline: float) -> OpenSocket:
        while idle := self._idle[node]:
            try:
                connection = idle.pop()
            except IndexError:
                break
            age = time.monotonic() - connection.idle_since
            is_open = age < MOMENT or age < IDLE_SECONDS_MAX and _is_silent(connection.stream)
            if is_open and not node.addresses.avoids(connection.address):
                return connection
            connection.stream.close()
        failure: OSError = TimeoutError("timed out")
        found = socket.getaddrinfo(node.host, node.port, type=socket.SOCK_STREAM)
        for address, seconds in node.addresses.plan(found, deadline):
            try:
                return OpenSocket(self._secure(_connect(address, seconds), node, deadline), address)
            except OSError as error:
                node.addresses.note_failure(address)
                # A wrong certificate says more than a later address that is dead.
                failure = failure if isinstance(failure, ssl.SSLError) else error
        raise failure

    def _secure(self, stream: socket.socket, node: Node, deadline: float) -> socket.socket:
        if self._tls is None:
            return stream
        with stream:
            stream.settimeout(_left(deadline))
            return self._tls.context().wrap_socket(stream, server_hostname=node.host)


def _ask(stream: socket.socket, data: bytes, deadline: float) -> Response:
    _until(deadline, stream).sendall(data)
    if len(data) > UNDELAYED_BYTES:
        _until(deadline, stream)
    received = stream.recv(1 << 16)
    if response := read_usual(received):
        return response
    parser = Parser()
    while (response := parser.feed(received)) is None:
        received = _until(deadline, stream).recv(1 << 16)
    return response


def _connect(address: Address, seconds: float) -> socket.socket:
    family, kind, protocol, _, target = address
    stream = socket.socket(family, kind, protocol)
    try:
        stream.settimeout(seconds)
        stream.connect(target)
        stream.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
    except BaseException:
        stream.close()
        raise
    return stream


def _left(deadline: float) -> float:
    if (seconds := deadline - time.monotonic()) <= 0:
        raise TimeoutError("timed out")
    return seconds


def _until(deadline: float, connection: socket.socket) -> socket.socket:
    seconds, present = deadline - time.monotonic(), connection.gettimeout()
    if not present or seconds <= 0.0 or not -MOMENT <= present - seconds <= MOMENT:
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
