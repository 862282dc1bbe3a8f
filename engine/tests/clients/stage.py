"""What one scenario has for one client: nodes, a proxy, and a product with 10 units."""

import asyncio
import itertools
from collections.abc import Callable
from functools import partial
from urllib.parse import quote

import wire
from driver import Driver
from proxy import Proxy
from servers import Node, kill_leader

SCENARIOS = {}
NUMBERS = itertools.count()
PATIENT_MS = 60_000
PATIENT = dict.fromkeys(["timeout_ms", "attempt_timeout_ms"], PATIENT_MS)


def scenario(
    http_only: bool = False, nodes: str = "single", since: str | None = None, staff: bool = False
) -> Callable:
    """`http_only` is for faults that the native protocol cannot have.

    `staff` says that it tests the calls of a `Client`, which the package for Go lacks.

    The packages of the release `since` and of later ones also play it, so it uses only their calls.
    `nodes` is `single`, `secure` or `cluster` for those that scenarios share, or else `own` or
    `own cluster`. All these are aged.
    """

    def register(function: Callable) -> Callable:
        function.http_only, function.nodes, function.since = http_only, nodes, since
        function.staff = staff
        SCENARIOS[function.__name__] = function
        return function

    return register


class TooSlow(Exception):
    """A short timeout ended before the fault. The scenario runs again with a longer one."""


class Crash:
    """Kills the leader once, when all scenarios on the cluster are ready for it or have ended."""

    def __init__(self, nodes: list[Node], scenarios: int) -> None:
        self._nodes, self._scenarios = nodes, scenarios
        self._ready, self._done = set(), asyncio.Event()

    async def __call__(self, stage: Stage) -> None:
        if stage not in self._ready:
            self._ready.add(stage)
            if len(self._ready) == self._scenarios:
                try:
                    await kill_leader(self._nodes)
                finally:
                    # Otherwise the others would wait for ever.
                    self._done.set()
        await self._done.wait()


def outcome(reply: dict) -> str:
    """The status, or the error, or both as in `rejected:invalid`. A refusal has its reason."""
    if reply.get("status") == "refused" and "reason" in reply:
        return f"refused:{reply['reason']}"
    return ":".join(reply[name] for name in ("error", "status") if name in reply)


def expect(reply: dict, *outcomes: str) -> dict:
    assert outcome(reply) in outcomes, f"expected {' or '.join(outcomes)}, got {reply}"
    return reply


def hold_call(product: str, quantity: int = 1) -> dict:
    items = [{"product": product, "quantity": quantity}]
    return {"call": "shop_hold", "cart": f"cart-{next(NUMBERS)}", "user": "ada", "items": items}


class Client:
    """Each attribute is a call. Its positional arguments are the outcomes that it may have."""

    def __init__(self, driver: Driver, product: str) -> None:
        self.driver, self.name = driver, f"client-{next(NUMBERS)}"
        self.events = driver.events[self.name]
        self._product = product

    def __getattr__(self, call: str) -> Callable:
        return partial(self.call, call)

    async def call(
        self, call: str, *outcomes: str, ok: bool | None = None, **fields: object
    ) -> dict:
        reply = await self.driver.call(self.name, call, **fields)
        # Rust has an enum for each call instead.
        assert ok is None or self.driver.is_native or reply.get("ok") == ok, reply
        return expect(reply, *outcomes) if outcomes else reply

    async def hold(self, *outcomes: str, quantity: int = 1, **fields: object) -> dict:
        """By default, a new cart of Ada holds the product of the stage."""
        fields = hold_call(fields.pop("product", self._product), quantity) | fields
        return await self.call(fields.pop("call"), *outcomes, **fields)

    async def settle(self, held: dict, *outcomes: str, **fields: object) -> dict:
        fields = {"reference": held["reference"], "payment": "pi_1"} | fields
        return await self.call("shop_settle", *outcomes, **fields)

    async def buy(self, **fields: object) -> dict:
        """Holds and settles. Returns the hold."""
        held = await self.hold("held", **fields)
        await self.settle(held, "sold")
        return held

    async def together(self, calls: list[dict], **settings: object) -> list[dict]:
        replies = (await self.call("together", "", calls=calls, **settings))["replies"]
        return [{name: it for name, it in reply.items() if it is not None} for reply in replies]


class Stage:
    def __init__(self, driver: Driver, nodes: list[Node], crash: Crash, short_ms: int) -> None:
        self.driver, self.nodes, self.short_ms = driver, nodes, short_ms
        self.crash_leader = partial(crash, self)
        # Also the name of its drop, its group and its cart.
        self.name = f"case-{next(NUMBERS)}"
        self.clients, self.proxy = [], Proxy()
        self.has_group = False

    async def start(self) -> None:
        is_native = self.driver.is_native
        ports = [wire.Native(it.native) if is_native else wire.Http(it.http) for it in self.nodes]
        await self.proxy.start((ports * 3)[:3])
        if self.nodes[0].http.startswith("http:"):
            await self.put(self.name)

    async def apply(self, terms: str) -> None:
        """Puts the product into a drop with these lines in its file."""
        file = f"drop = '{self.name}'\nproducts.{self.name}.quota = 10\n{terms}"
        await self.ask("POST", "drop-files", file=file, accept="on_sale")

    async def start_drop(self) -> None:
        await self.nodes[0].command("drop", "start", self.name)

    async def create_group(self, *flags: str) -> None:
        await self.nodes[0].command("group", "create", self.name, *flags)
        self.has_group = True

    async def remove_group(self) -> None:
        """All scenarios together would need more groups than a node can have."""
        if self.has_group:
            await self.nodes[0].command("group", "remove", self.name, "--yes")

    async def client(self, **settings: object) -> Client:
        client = Client(self.driver, self.name)
        await client.open("", **{"nodes": self.proxy.urls, **PATIENT, **settings})
        self.clients.append(client)
        return client

    async def try_open(self, **settings: object) -> dict:
        """For settings that the package must refuse."""
        client = Client(self.driver, self.name)
        return await client.open(**{"nodes": self.proxy.urls, **PATIENT, **settings})

    async def hasty_client(self, **settings: object) -> Client:
        return await self.client(timeout_ms=self.short_ms, **settings)

    def must_have_seen(self, kind: str) -> None:
        if not self.proxy.seen[kind]:
            raise TooSlow

    def items(self, quantity: int, product: str | None = None) -> list[dict]:
        return [{"product": product or self.name, "quantity": quantity}]

    async def ask(self, method: str, path: str, **body: object) -> dict:
        return await self.nodes[0].ask(method, path, **body)

    async def put(self, product: str, stock: int = 10) -> str:
        await self.ask("PUT", f"products/{quote(product, safe='')}", stock=stock)
        return product

    async def stock(self, held: int = 0, sold: int = 0, product: str | None = None) -> dict:
        """Lets all delayed requests arrive, and then checks the units on the server."""
        await self.proxy.release()
        async with self.proxy.losing:
            found = await self.ask("GET", f"products/{quote(product or self.name, safe='')}")
        has = int(found["held"]), int(found["sold"])
        assert has == (held, sold), f"wrong stock: held and sold are {has}, not {held, sold}"
        return found
