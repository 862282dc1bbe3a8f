"""A relay just in front of the shop, which fails when a request asks for it.

With `before`, the shop never gets the request. With `after`, it does its work, and its answer is
lost. The relay also notes what the door calls each visitor.
"""

import asyncio
from contextlib import closing, suppress
from email import message_from_bytes
from urllib.parse import unquote, urlsplit

from .browser import FAULT_HEADER

ERROR = f"HTTP/1.1 500 Error\r\n{FAULT_HEADER}: yes\r\nConnection: close\r\n\r\n".encode()


class Relay:
    def __init__(self, shop: str) -> None:
        self.shop = urlsplit(shop)
        # By the address of the browser, and the room.
        self.visitors: dict[tuple[str, str], str] = {}

    async def serve(self, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(asyncio.IncompleteReadError, ConnectionError):
            line = await reader.readline()
            head = await reader.readuntil(b"\r\n\r\n")
            headers = message_from_bytes(head)
            body = await reader.readexactly(int(headers.get("Content-Length", 0)))
            if visitor := headers["Sluice-Visitor"]:
                self.visitors[headers["X-Forwarded-For"], headers["Sluice-Room"]] = unquote(visitor)
            response = ERROR
            if headers[FAULT_HEADER] != "before":
                response = await self.ask_shop(line + b"Connection: close\r\n" + head + body)
            writer.write(ERROR if headers[FAULT_HEADER] == "after" else response)
            await writer.drain()

    async def ask_shop(self, request: bytes) -> bytes:
        reader, writer = await asyncio.open_connection(self.shop.hostname, self.shop.port)
        with closing(writer):
            writer.write(request)
            return await reader.read()
