"""Reads a response of HTTP/1.1 without I/O, for both clients.

`http.client` has no async form, and its timeout starts again with each byte.
"""

import re
from collections.abc import Generator
from typing import NamedTuple

RESPONSE_BYTES_MAX = 16 << 20
# Less than nodes and load balancers keep an idle connection.
IDLE_SECONDS_MAX = 30
FRAMING = re.compile(rb"\r\n(content-length|transfer-encoding|connection):([^\r]*)")


class Response(NamedTuple):
    code: int
    body: bytes
    keeps_alive: bool


class Parser:
    """Reads one response. It raises `OSError` if that is malformed or incomplete."""

    def __init__(self) -> None:
        self._unread, self._received, self._is_closed = bytearray(), 0, False
        self._steps = self._response()

    def feed(self, received: bytes) -> Response | None:
        """Takes the next bytes, or none if the connection has ended."""
        self._unread += received
        self._received += len(received)
        self._is_closed = not received
        if self._received > RESPONSE_BYTES_MAX:
            raise ConnectionError("the response is too long")
        try:
            response = next(self._steps)
        except ValueError:
            raise ConnectionError("the response is not HTTP: check port and scheme") from None
        if response is None and self._is_closed:
            raise ConnectionError("the connection was closed before the end of the response")
        return response

    def _response(self) -> Generator[Response | None, None, None]:
        if not b"HTTP/".startswith(self._unread[:5]):
            raise ValueError
        head = (yield from self._until(b"\r\n\r\n")).lower()
        version, code, *_ = head.split(maxsplit=2)
        headers = {name: value.strip() for name, value in FRAMING.findall(head)}
        if headers.get(b"transfer-encoding") == b"chunked":
            chunks = []
            while size := int((yield from self._until(b"\r\n")).split(b";")[0], 16):
                chunks.append((yield from self._take(size + 2))[:-2])
            while (yield from self._until(b"\r\n")):
                pass
            body = b"".join(chunks)
        elif b"content-length" in headers:
            body = yield from self._take(int(headers[b"content-length"]))
        else:
            while not self._is_closed:
                yield None
            body = bytes(self._unread)
        closes = version != b"http/1.1" or b"close" in headers.get(b"connection", b"")
        yield Response(int(code), body, not (closes or self._is_closed or self._unread))

    def _until(self, mark: bytes) -> Generator[None, None, bytes]:
        while (end := self._unread.find(mark)) < 0:
            yield
        return (yield from self._take(end + len(mark)))[:end]

    def _take(self, count: int) -> Generator[None, None, bytes]:
        if count < 0:
            raise ValueError
        while len(self._unread) < count:
            yield
        taken = bytes(self._unread[:count])
        del self._unread[:count]
        return taken
