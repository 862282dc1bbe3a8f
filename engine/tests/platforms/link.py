"""The network between a shop and Sluice, which a test can cut."""

import asyncio
from collections.abc import AsyncIterator
from contextlib import asynccontextmanager, suppress
from typing import Self
from urllib.parse import urlsplit


class Link:
    """A shop takes it for a node."""

    def __init__(self, node_url: str) -> None:
        self.lead_to(node_url)
        self._writers: set[asyncio.StreamWriter] = set()
        self._stall: tuple[bytes, asyncio.Event, asyncio.Event] | None = None
        self.mend()

    async def __aenter__(self) -> Self:
        self._server = await asyncio.start_server(self._connect, "127.0.0.1", 0)
        self.http = f"http://127.0.0.1:{self._server.sockets[0].getsockname()[1]}"
        return self

    async def __aexit__(self, *_: object) -> None:
        self._server.close()
        for writer in self._writers:
            writer.close()

    def lead_to(self, node_url: str) -> None:
        self._node = urlsplit(node_url)

    def cut(self) -> None:
        self.is_cut = True

    def cut_after(self, word: bytes) -> None:
        """The next request with this word still arrives, but its answer is lost."""
        self._last_word = word

    @asynccontextmanager
    async def stalled_at(self, word: bytes) -> AsyncIterator[asyncio.Event]:
        """Requests with this word wait until the block ends. The event is set when one does."""
        has_arrived, may_pass = asyncio.Event(), asyncio.Event()
        self._stall = word, has_arrived, may_pass
        try:
            yield has_arrived
        finally:
            self._stall = None
            may_pass.set()

    def mend(self) -> None:
        self.is_cut = False
        self._last_word = b""

    async def _connect(self, from_shop: asyncio.StreamReader, shop: asyncio.StreamWriter) -> None:
        from_node, node = await asyncio.open_connection(self._node.hostname, self._node.port)
        self._writers |= {shop, node}
        await asyncio.gather(self._copy(from_shop, node, True), self._copy(from_node, shop, False))
        self._writers -= {shop, node}

    async def _copy(
        self, source: asyncio.StreamReader, target: asyncio.StreamWriter, is_request: bool
    ) -> None:
        with suppress(OSError):
            while (data := await source.read(1 << 16)) and not self.is_cut:
                if is_request and self._stall and self._stall[0] in data:
                    _, has_arrived, may_pass = self._stall
                    has_arrived.set()
                    await may_pass.wait()
                target.write(data)
                if is_request and self._last_word and self._last_word in data:
                    self.cut()
        target.close()
