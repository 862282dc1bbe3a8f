"""The HTTP port of one node: the bytes that carry calls to it, and their results."""

import json
import re
import time
from collections.abc import Sequence
from typing import Any
from urllib.parse import quote, urlsplit

from ._addresses import Addresses
from ._given_up import attempt_headers
from ._http import Response
from ._proxy import failure_of_response
from ._reply import Failure, Reply, decode
from ._request import Request, escape
from ._short_calls import ShortCall
from .shop import Held

# After this many seconds, an address that has refused a batch gets one again.
BATCH_PAUSE_SECONDS = 60
# With these codes, a node refuses all calls of a batch, and not the batch.
REFUSALS_OF_CALLS = ("unauthenticated", "forbidden")
DECODER = json.JSONDecoder()
BODY_HEADERS = "Content-Type: application/json\r\nContent-Length: "
# A node writes this before the first answer of a batch.
ANSWERS_START = '{"status":"done","answers":['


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

    def encode_alone(self, request: Request) -> bytes:
        """From now on, the request counts as sent."""
        request.was_sent = True
        headers = attempt_headers((request,))
        request = request.alone()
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

    def encode_batch(self, requests: Sequence[Request], calls: list[str]) -> bytes:
        """With the lane, a load balancer can spare payments from its rate limit."""
        body = f'{{"calls":[{",".join(calls)}]}}'
        headers = f"{requests[0].route.lane}\r\n{attempt_headers(requests)}{BODY_HEADERS}"
        return f"{self._batch_head}{headers}{len(body)}\r\n\r\n{body}".encode()

    def decode(
        self, response: Response, requests: list[Request], is_batch: bool
    ) -> list[Reply | Failure]:
        document = _parse(response.body)
        code = response.code
        fields = document if isinstance(document, dict) else {}
        if not is_batch:
            [request] = requests
            return [decode(code, document, request) or failure_of_response(response)]
        if code == 200:
            return _results_of(fields.get("answers"), requests, response)
        problem = fields.get("code") if type(fields.get("status")) is int else None
        if 400 <= code < 500 and code != 429 and problem not in REFUSALS_OF_CALLS:
            self._batches_from = time.monotonic() + BATCH_PAUSE_SECONDS
            return [Failure(f"a proxy has answered a batch with HTTP {code}")] * len(requests)
        return [decode(code, document, it) or failure_of_response(response) for it in requests]


def read_only_answer(body: bytes | bytearray, request: Request) -> Reply | Failure | None:
    """Reads the usual response to a batch of one. Any other needs `Node.decode`."""
    try:
        text = body.decode()
        answer, end = DECODER.raw_decode(text, len(ANSWERS_START))
    except (ValueError, RecursionError):
        return None
    is_usual = text.startswith(ANSWERS_START) and text[end:] == "]}"
    return _result_of(answer, request, []) if is_usual else None


def _parse(body: bytes | bytearray) -> Any:
    """For one answer, `json.loads` would take twice as long."""
    try:
        text = body.strip().decode()
        document, end = DECODER.raw_decode(text)
    except (ValueError, RecursionError):
        return None
    return document if end == len(text) else None


def _results_of(answers: Any, requests: list[Request], response: Response) -> list[Reply | Failure]:
    if type(answers) is not list or len(answers) != len(requests):
        return [failure_of_response(response)] * len(requests)
    results: list[Reply | Failure] = []
    for answer, request in zip(answers, requests):
        results.append(_result_of(answer, request, results) or failure_of_response(response))
    return results


def _result_of(
    answer: Any, request: Request, earlier: list[Reply | Failure]
) -> Reply | Failure | None:
    """The answer to a short call can also be an array, or the index of an equal refusal."""
    if type(answer) is dict:
        # The `status` of a problem is its HTTP status.
        status = answer.get("status")
        return decode(status if type(status) is int else 200, answer, request)
    if type(request) is not ShortCall:
        return None
    if type(answer) is list and (success := request.success_of(answer)) is not None:
        return Reply(200, "reserved" if type(success) is Held else "sold", {}, request, success)
    if type(answer) is int and 0 <= answer < len(earlier):
        first = earlier[answer]
        if isinstance(first, Failure):
            return first
        if first.code != 200:
            return Reply(first.code, first.status, first.document, request)
    return None
