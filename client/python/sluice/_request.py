"""Turns the arguments of a call into a request of the HTTP port."""

import json
import re
from collections.abc import Iterable, Mapping
from json.encoder import encode_basestring_ascii as string
from typing import Any, Literal
from urllib.parse import quote

from ._record import Record

Items = Mapping[str, int] | Mapping[int, int] | Iterable[tuple[str | int, int]]
"""Products with their quantities."""

Fields = dict[str, Any]
# The first two send frames.
LaneName = Literal["hold", "pay", "take", "settle", "ask", "alone", "wait", "probe"]
# What a call in a batch has besides its fields, at most.
CALL_BYTES = 80
PLAIN = re.compile("[a-zA-Z0-9._-]*")
# Many proxies decode and normalise a path. That changes none of these texts, and any other goes
# into the query.
SAFE_SEGMENT = re.compile(r"(?!\.\.?\Z)[a-zA-Z0-9._:@-]+")


class Route:
    def __init__(
        self,
        operation: str,
        method: str,
        path: str,
        lane: LaneName,
        takes_id: bool = False,
        query: tuple[str, ...] = (),
        wait_ms: int = 0,
        is_view: bool = False,
    ) -> None:
        self.operation, self.method, self.path, self.lane = operation, method, path, lane
        # Whether the request introduces an id, as its `Idempotency-Key`.
        self.takes_id = takes_id
        self.query = query
        # How long the server waits for events, unless the call has `wait_ms`.
        self.wait_ms = wait_ms
        # Whether a success has other fields than an answer.
        self.is_view = is_view
        self.is_read = method == "GET"
        self.in_path = frozenset(re.findall(r"\{(\w+)\}", path))
        self.outside_body = self.in_path | {"id", *query}


class Request:
    """What each attempt of a call sends. A value that cannot be sent raises an error here."""

    __slots__ = ("body", "id", "in_path", "path", "route", "size", "trace", "wait", "was_sent")

    def __init__(self, route: Route, fields: Fields, trace: str = "") -> None:
        self.route = route
        self.trace = trace
        self.path = route.path
        self.id = ""
        # For how many seconds the server may wait on purpose.
        self.wait = route.wait_ms / 1000
        self.was_sent = False
        # These two are members of a JSON object, each with a comma before it.
        self.in_path = body = ""
        for name, value in fields.items():
            if value is None:
                if name in route.in_path:
                    raise TypeError(f"{name} is None")
            elif name in route.outside_body:
                self._locate(name, value)
            elif type(value) is str:
                body += f',"{name}":{string(value)}'
            else:
                body += f',"{name}":{json_of(name, value)}'
        self.body = body
        # About its bytes in a batch, without the trace.
        self.size = len(body) + len(self.in_path) + len(self.id) + CALL_BYTES

    def as_call(self) -> str:
        """The form in a batch."""
        id = f',"id":{string(self.id)}' if self.route.takes_id else ""
        trace = f',"traceparent":"{self.trace}"' if self.trace else ""
        return f'{{"call":"{self.route.operation}"{id}{self.in_path}{self.body}{trace}}}'

    def _locate(self, name: str, value: Any) -> None:
        text = value if type(value) is str else text_of(name, value)
        if name == "id":
            if not text:
                raise ValueError("id is empty")
            # Half of a surrogate pair must fail now, and not when it is sent.
            text.encode()
            self.id = text
        if name in self.route.in_path:
            if not text:
                raise ValueError(f"{name} is empty")
            if SAFE_SEGMENT.fullmatch(text):
                self.path = self.path.replace(f"{{{name}}}", text)
            else:
                path = self.path.replace(f"{{{name}}}", ",query")
                self.path = _with_query(path, f"path_{name}", escape(text))
            self.in_path += f',"{name}":{string(text)}'
        elif name != "id":
            self.path = _with_query(self.path, name, escape(text))
            if name == "wait_ms":
                self.wait = max(value / 1000, 0)


def escape(text: str) -> str:
    return text if PLAIN.fullmatch(text) else quote(text, safe="")


def text_of(name: str, value: object) -> str:
    """An id can be an object such as a UUID. The text of these types would be a mistake."""
    if isinstance(value, (Record, Mapping, list, tuple, set, float, bytes)):
        raise TypeError(f"{name} must be a str or an int, but is a {type(value).__name__}")
    return str(value)


def _with_query(target: str, name: str, escaped: str) -> str:
    return f"{target}{'&' if '?' in target else '?'}{name}={escaped}"


def json_of(name: str, value: Any) -> str:
    if type(value) is int:
        return str(value) if value < 2**53 else f'"{value}"'
    if type(value) is bool:
        return "true" if value else "false"
    if isinstance(value, str):
        return string(value)
    if name in ("items", "new_items", "draws"):
        pairs = value.items() if isinstance(value, Mapping) else list(value)
        if isinstance(pairs, list) and any(isinstance(pair, Mapping) for pair in pairs):
            raise TypeError(f"{name} must be pairs or a mapping, such as {{'SNK-AIR-42': 1}}")
        items = [
            f'{{"product":{json_of("product", product)},'
            f'"quantity":{json_of("quantity", quantity)}}}'
            for product, quantity in pairs
        ]
        return f"[{','.join(items)}]"
    if name in ("kinds", "sequences", "keys"):
        return f"[{','.join(json_of('', element) for element in value)}]"
    try:
        # NaN is no JSON, and would spoil all calls of its batch.
        return json.dumps(value, allow_nan=False)
    except ValueError:
        return string(str(value))
    except TypeError:
        raise TypeError(
            f"{name} cannot be a {type(value).__name__}: pass a str or an int"
        ) from None
