"""The node and the door of one twin. The door has its default limits."""

import asyncio
import signal
from contextlib import AsyncExitStack, suppress
from pathlib import Path
from urllib.request import Request

from programs import DEADLINE_S, Json, free_address, output, start, stop
from twin import SETTINGS

from .adapter import Adapter
from .browser import Browser
from .faults import Relay
from .files import WEEKS, Drops


async def await_page(url: str) -> None:
    browser = Browser(url, "127.0.0.1")
    async with asyncio.timeout(DEADLINE_S):
        while True:
            with suppress(ConnectionError):
                if (await asyncio.to_thread(browser.exchange, Request(url))).status == 200:
                    return
            await asyncio.sleep(0.1)


class Programs(AsyncExitStack):
    def __init__(self, sluice: Path, folder: Path) -> None:
        super().__init__()
        self.sluice = sluice
        self.folder = folder
        self.native = free_address()
        self.http = free_address()

    async def start_node(self) -> None:
        self.folder.mkdir()
        ports = [f"--listen={self.native}", f"--http-listen={self.http}"]
        ports.append(f"--ops-listen={free_address()}")
        self.start("serve", f"--data={self.folder}/data", *ports, *SETTINGS.split())
        await await_page(f"http://{self.http}/v1/bans")

    async def command(self, *words: str) -> None:
        flags = [f"--server={self.native}", "--deadline=60s"]
        await asyncio.to_thread(output, [self.sluice, *words, *flags])

    def start(self, command: str, *flags: str) -> None:
        process = start([self.sluice, command, *flags], self.folder / f"{command}.log")
        self.callback(stop, process, signal.SIGKILL)


class ShopSite(Programs):
    def __init__(self, sluice: Path, folder: Path, drops: Drops, has_door: bool) -> None:
        super().__init__(sluice, folder)
        self.drops = drops
        self.has_door = has_door

    async def open(self, adapter: Adapter) -> None:
        """No drop has begun afterwards. Buyers use `url`."""
        await self.start_node()
        shop = adapter.running(f"http://{self.http}", self.drops.all_products())
        self.relay = Relay(await self.enter_async_context(shop))
        server = await asyncio.start_server(self.relay.serve, "127.0.0.1")
        self.callback(server.close)
        self.url = f"http://127.0.0.1:{server.sockets[0].getsockname()[1]}"
        await self.apply_drops()
        if self.has_door:
            await self.start_door(adapter.rules_file())

    async def apply_drops(self) -> None:
        for product in self.drops.all_products():
            if (await self.ask(f"products/{product}")).get("code") != "unknown_product":
                await self.command("product", "close", product)
        for week in WEEKS:
            file = self.folder / f"{week}drop.toml"
            file.write_text(self.drops.file(week, self.has_door), encoding="utf-8")
            await self.command("apply", str(file), "--yes")

    async def start_door(self, rules: str) -> None:
        file = self.folder / "rules.toml"
        file.write_text(self.drops.rules(rules), encoding="utf-8")
        address = free_address()
        addresses = [f"--listen={address}", f"--upstream={self.url}", f"--server={self.native}"]
        # One process solves the puzzles of all buyers, and would starve its relay.
        self.start("door", f"--rules={file}", *addresses, "--work=100")
        self.url = f"http://{address}"
        await await_page(f"{self.url}/_sluice/health")

    async def turn_stage(self, browser: Browser) -> str:
        """What the ledger knows about her turn in this week's drop."""
        visitor = self.relay.visitors.get((browser.address, self.drops.name))
        if not visitor:
            return "none"
        return str((await self.ask(f"drops/{self.drops.name}/turns/{visitor}"))["stage"])

    async def ask(self, route: str) -> Json:
        node = Browser(f"http://{self.http}", "127.0.0.1")
        page = await node.send("GET", f"/v1/{route}", headers={"Accept": "application/json"})
        return dict(page.json())
