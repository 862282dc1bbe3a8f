"""The client for asyncio."""

import asyncio
import inspect
import time
from collections.abc import Callable, Coroutine
from contextlib import closing
from typing import Any, Self, cast

from ._calls import Calls
from ._cluster import Cluster, Failure, Invoke, Send, Sleep, Steps, T
from ._consumer import Consumer, Stop
from ._http import IDLE_SECONDS_MAX, Node, Parser, Response
from ._outcome import call
from ._request import Route
from ._settings import Settings
from ._types import Answer, Event

# For each node. Thousands of tasks would otherwise use up the descriptors of the process.
CONNECTIONS_MAX = 100


class Connection(asyncio.Protocol):
    transport: asyncio.Transport
    usable_until = 0.0
    _response: asyncio.Future[Response] | None = None

    def ask(self, data: bytes) -> asyncio.Future[Response]:
        self._parser, self._response = Parser(), asyncio.Future()
        self.transport.write(data)
        return self._response

    def connection_made(self, transport: asyncio.BaseTransport) -> None:
        self.transport = cast(asyncio.Transport, transport)

    def data_received(self, data: bytes) -> None:
        if self._response is None or self._response.done():
            # Nothing was asked, so the next request would get a wrong response or none.
            self.usable_until = 0
            return
        try:
            if response := self._parser.feed(data):
                if response.keeps_alive:
                    self.usable_until = time.monotonic() + IDLE_SECONDS_MAX
                self._response.set_result(response)
        except OSError as error:
            self._response.set_exception(error)

    def connection_lost(self, _: Exception | None) -> None:
        self.data_received(b"")


class Connections(Cluster):
    def __init__(self, settings: Settings[Any]) -> None:
        super().__init__(settings)
        self._loop = asyncio.get_running_loop()
        self._idle: dict[Node, list[Connection]] = {node: [] for node in self.nodes}
        self._slots = {node: asyncio.Semaphore(CONNECTIONS_MAX) for node in self.nodes}
        self._tasks: set[asyncio.Task[object]] = set()

    def spawn(self, steps: Steps[object]) -> None:
        task = self._loop.create_task(self.run(steps))
        self._tasks.add(task)
        task.add_done_callback(self._tasks.discard)

    async def run(self, steps: Steps[T]) -> T:
        result: object = None
        with closing(steps):
            while True:
                try:
                    step = steps.send(result)
                except StopIteration as end:
                    return cast(T, end.value)
                if isinstance(step, Sleep):
                    await asyncio.sleep(step.seconds)
                else:
                    result = await (self._send(step) if isinstance(step, Send) else _invoke(step))

    async def close(self) -> None:
        self.is_closed = True
        for idle in self._idle.values():
            while idle:
                idle.pop().transport.abort()
        if self._tasks:
            # One may be cancelling the hold of an interrupted call.
            _, late = await asyncio.wait(self._tasks, timeout=1)
            for task in late:
                task.cancel()

    async def _send(self, step: Send) -> Response | Failure:
        connection = None
        try:
            async with asyncio.timeout(step.seconds), self._slots[step.node]:
                connection = await self._connect(step.node)
                connection.usable_until = 0
                return await connection.ask(step.data)
        except OSError as error:
            return Failure(str(error) or "timed out", was_sent=connection is not None)
        finally:
            if connection and connection.usable_until and not self.is_closed:
                self._idle[step.node].append(connection)
            elif connection:
                connection.transport.abort()

    async def _connect(self, node: Node) -> Connection:
        while self._idle[node]:
            connection = self._idle[node].pop()
            if time.monotonic() < connection.usable_until:
                return connection
            connection.transport.abort()
        opened = await self._loop.create_connection(Connection, node.host, node.port, ssl=self.tls)
        if opened[0].is_closing():
            raise ConnectionError("the connection was closed at once")
        return opened[1]


async def _invoke(step: Invoke) -> Exception | None:
    try:
        if inspect.isawaitable(result := step.function(*step.arguments)):
            await result
    except Exception as error:  # noqa: BLE001
        return error
    # A handler that never waits would keep the other tasks from running.
    await asyncio.sleep(0)
    return None


class AsyncClient(Settings[Connections], Calls[Coroutine[Any, Any, Answer]]):
    """Like `Client`, with calls that you await. Each event loop gets its own connections."""

    async def consume(
        self,
        group: str,
        handler: Callable[[Event], object],
        *,
        member: int | None = None,
        stop: Stop | None = None,
        on_gap: Callable[[int, int], object] | None = None,
    ) -> None:
        """Like `Client.consume`. Both functions may be async."""
        connections = self._connections()
        await connections.run(Consumer(connections, group, handler, stop, on_gap).run(member))

    async def close(self) -> None:
        """Like `Client.close`, for the running event loop."""
        if connections := self._states.pop(asyncio.get_running_loop(), None):
            await connections.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _call(self, route: Route, **fields: object) -> Answer:
        connections = self._connections()
        return await connections.run(call(connections, route, fields))

    def _connections(self) -> Connections:
        loop = asyncio.get_running_loop()
        if loop not in self._states:
            for other in list(self._states):
                if other.is_closed():
                    self._states.pop(other, None)
            self._states[loop] = Connections(self)
        return self._states[loop]
