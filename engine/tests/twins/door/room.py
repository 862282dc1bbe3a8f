"""Makes the requests of the waiting page."""

import asyncio
import hashlib
import itertools
import json
from urllib.request import Request

from programs import DEADLINE_S, Json

from .browser import Browser


class Room:
    def __init__(self, browser: Browser, name: str) -> None:
        self.browser = browser
        self.path = f"/_sluice/rooms/{name}/"

    async def ask(self, request: str, **body: object) -> Json:
        url = self.browser.site + self.path + request
        async with asyncio.timeout(DEADLINE_S):
            while True:
                post = Request(url, json.dumps(body).encode(), {"Content-Type": "application/json"})
                page = await asyncio.to_thread(self.browser.exchange, post)
                if page.status != 503:
                    assert page.status == 200, page
                    return dict(page.json())
                await asyncio.sleep(1)

    async def await_phase(self, phase: str) -> None:
        async with asyncio.timeout(DEADLINE_S):
            while (await self.ask("state"))["phase"] != phase:
                await asyncio.sleep(0.1)

    async def wait(self) -> set[str]:
        """Returns the states and the phases that she has seen, with `admitted` if she was."""
        seen = set()
        me = await self.ask("me?again")
        async with asyncio.timeout(DEADLINE_S):
            while "puzzle" in me or me.get("paused") or me["state"] in ("waiting", "not_ready"):
                seen |= {me["state"], (await self.ask("state"))["phase"]}
                if "puzzle" in me:
                    answer = solve(me["seed"], me["work"])
                    me = await self.ask("join", puzzle=me["puzzle"], answer=answer)
                else:
                    await asyncio.sleep(0.5)
                    me = await self.ask("me?again")
        return seen | {me["state"]}


def solve(seed: str, work: int) -> int:
    def is_right(answer: int) -> bool:
        digest = hashlib.sha256(f"{seed}{answer}".encode()).digest()
        return int.from_bytes(digest[:4]) < 2**32 // work

    return next(filter(is_right, itertools.count()))
