"""Enough of HTTP and of the native protocol to tell requests apart, and to pass them on."""

import asyncio
import json
import re
import struct
import zlib
from collections.abc import Callable
from contextlib import closing

import shop_frame

KINDS = {0x01: "hello", 0x08: "hold", 0x09: "hold", 0x0B: "settle", 0x12: "cancel", 0x39: "ack"}
KINDS |= {0x0D: "return", 0x13: "give_up", 0x2A: "return"}
# A batch has the kind of its first call. A release is a `hold` too.
KINDS_OF_CALLS = {"returnUnits": "return", "returnPurchase": "return"}


class Port:
    def __init__(self, address: str) -> None:
        self.address = address.removeprefix("http://").split(":")

    async def send(self, *messages: bytes) -> bytes:
        """Uses a new connection, so that a message can outlive that of its client."""
        reader, writer = await asyncio.open_connection(*self.address)
        with closing(writer):
            for message in messages:
                writer.write(message)
                reply = await self.read(reader)
            return reply


class Http(Port):
    exchange = Port.send

    async def read(self, reader: asyncio.StreamReader) -> bytes:
        head = await reader.readuntil(b"\r\n\r\n")
        length = re.search(rb"(?i)\ncontent-length: *(\d+)", head)
        return head + await reader.readexactly(int(length[1]) if length else 0)

    def kind(self, message: bytes) -> str:
        if batch := calls(message):
            name = batch[0][0] if isinstance(batch[0], list) else batch[0]["call"]
            return KINDS_OF_CALLS.get(name, name)
        if message.startswith(b"GET"):
            return "read"
        if message.startswith(b"PUT /v1/carts/"):
            return "hold"
        word = message.split()[1].decode().split("?")[0].split("/")[-1]
        return "return" if word == "returns" else word


class Native(Port):
    async def read(self, reader: asyncio.StreamReader) -> bytes:
        header = await reader.readexactly(32)
        return header + await reader.readexactly(int.from_bytes(header[4:8], "little"))

    def kind(self, message: bytes) -> str:
        return KINDS.get(message[8], "other")

    async def exchange(self, message: bytes) -> bytes:
        if self.kind(message) != "hello":
            return await self.send(self.hello, message)
        self.hello = message
        welcome = (await self.send(message))[32:88]
        # With the address of the leader, the client would go around the proxies.
        return frame(0x81, welcome[:1] + b"\0" + welcome[2:])

    async def is_leader(self) -> bool:
        welcome = (await self.send(frame(0x01, bytes([7, 7]) + bytes(6))))[32:]
        return welcome[32:40] == welcome[40:48]


def frame(kind: int, body: bytes) -> bytes:
    header = struct.pack("<4sIB19x", b"SLC1", len(body), kind)
    return header + struct.pack("<I", zlib.crc32(header + body)) + body


def message(start: str, body: str | bytes) -> bytes:
    """Bytes are a frame."""
    media_type = "application/json" if isinstance(body, str) else shop_frame.MEDIA_TYPE
    body = body.encode() if isinstance(body, str) else body
    return f"{start}\r\nContent-Type: {media_type}\r\nContent-Length: {len(body)}\r\n\r\n".encode() + body


def request(method: str, path: str, body: dict) -> bytes:
    start = f"{method} /v1/{path} HTTP/1.1\r\nHost: localhost"
    return message(start, "" if method == "GET" else json.dumps(body))


def response(status: int, body: dict | str | bytes) -> bytes:
    return message(f"HTTP/1.1 {status} Proxy", json.dumps(body) if isinstance(body, dict) else body)


def reply(request: bytes, status: int, body: dict) -> bytes:
    """The response with which a node gives each call of this request this answer."""
    answers = [body] * len(calls(request))
    if is_frame(request):
        return response(200, shop_frame.write_answers(answers))
    return response(200, {"status": "done", "answers": answers}) if answers else response(status, body)


def changed(request: bytes, reply: bytes, change: Callable[[dict], dict]) -> bytes:
    """Changes the document of a response. That of a frame has only its `answers`."""
    if not is_frame(reply):
        return response(int(reply.split()[1]), change(document(reply)))
    answers = shop_frame.read_answers(body_of(reply), calls(request))
    return response(200, shop_frame.write_answers(change({"answers": answers})["answers"]))


def is_frame(message: bytes) -> bool:
    return shop_frame.MEDIA_TYPE.encode() in message.split(b"\r\n\r\n", 1)[0]


def body_of(message: bytes) -> bytes:
    return message.split(b"\r\n\r\n", 1)[1]


def document(response: bytes) -> dict:
    return json.loads(body_of(response))


def calls(message: bytes) -> list[dict | list]:
    """Those of a batch or a frame. Any other request has none."""
    if is_frame(message):
        return shop_frame.read_calls(body_of(message))
    return document(message)["calls"] if message.startswith(b"POST /v1/batch ") else []
