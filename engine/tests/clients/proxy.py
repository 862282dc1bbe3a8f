"""A proxy in front of three ports, which loses, repeats and delays whole messages.

A fault is a function that gets a `Passage`. It returns the reply for the client, or `None` to cut
the connection.

The tests in Rust share the proxy of `sluice-testkit`. This one is separate because the scenarios
are Python functions that run without a build, and because it also understands HTTP.
"""

import asyncio
import itertools
import re
import socket
from collections import Counter
from collections.abc import Callable, Iterable
from contextlib import closing, suppress
from dataclasses import dataclass
from functools import partial

import wire

CLOSED = (OSError, asyncio.IncompleteReadError)
ATTEMPT = re.compile(rb"(?i)\nsluice-attempt: (\w+)")


@dataclass
class Passage:
    proxy: Proxy
    port: wire.Port
    message: bytes
    client: asyncio.StreamWriter


async def deliver(passage: Passage) -> bytes:
    return await passage.port.exchange(passage.message)


async def lose_request(_: Passage) -> None:
    return None


async def lose_reply(passage: Passage) -> None:
    async with passage.proxy.losing:
        await deliver(passage)


async def cut_reply(passage: Passage) -> None:
    passage.client.write((await deliver(passage))[:-5])


async def repeat(passage: Passage) -> bytes:
    return (await asyncio.gather(deliver(passage), deliver(passage)))[1]


async def delay(passage: Passage) -> None:
    """The request arrives with `Proxy.release`, long after its connection has ended."""
    passage.proxy.delayed.append(passage)


async def repeat_later(passage: Passage) -> bytes:
    """The request arrives at once, and again with `Proxy.release`."""
    await delay(passage)
    return await deliver(passage)


async def stall(passage: Passage) -> bytes:
    """Like `delay`, but the connection stays open and silent."""
    await delay(passage)
    return b""


def answer(status: int, body: dict | str) -> Callable:
    """The request is executed, but the client gets this HTTP response."""

    async def fault(passage: Passage) -> bytes:
        await deliver(passage)
        return wire.response(status, body)

    return fault


def outcome_of_node(status: int, body: dict) -> Callable:
    """Like `answer`, but in a batch this is the answer to each call."""

    async def fault(passage: Passage) -> bytes:
        await deliver(passage)
        return wire.reply(passage.message, status, body)

    return fault


class Proxy:
    async def start(self, ports: list[wire.Port]) -> Proxy:
        self.ports, self.seen, self.delayed, self.losing = ports, Counter(), [], asyncio.Lock()
        self.messages = []
        # The indexes of the ports that read everything and never answer.
        self.silent = set()
        self._faults, self._tasks, self._writers = {}, set(), set()
        self._servers = [
            await asyncio.start_server(partial(self._accept, index), "127.0.0.1", 0)
            for index in range(len(ports))
        ]
        self._refusing = socket.socket()
        self._refusing.bind(("127.0.0.1", 0))
        scheme = "http://" if isinstance(ports[0], wire.Http) else ""
        sockets = [self._refusing, *(server.sockets[0] for server in self._servers)]
        self.dead_url, *self.urls = [f"{scheme}127.0.0.1:{it.getsockname()[1]}" for it in sockets]
        return self

    async def alias(self, url: str) -> str:
        """Passes bytes to a port from an address that its certificate does not name."""

        async def copy(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            with closing(writer), suppress(*CLOSED):
                while received := await reader.read(1 << 16):
                    writer.write(received)

        async def tunnel(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
            replies, node = await asyncio.open_connection(*address.split(":"))
            self._tasks.add(asyncio.create_task(copy(reader, node)))
            self._tasks.add(asyncio.create_task(copy(replies, writer)))

        address = url.removeprefix("https://")
        self._servers.append(await asyncio.start_server(tunnel, "127.0.0.2", 0))
        return url.replace(address, "{}:{}".format(*self._servers[-1].sockets[0].getsockname()))

    def plan(self, kind: str, faults: Iterable[Callable]) -> None:
        """The next requests of this kind meet these faults, and later ones none."""
        self._faults[kind], self.seen[kind] = iter(faults), 0

    def always(self, kind: str, fault: Callable) -> None:
        self.plan(kind, itertools.repeat(fault))

    def heal(self) -> None:
        self._faults.clear()
        if self.silent:
            self.silent.clear()
            self.cut()

    def cut(self) -> None:
        for writer in self._writers:
            writer.close()

    async def release(self) -> None:
        while self.delayed:
            late = self.delayed.pop()
            await self.send_late(late.port, late.message)

    async def send_late(self, port: wire.Port, message: bytes) -> None:
        """A node answers an attempt that was given up only at its deadline."""
        attempt = ATTEMPT.search(message)
        is_given_up = attempt and any(attempt[1] in it for it in self.messages if it != message)
        with suppress(TimeoutError):
            async with asyncio.timeout(1 if is_given_up else None):
                await port.exchange(message)

    def close(self) -> None:
        for it in [self._refusing, *self._servers, *self._writers]:
            it.close()
        for task in self._tasks:
            task.cancel()

    def _accept(self, index: int, *streams: object) -> None:
        self._tasks.add(asyncio.create_task(self._serve(index, *streams)))

    async def _serve(
        self, index: int, reader: asyncio.StreamReader, writer: asyncio.StreamWriter
    ) -> None:
        self._writers.add(writer)
        port = self.ports[index]
        with closing(writer), suppress(*CLOSED):
            while message := await port.read(reader):
                kind = port.kind(message)
                self.seen[kind] += 1
                self.messages.append(message)
                if index not in self.silent:
                    passage = Passage(self, port, message, writer)
                    self._tasks.add(asyncio.create_task(self._pass(kind, passage)))

    async def _pass(self, kind: str, passage: Passage) -> None:
        fault, reply = next(self._faults.get(kind, iter(())), deliver), None
        with suppress(*CLOSED):
            reply = await fault(passage)
        if reply is None or passage.client.is_closing():
            passage.client.close()
        else:
            passage.client.write(reply)
