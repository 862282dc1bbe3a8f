"""The HTTP port of one node: the bytes that carry calls to it, and their results."""

import json
import re
import time
from collections.abc import Sequence
from typing import Any, cast
from urllib.parse import quote, urlsplit

from ._addresses import Addresses
from ._frame_reader import read_frame
from ._given_up import attempt_headers
from ._http import Response
from ._proxy import failure_of_response
from ._reply import Failure, Reply, decode, decode_answer
from ._request import Request, escape
from ._shop_call import HOLD, ShopCall, write_frame

# After this many seconds, an address that has refused a batch gets one again.
BATCH_PAUSE_SECONDS = 60
# With these codes, a node refuses all calls of a batch, and not the batch.
REFUSALS_OF_CALLS = ("unauthenticated", "forbidden")
DECODER = json.JSONDecoder()
BODY_HEADERS = "Content-Type: application/json\r\nContent-Length: "
FRAME_HEADERS = "Content-Type: application/vnd.sluice.shop\r\nContent-Length: "


class Node:
    def __init__(self, url: str, headers: dict[str, str]) -> None:
        parts = urlsplit(url.strip())
        if "@" in url:
            raise ValueError("the URL of a node has no password: use the argument `token`")
        if parts.scheme not in ("http", "https") or not parts.hostname or parts.query:
            raise ValueError(f"{url!r} is not the URL of an HTTP port, such as http://db1:7380")
        self.url, self.host, self.has_tls = parts.geturl(), parts.hostname, parts.scheme == "https"
        self.port = parts.port or (443 if self.has_tls else 80)
        self.addresses = Addresses()
        self._prefix = quote(parts.path.rstrip("/").removesuffix("/v1"), safe="/%:@!$&'()*+,;=")
        headers = {"host": parts.netloc} | headers
        lines = (f"{name.title()}: {value}\r\n" for name, value in headers.items())
        self._head = " HTTP/1.1\r\n" + "".join(lines)
        self._batch_head = f"POST {self._prefix}/v1/batch{self._head}Sluice-Lane: "
        self._batches_from = 0.0

    def takes_batches(self) -> bool:
        return not self._batches_from or self._batches_from <= time.monotonic()

    def encode(self, requests: Sequence[Request]) -> bytes:
        """From now on, they count as sent. By their lane, a load balancer can spare payments."""
        for request in requests:
            request.was_sent = True
        if type(requests[0]) is ShopCall:
            calls = cast("Sequence[ShopCall]", requests)
            frame = write_frame(calls)
            lane = f"take\r\n{attempt_headers(calls)}" if calls[0].route is HOLD else "settle\r\n"
            return f"{self._batch_head}{lane}{FRAME_HEADERS}{len(frame)}\r\n\r\n".encode() + frame
        if len(requests) == 1:
            return self._encode_alone(requests[0])
        body = f'{{"calls":[{",".join(it.as_call() for it in requests)}]}}'
        headers = f"{requests[0].route.lane}\r\n{BODY_HEADERS}"
        return f"{self._batch_head}{headers}{len(body)}\r\n\r\n{body}".encode()

    def decode(self, response: Response, requests: Sequence[Request]) -> list[Reply | Failure]:
        code = response.code
        is_frame = type(requests[0]) is ShopCall
        if is_frame and code == 200:
            results = read_frame(response.body, cast("Sequence[ShopCall]", requests))
            return results or [failure_of_response(response)] * len(requests)
        document = _parse(response.body)
        if len(requests) > 1 and not is_frame:
            fields = document if isinstance(document, dict) else {}
            if code == 200:
                return _results_of(fields.get("answers"), requests, response)
            problem = fields.get("code") if type(fields.get("status")) is int else None
            if 400 <= code < 500 and code != 429 and problem not in REFUSALS_OF_CALLS:
                self._batches_from = time.monotonic() + BATCH_PAUSE_SECONDS
                return [Failure(f"a proxy has answered a batch with HTTP {code}")] * len(requests)
        return [decode(code, document, it) or failure_of_response(response) for it in requests]

    def _encode_alone(self, request: Request) -> bytes:
        headers = ""
        method = request.route.method
        if request.route.takes_id:
            key = escape(request.id)
            if "%" in key:
                key = re.sub("%..", lambda escape: escape[0].lower(), key)
            headers = f'Idempotency-Key: %"{key}"\r\n'
        if request.trace:
            headers += f"traceparent: {request.trace}\r\n"
        # The body is ASCII.
        body = "" if method in ("GET", "DELETE") else f"{{{request.body[1:]}}}"
        if body:
            headers += f"{BODY_HEADERS}{len(body)}\r\n"
        return f"{method} {self._prefix}{request.path}{self._head}{headers}\r\n{body}".encode()


def _parse(body: bytes | bytearray) -> Any:
    """For one answer, `json.loads` would take twice as long."""
    try:
        text = body.strip().decode()
        document, end = DECODER.raw_decode(text)
    except (ValueError, RecursionError):
        return None
    return document if end == len(text) else None


def _results_of(
    answers: Any, requests: Sequence[Request], response: Response
) -> list[Reply | Failure]:
    if type(answers) is not list or len(answers) != len(requests):
        return [failure_of_response(response)] * len(requests)
    pairs = zip(answers, requests)
    return [decode_answer(answer, it) or failure_of_response(response) for answer, it in pairs]
