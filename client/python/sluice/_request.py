"""Turns the arguments of a call into a request of the HTTP port."""

import json
from collections.abc import Iterable, Mapping
from dataclasses import dataclass
from typing import Any
from urllib.parse import quote

Items = Mapping[str, int] | Mapping[int, int] | Iterable[tuple[str | int, int]]
"""Products with their quantities."""


@dataclass(frozen=True)
class Request:
    route: "Route"
    path: str
    body: bytes
    id: str


@dataclass(frozen=True)
class Route:
    method: str
    path: str
    # Whether the request introduces an id, as its `Idempotency-Key`.
    takes_id: bool = False
    # For how many seconds the server may wait on purpose.
    wait: float = 0

    def request(self, **fields: Any) -> Request:
        segments, body = {}, {}
        for name, value in fields.items():
            if f"{{{name}}}" in self.path:
                segments[name] = _segment(name, value)
            elif value is not None and name != "id":
                body[name] = _json(name, value)
        encoded = json.dumps(body).encode() if self.method in ("POST", "PUT") else b""
        return Request(self, self.path.format(**segments), encoded, str(fields.get("id", "")))


def _segment(name: str, value: object) -> str:
    if value is None:
        raise TypeError(f"{name} is None")
    if value == "":
        raise ValueError(f"{name} is empty")
    # Proxies remove these two segments.
    return f",{value}" if value in (".", "..") else quote(str(value), safe="")


def _json(name: str, value: Any) -> object:
    if name == "items":
        pairs = value.items() if isinstance(value, Mapping) else value
        return [{"product": _json("product", key), "quantity": units} for key, units in pairs]
    return str(value) if isinstance(value, int) and value >= 2**53 else value
