"""The ids that the caller does not choose."""

import os
import time


class Ids:
    """Makes UUIDs of version 7. It has no random state that a fork could copy."""

    def __init__(self) -> None:
        self._server_ms_at_zero: int | None = None

    def new(self) -> str:
        if self._server_ms_at_zero is None:
            now_ms = time.time_ns() // 10**6
        else:
            now_ms = self._server_ms_at_zero + time.monotonic_ns() // 10**6
        random = os.urandom(10).hex()
        variant = "89ab"[int(random[3], 16) % 4]
        return f"{now_ms:012x}7{random[:3]}{variant}{random[4:19]}"

    def set_time(self, server_ms: int) -> None:
        self._server_ms_at_zero = server_ms - time.monotonic_ns() // 10**6
