"""Lets the calls for one id run one after the other."""

import threading
from collections.abc import Callable

from ._steps import Waiter


class IdOrder:
    def __init__(self, new_waiter: Callable[[], Waiter]) -> None:
        self._new_waiter = new_waiter
        # The garbage collector can end an abandoned call while this thread has the lock.
        self._lock = threading.RLock()
        # For each id with a running call, the later calls.
        self._later: dict[str, list[Waiter]] = {}

    def enter(self, key: str) -> Waiter | None:
        """Returns what to wait for, if the id has an earlier call. Pass the result to `leave`."""
        # This is atomic without the lock.
        later: list[Waiter] = []
        if self._later.setdefault(key, later) is later:
            return None
        with self._lock:
            if self._later.setdefault(key, later) is later:
                return None
            self._later[key].append(waiter := self._new_waiter())
            return waiter

    def leave(self, key: str, waiter: Waiter | None) -> None:
        with self._lock:
            later = self._later[key]
            if waiter is not None and waiter in later:
                later.remove(waiter)
            elif later:
                later.pop(0).set_result(None)
            else:
                del self._later[key]


def key_of(id: str) -> str:
    """A UUID is the same id with and without its hyphens."""
    return id.replace("-", "").lower() if len(id) in (32, 36) else id
