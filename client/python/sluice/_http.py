"""HTTP/1.1 without I/O, for both clients.

`http.client` has no async form, and its timeout starts again with each byte.
"""

import re
from collections.abc import Generator
from dataclasses import dataclass
from urllib.parse import quote, urlsplit

from ._request import Request

RESPONSE_BYTES_MAX = 16 << 20
# Less than nodes and load balancers keep an idle connection.
IDLE_SECONDS_MAX = 30


class Node:
    def __init__(self, url: str) -> None:
        parts = urlsplit(url.strip())
        if "@" in url:
            raise ValueError("the URL of a node has no password: use the argument `token`")
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.query:
            raise ValueError(f"{url!r} is not the URL of an HTTP port, such as http://db1:7380")
        self.url, self.host, self.has_tls = parts.geturl(), parts.hostname, parts.scheme == "https"
        self.port = parts.port or (443 if self.has_tls else 80)
        self._authority, self._prefix = parts.netloc, parts.path.rstrip("/").removesuffix("/v1")

    def encode(self, request: Request, token: str | None) -> bytes:
        head = f"{request.route.method} {self._prefix}{request.path} HTTP/1.1\r\n"
        head += f"Host: {self._authority}\r\n"
        if token:
            head += f"Authorization: Bearer {token}\r\n"
        if request.route.takes_id:
            key = re.sub("%..", lambda escape: escape[0].lower(), quote(request.id))
            head += f'Idempotency-Key: %"{key}"\r\n'
        if request.body:
            head += f"Content-Type: application/json\r\nContent-Length: {len(request.body)}\r\n"
        return f"{head}\r\n".encode() + request.body


@dataclass(frozen=True)
class Response:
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
        version, code, *_ = (yield from self._line()).split()
        headers = {}
        while line := (yield from self._line()):
            name, value = line.lower().split(b":", 1)
            headers[name] = value.strip()
        if headers.get(b"transfer-encoding") == b"chunked":
            body = b""
            while size := int((yield from self._line()).split(b";")[0], 16):
                body += (yield from self._take(size + 2))[:-2]
            while (yield from self._line()):
                pass
        elif b"content-length" in headers:
            body = yield from self._take(int(headers[b"content-length"]))
        else:
            while not self._is_closed:
                yield None
            body = bytes(self._unread)
        closes = version != b"HTTP/1.1" or b"close" in headers.get(b"connection", b"")
        yield Response(int(code), body, not (closes or self._is_closed or self._unread))

    def _line(self) -> Generator[None, None, bytes]:
        while (end := self._unread.find(b"\r\n")) < 0:
            yield
        return (yield from self._take(end + 2))[:-2]

    def _take(self, count: int) -> Generator[None, None, bytes]:
        while len(self._unread) < count:
            yield
        taken = bytes(self._unread[:count])
        del self._unread[:count]
        return taken
