"""Reads a response of HTTP/1.1 without I/O, for both clients.

`http.client` has no async form, and its timeout starts again with each byte.
"""

import re
from dataclasses import dataclass

RESPONSE_BYTES_MAX = 16 << 20
# Less than nodes and load balancers keep an idle connection.
IDLE_SECONDS_MAX = 30
HEADER = re.compile(
    rb"\r\n(content-length|transfer-encoding|connection|sluice-leader):[ \t]*([^\r]*)"
)
USUAL_HEAD = re.compile(
    rb"HTTP/1\.1 200 OK\r\ncontent-type: [\w/.]+\r\ncache-control: no-store\r\n"
    rb"(?:sluice-leader: (\w+)\r\n)?content-length: (\d{1,9})\r\ndate: [^\r]*\r\n\r\n"
)


@dataclass(slots=True)
class Response:
    code: int
    body: bytes | bytearray
    keeps_alive: bool
    # `self`, or the id of another node.
    leader: bytes | None


def read_usual(received: bytes) -> Response | None:
    """Reads a success that has come directly from a node, in one piece. It needs no `Parser`."""
    if head := USUAL_HEAD.match(received):
        leader, length = head.groups()
        body = received[head.end() :]
        if len(body) == int(length):
            return Response(200, body, True, leader)
    return None


class Parser:
    """Reads one response. It raises `OSError` if that is malformed or incomplete."""

    __slots__ = ("_at", "_bytes", "_chunks", "_closes", "_code", "_leader", "_length")

    def __init__(self) -> None:
        self._bytes = bytearray()
        # Where the body or its next chunk starts. 0 until the head is complete.
        self._at = 0

    def feed(self, received: bytes | memoryview) -> Response | None:
        """Takes the next bytes, or none if the connection has ended."""
        self._bytes += received
        if len(self._bytes) > RESPONSE_BYTES_MAX:
            raise ConnectionError("the response is too long")
        try:
            body = self._body(not received) if self._at or self._read_head() else None
        except ValueError:
            raise ConnectionError("the response is not HTTP: check port and scheme") from None
        if body is not None:
            is_clean = len(received) > 0 and self._at == len(self._bytes)
            return Response(self._code, body, is_clean and not self._closes, self._leader)
        if not received:
            raise ConnectionError("the connection was closed before the end of the response")
        return None

    def _read_head(self) -> bool:
        while True:
            if not b"HTTP/1.".startswith(self._bytes[:7]):
                raise ValueError
            if (end := self._bytes.find(b"\r\n\r\n")) < 0:
                return False
            self._code = int(self._bytes[9:12])
            if self._code >= 200:
                break
            # An interim response, such as 103 Early Hints, has no body.
            del self._bytes[: end + 4]
        head = bytes(self._bytes[:end]).lower()
        headers = dict(HEADER.findall(head))
        self._at = end + 4
        self._leader: bytes | None = headers.get(b"sluice-leader")
        self._closes = head.startswith(b"http/1.0") or b"close" in headers.get(b"connection", b"")
        self._chunks = bytearray() if b"chunked" in headers.get(b"transfer-encoding", b"") else None
        self._length = int(headers.get(b"content-length", -1))
        if self._code in (204, 304):
            self._chunks, self._length = None, 0
        return True

    def _body(self, is_closed: bool) -> bytearray | None:
        if self._chunks is not None:
            return self._chunks if self._read_chunks(self._chunks) else None
        start, left = self._at, len(self._bytes) - self._at
        if not (is_closed if self._length < 0 else left >= self._length):
            return None
        self._at += left if self._length < 0 else self._length
        return self._bytes[start : self._at]

    def _read_chunks(self, body: bytearray) -> bool:
        """Returns whether the last one has arrived."""
        while (end := self._bytes.find(b"\r\n", self._at)) >= 0:
            size = int(self._bytes[self._at : end].split(b";")[0], 16)
            if size < 0:
                raise ValueError
            if size == 0:
                # Trailers may stand before the empty line.
                if (end := self._bytes.find(b"\r\n\r\n", end)) >= 0:
                    self._at = end + 4
                return end >= 0
            if len(self._bytes) < end + size + 4:
                break
            body += self._bytes[end + 2 : end + 2 + size]
            self._at = end + size + 4
        return False
