"""A node and a door with logins, in front of a page that prints the door's tickets."""

import asyncio
import base64
import hmac
import json
import time
import tomllib
from datetime import UTC, datetime, timedelta
from pathlib import Path
from uuid import uuid4

import sluice
from door.adapter import printed
from door.files import toml_pairs
from door.site import Programs, await_page
from programs import DEADLINE_S, Json, free_address

SECRET = "a secret of at least thirty-two characters"
RAFFLE = "guides/raffle.md"
ANSWER_S = 2


def raffle_terms() -> Json:
    """Only the times and the stock differ from the guide."""
    terms = tomllib.loads(printed(RAFFLE, "both.toml"))
    terms["opens"] = f"{datetime.now(UTC) + timedelta(days=1):%Y-%m-%dT%H:%MZ}"
    terms["each_product"] |= {"hold": "8s", "stock": 8}
    terms["waiting_room"] |= {"wave": "3s", "turn": "5s"}
    terms["waiting_list"]["answer_time"] = f"{ANSWER_S}s"
    return terms


def deal_terms() -> Json:
    """The deal of its guide, with the same room. Its slot does not begin or end during the test."""
    terms = tomllib.loads(printed("guides/deal.md", "kettles.toml"))
    hour = datetime.now(UTC).hour
    terms |= {"time_zone": "UTC", "slots": [f"{(hour + 6) % 24:02}:00-{(hour + 7) % 24:02}:00"]}
    terms["products"]["KETTLE"] |= {"quota": 3, "hold": "8s"}
    return terms | {"waiting_room": raffle_terms()["waiting_room"]}


async def print_tickets(reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
    tickets = b""
    while (line := await reader.readline()).strip():
        if line.lower().startswith(b"sluice-tickets:"):
            tickets = line.split(b":", 1)[1].strip()
    writer.write(b"HTTP/1.1 200 OK\r\nConnection: close\r\n\r\n" + tickets)
    writer.close()


class Site(Programs):
    def __init__(self, program: Path, folder: Path, terms: Json) -> None:
        super().__init__(program, folder)
        self.terms = terms
        self.drop: str = terms["drop"]
        self.is_deal = "usual_orders" in terms

    async def open(self) -> None:
        await self.start_node()
        self.shop = await self.enter_async_context(
            sluice.AsyncShop(f"http://{self.http}", timeout=DEADLINE_S / 2)
        )
        await self.apply()
        page = await asyncio.start_server(print_tickets, "127.0.0.1")
        self.callback(page.close)
        rules = printed(RAFFLE, "rules.toml").replace("sneakers", self.drop)
        (self.folder / "rules.toml").write_text(rules, encoding="utf-8")
        (self.folder / "secret").write_text(SECRET, encoding="utf-8")
        address = free_address()
        flags = [f"--listen={address}", f"--server={self.native}", "--work=100"]
        flags.append(f"--upstream=http://127.0.0.1:{page.sockets[0].getsockname()[1]}")
        flags += [f"--login-secret-file={self.folder}/secret", "--login-page=/login"]
        self.start("door", f"--rules={self.folder}/rules.toml", *flags)
        self.url = f"http://{address}"
        await await_page(f"{self.url}/_sluice/health")

    async def apply(self) -> None:
        file = self.folder / "drop.toml"
        file.write_text("\n".join(toml_pairs(self.terms)), encoding="utf-8")
        await self.command("apply", str(file), "--yes")

    async def add_units(self, size: str, units: int) -> None:
        if self.is_deal:
            self.terms["products"][size]["quota"] += units
            await self.apply()
        else:
            await self.command("product", "restock", size, str(units), "--id", str(uuid4()))

    def login_token(self, account: str, tier: int) -> str:
        def encode(data: bytes) -> str:
            return base64.urlsafe_b64encode(data).decode().rstrip("=")

        claims = {"sub": account, "aud": self.drop, "exp": int(time.time()) + 3600, "tier": tier}
        text = ".".join(encode(json.dumps(it).encode()) for it in ({"alg": "HS256"}, claims))
        return f"{text}.{encode(hmac.digest(SECRET.encode(), text.encode(), 'sha256'))}"
