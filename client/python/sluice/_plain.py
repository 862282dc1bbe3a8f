"""The client that blocks."""

import inspect
import os
import socket
import threading
import time
from collections.abc import Callable
from typing import Any, Self, cast

from ._calls import Calls
from ._cluster import LANE_NAMES, Cluster
from ._consumer import Consumer, Stop
from ._errors import SluiceError
from ._goals import reach, return_once, set_stock
from ._outcome import Call, is_outcome, keys_of
from ._reads import Reads
from ._reply import Reply
from ._request import Fields, Items, LaneName, Request, Route
from ._settings import Settings
from ._shop_call import ShopCall
from ._sockets import SocketPool
from ._steps import Attempt, Invoke, Sleep, Step, Steps, Turn
from ._thread_lane import ThreadLane, ThreadWaiter
from ._types import Answer, Event


class Sockets(Cluster):
    lanes: dict[LaneName, ThreadLane]

    def __init__(self, settings: Settings[Any]) -> None:
        super().__init__(settings)
        self._pool = SocketPool(self.nodes.all, self.tls)
        self.lanes = {name: ThreadLane(self.nodes, name, self._pool) for name in LANE_NAMES}

    def make(self, call: Call) -> Reply:
        try:
            if call.must_wait:
                self.run(call.wait_for_turn())
            result = self.lanes[call.request.route.lane].send(call)
            return result if is_outcome(result) else self.run(call.finish(result))
        except SluiceError:
            raise
        except BaseException:
            call.abandon()
            raise
        finally:
            call.end()

    def new_waiter(self) -> ThreadWaiter:
        return ThreadWaiter()

    def spawn(self, steps: Steps[object], is_optional: bool = False) -> bool:
        try:
            threading.Thread(target=self.run, args=[steps], name="sluice", daemon=True).start()
        except RuntimeError:
            # A process that cannot start a thread must still learn the outcome of its call.
            return False
        return True

    def run[T](self, steps: Steps[T]) -> T:
        try:
            step = next(steps)
            while True:
                try:
                    result = self._execute(step)
                # The steps clean up on this thread, before the caller gets the error.
                except Exception as error:  # noqa: BLE001
                    step = steps.throw(error)
                else:
                    step = steps.send(result)
        except StopIteration as end:
            return cast(T, end.value)
        finally:
            steps.close()

    def close(self) -> None:
        self.is_closed = True
        self._pool.close()

    def _execute(self, step: Step) -> object:
        match step:
            case Attempt():
                return self.lanes[step.request.route.lane].send(step)
            case Turn():
                return cast(ThreadWaiter, step.waiter).wait(step.deadline)
            case Sleep():
                time.sleep(step.seconds)
                return None
            case Invoke():
                return _invoke(step)


def _invoke(step: Invoke) -> Exception | None:
    try:
        result = step.function(*step.arguments)
    except Exception as error:  # noqa: BLE001
        return error
    if inspect.isawaitable(result):
        raise TypeError("an async handler needs AsyncClient; its event was not acknowledged")
    return None


def _owner() -> object:
    """Earlier sockets and locks are unusable after a fork, and after gevent has patched them."""
    return os.getpid(), socket.socket


class Client(Settings[Sockets], Calls[Answer], Reads):
    """A client that threads can share. After a fork, the child opens its own connections."""

    def consume(
        self,
        group: str,
        handler: Callable[[Event], object],
        *,
        member: int | None = None,
        stop: Stop | None = None,
        on_gap: Callable[[int, int], object] | None = None,
        pass_restores: bool = False,
    ) -> None:
        """Passes each event of a group to the handler at least once, and outlasts outages.

        :param handler: If it raises, the event comes again after a growing delay. It becomes a dead
            letter only in a group with a limit of attempts.
        :param member: A number that only this loop has. Default: a random one.
        :param stop: Set it to end the loop after the current event.
        :param on_gap: Gets the first and the last of deleted events. Default: raise `Gap`.
        :param pass_restores: Raise no `Gap` where only a restore has left one.
        """
        sockets = self._sockets()
        sockets.run(Consumer(sockets, group, handler, stop, on_gap, pass_restores).run(member))

    def return_once(
        self, order: str, key: str, *, items: Items | None = None, write_off: bool = False
    ) -> Answer:
        """Like `return_units`, but once for each `key` of an order. Repeat it after any error."""
        return reach(return_once(self, order, key, items, write_off))

    def set_stock(self, product: str | int, stock: int) -> Answer:
        """Makes the free, held and sold units of a product add up to `stock`, or creates it.

        It never touches a hold or a sale. If these need more, the answer is `insufficient`.
        """
        return reach(set_stock(self, product, stock))

    def close(self) -> None:
        """Closes the connections, and ends the consumer loops. A later call connects again."""
        if sockets := self._states.pop(_owner(), None):
            sockets.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def _call(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Answer:
        return self._read(route, fields, timeout, traceparent).answer

    def _read(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Reply:
        sockets = self._sockets()
        request = Request(route, fields)
        trace = traceparent or self._trace()
        return sockets.make(Call(sockets, request, keys_of(request, fields), timeout, trace))

    def _send(self, call: ShopCall, timeout: float | None) -> Reply:
        sockets = self._sockets()
        return sockets.make(Call(sockets, call, call.keys, timeout, self._trace()))

    def _sockets(self) -> Sockets:
        owner = _owner()
        return self._states.get(owner) or self._states.setdefault(owner, Sockets(self))
