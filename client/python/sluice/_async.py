"""The client for asyncio."""

import asyncio
import inspect
import os
import time
from collections.abc import Callable, Coroutine, Iterable
from typing import Any, Self, cast

from ._async_reads import AsyncReads
from ._calls import Calls
from ._cluster import LANE_NAMES, Cluster
from ._consumer import Consumer, Stop
from ._errors import SluiceError
from ._goals import reach_async, return_once, set_stock
from ._loop_lane import ConnectionPool, LoopLane
from ._outcome import Call, is_outcome, keys_of
from ._reply import Reply
from ._request import Fields, Items, LaneName, Request, Route
from ._settings import Settings
from ._steps import Attempt, Invoke, Sleep, Step, Steps, Turn
from ._types import Answer, Event

# A child must not use the connections of its parent. `os.getpid` would slow each call down.
FORKS: list[None] = []
if hasattr(os, "register_at_fork"):
    os.register_at_fork(after_in_child=lambda: FORKS.append(None))


class Connections(Cluster):
    lanes: dict[LaneName, LoopLane]

    def __init__(self, settings: Settings[Any]) -> None:
        super().__init__(settings)
        self._pool = ConnectionPool(self.nodes.all, self.tls)
        self._loop = self._pool.loop
        self.lanes = {name: LoopLane(self.nodes, name, self._pool) for name in LANE_NAMES}
        # For each task, whether it is optional.
        self._tasks: dict[asyncio.Task[object], bool] = {}

    def new_waiter(self) -> asyncio.Future[Any]:
        return self._loop.create_future()

    def spawn(self, steps: Steps[object], is_optional: bool = False) -> bool:
        if self._loop.is_closed():
            return False
        task = self._loop.create_task(self.run(steps))
        self._tasks[task] = is_optional
        task.add_done_callback(self._tasks.pop)
        return True

    async def run[T](self, steps: Steps[T]) -> T:
        try:
            step = next(steps)
            while True:
                step = steps.send(await self._execute(step))
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    async def close(self) -> None:
        self.is_closed = True
        self._pool.close()
        for task, is_optional in self._tasks.items():
            if is_optional:
                task.cancel()
        if self._tasks:
            # One may be leaving the group of a cancelled consumer.
            _, late = await asyncio.wait(self._tasks, timeout=1)
            for task in late:
                task.cancel()

    async def _execute(self, step: Step) -> object:
        match step:
            case Attempt():
                return await self.lanes[step.request.route.lane].send(step)
            case Turn():
                turn = cast(asyncio.Future[None], step.waiter)
                await asyncio.wait([turn], timeout=step.deadline - time.monotonic())
                return turn.done()
            case Sleep():
                await asyncio.sleep(step.seconds)
                return None
            case Invoke():
                return await _invoke(step)


async def _invoke(step: Invoke) -> Exception | None:
    try:
        if inspect.isawaitable(result := step.function(*step.arguments)):
            await result
    except Exception as error:  # noqa: BLE001
        return error
    # A handler that never waits would keep the other tasks from running.
    await asyncio.sleep(0)
    return None


class AsyncClient(Settings[Connections], Calls[Coroutine[Any, Any, Answer]], AsyncReads):
    """Like `Client`, with calls that you await. Each event loop gets its own connections."""

    async def consume(
        self,
        group: str,
        handler: Callable[[Event], object],
        *,
        member: int | None = None,
        stop: Stop | None = None,
        on_gap: Callable[[int, int], object] | None = None,
        pass_restores: bool = False,
    ) -> None:
        """Like `Client.consume`. Both functions may be async."""
        connections = self._connections()
        consumer = Consumer(connections, group, handler, stop, on_gap, pass_restores)
        await connections.run(consumer.run(member))

    async def return_once(
        self, order: str, key: str, *, items: Items | None = None, write_off: bool = False
    ) -> Answer:
        """Like `Client.return_once`."""
        return await reach_async(return_once(self, order, key, items, write_off))

    async def set_stock(self, product: str | int, stock: int) -> Answer:
        """Like `Client.set_stock`."""
        return await reach_async(set_stock(self, product, stock))

    async def close(self) -> None:
        """Like `Client.close`, for the running event loop."""
        if connections := self._states.pop((len(FORKS), asyncio.get_running_loop()), None):
            await connections.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()

    async def _call(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Answer:
        return (await self._read(route, fields, timeout, traceparent)).answer

    async def _read(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Reply:
        request = Request(route, fields)
        return await self._send(request, keys_of(request, fields), timeout, traceparent)

    async def _send(
        self,
        request: Request,
        keys: Iterable[str],
        timeout: float | None,
        traceparent: str | None = None,
    ) -> Reply:
        connections = self._connections()
        call = Call(connections, request, keys, timeout, traceparent or self._trace())
        try:
            if call.must_wait:
                await connections.run(call.wait_for_turn())
            result = await connections.lanes[request.route.lane].send(call)
            return result if is_outcome(result) else await connections.run(call.finish(result))
        except SluiceError:
            raise
        except BaseException:
            call.abandon()
            raise
        finally:
            call.end()

    def _connections(self) -> Connections:
        owner = len(FORKS), asyncio.get_running_loop()
        if (connections := self._states.get(owner)) is None:
            for forks, loop in list(self._states):
                if loop.is_closed():
                    self._states.pop((forks, loop), None)
            connections = self._states[owner] = Connections(self)
        return connections
