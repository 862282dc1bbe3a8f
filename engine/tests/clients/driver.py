"""Talks to a driver: a program that makes the calls of a scenario with one client library.

It reads one JSON object from each line, executes all of them concurrently, and ends with its input.
A command has a number `n`, the name of a `client`, a `call`, and the arguments of this call. The
reply has `n`, and the fields of the answer or an `error`. Numbers may be strings.

`open` creates a client. `consume` writes a line with `event` for each handled event, and replies
after a `stop`. Its handler takes `handler_ms`, and fails `fail_times` for the event with `fail_id`.
With `gap_ms`, it has an `on_gap` that takes this long. That writes an event with the id `gap`,
`first` and `last`, or fails if `fail_id` is `gap`.

A list replies with its `entries`, and a read of something absent with no field. `together` starts
its `calls` in their order and without waiting, and replies with their `replies`. With `threads`,
Java gives each a thread instead of a future.

A call such as `shop_hold` is that of a `Shop`. The `status` of its reply is the kind of its result.
`together` takes such calls too. Go has only a `Shop`, so its driver sends the few other calls that
prepare or check one.
"""

import asyncio
import itertools
import json
from collections import defaultdict

from servers import start

# Those whose packages must work with today's server, from the oldest. The name of a released driver ends with one.
RELEASES = ("0cc466a9",)


class Driver:
    def __init__(self, name: str, command: list[str], environment: dict | None = None) -> None:
        self.name, self.command, self.environment = name, command, environment or {}
        self.is_native = name == "rust"
        self.release = next((it for it in RELEASES if name.endswith(it)), None)
        self.uses_threads = name.removesuffix(f"-{self.release}") in ("python", "go")
        self.has_staff_calls = name != "go"
        self.events = defaultdict(list)
        self._numbers, self._waiting = itertools.count(1), {}

    def has_calls_of(self, release: str | None) -> bool:
        """`None` stands for today's packages."""
        order = [*RELEASES, None]
        return order.index(self.release) >= order.index(release)

    async def start(self) -> Driver:
        self.process = await start(self.command, self.environment)
        self._reader = asyncio.create_task(self._read())
        return self

    async def call(self, client: str, call: str, **arguments: object) -> dict:
        n, reply = next(self._numbers), asyncio.Future()
        self._waiting[n] = client, reply
        line = json.dumps({"n": n, "client": client, "call": call, **arguments})
        self.process.stdin.write(f"{line}\n".encode())
        await asyncio.wait([reply, self._reader], return_when=asyncio.FIRST_COMPLETED)
        if not reply.done():
            raise RuntimeError(f"the driver has ended: {self._reader.exception()}")
        return {name: value for name, value in reply.result().items() if value is not None}

    async def _read(self) -> None:
        async for line in self.process.stdout:
            message = json.loads(line)
            client, reply = self._waiting[message.pop("n")]
            if "event" in message:
                self.events[client].append(message["event"])
            else:
                reply.set_result(message)
