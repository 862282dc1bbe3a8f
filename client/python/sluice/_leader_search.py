"""When to look for the leader. A follower forwards each call, so the search only saves time."""

import time
from collections.abc import Callable

from ._request import Route

# A client that makes fewer requests, such as that of a script, gains nothing from a search.
FORWARDED_MIN = 8
# The pause doubles while the leader stays the same, because no address may lead to it.
PAUSE_SECONDS = 1
PAUSE_SECONDS_MAX = 300


class LeaderSearch:
    """Threads share it without a lock. A lost update only costs one more search."""

    def __init__(self, start: Callable[[int], None]) -> None:
        """`start` probes all nodes except one, in the background."""
        self._start = start
        self._forwarded = 0
        self._leader = b""
        self._pause = PAUSE_SECONDS
        self._next_at = 0.0

    def note_forwarded(self, route: Route, follower: int, leader: bytes) -> None:
        """Records that a follower of this leader has answered a request."""
        if not _is_of_checkout(route):
            return
        self._forwarded += 1
        now = time.monotonic()
        is_same = leader == self._leader
        if self._forwarded < FORWARDED_MIN or (is_same and now < self._next_at):
            return
        self._pause = min(2 * self._pause, PAUSE_SECONDS_MAX) if is_same else PAUSE_SECONDS
        self._next_at = now + self._pause
        self._leader = leader
        self._start(follower)


def _is_of_checkout(route: Route) -> bool:
    """With other calls, a follower relieves the leader. Their account may be unable to probe."""
    return route.lane in ("hold", "pay", "take", "settle") and "group" not in route.in_path
