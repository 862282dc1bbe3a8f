"""The shop of the guide to Spring Boot, on PostgreSQL."""

import json
import uuid
from typing import ClassVar

from shops import Buyer, Refused, Shop
from world import DROP, servers


class SpringBuyer(Buyer):
    async def is_served(self) -> bool:
        await self.send("GET", "/refunds")
        return True

    async def add(self, sku: str, quantity: int) -> None:
        items = [{"product": sku, "quantity": quantity}]
        self.cart = {"id": str(uuid.uuid4()), "user": self.email, "items": items}

    async def go_to_payment(self) -> str:
        _, text = await self.send("POST", "/checkout", json=self.cart)
        page = json.loads(text)
        if "refusal" in page:
            raise Refused(page["refusal"])
        return page["intent"]

    async def come_back(self, intent: str) -> None:
        await self.send("GET", f"/return?intent={intent}")


class SpringShop(Shop):
    """Only Sluice has its stock. Its folder has the classes and the jars."""

    NAME = "spring"
    BUYER = SpringBuyer
    WEBHOOK = "/webhook"
    ENVIRONMENT: ClassVar[dict[str, str]] = {}
    SETTINGS: ClassVar[dict[str, dict[str, str]]] = {
        "default": {},
        "one-connection": {
            "SPRING_DATASOURCE_HIKARI_MAXIMUMPOOLSIZE": "1",
            "SPRING_DATASOURCE_HIKARI_AUTOCOMMIT": "false",
        },
    }
    node: servers.Node
    on_hand = 0

    async def populate(self) -> None:
        await self.postgres.rows("postgres", f"CREATE DATABASE {self.template}")
        await self.postgres.rows(self.template, (self.folder / "checkout.sql").read_text())

    def command(self, _: str) -> list[str]:
        database = f"jdbc:postgresql://127.0.0.1:{self.postgres.port}/{self.database}?user=postgres"
        supervisor = ["sh", "-c", 'while "$@" >&2; [ $? = 9 ]; do :; done', "sh"]
        java = ["java", "-XX:TieredStopAtLevel=1", "-cp", f"{self.folder}:{self.folder}/*"]
        settings = {
            "spring.datasource.url": database,
            "server.address": "127.0.0.1",
            "server.port": self.port,
            "sluice.timeout": self.environment.get("SHOP_SLUICE_TIMEOUT_MS", "1500") + "ms",
            "logging.level.root": "error",
            "spring.main.banner-mode": "off",
        }
        flags = [f"--{name}={value}" for name, value in settings.items()]
        return [*supervisor, *java, "shop.Storefront", *flags]

    async def set_on_hand(self, units: int) -> None:
        self.on_hand = units
        await self.node.command("product", "set-stock", DROP, str(units))

    async def units(self, _: str) -> tuple[int, int]:
        """The listener must have made the parcels of the orders."""
        sql = "SELECT coalesce(sum(quantity), 0) FROM parcels NATURAL JOIN payments"
        [[shipped]] = await self.postgres.rows(self.database, sql)
        return self.on_hand - int(shipped), int(shipped)

    async def paid_orders(self) -> list[tuple[str, int]]:
        sql = "SELECT payment, quantity FROM parcels NATURAL JOIN payments WHERE state = 'captured'"
        return await self.postgres.rows(self.database, sql)

    async def repair(self) -> str:
        """A repeated webhook is the only repair."""
        _, report = await self.buyers[0].send("GET", "/refunds")
        return report

    async def is_reported(self, intent: str, report: str) -> bool:
        return intent in json.loads(report)

    async def arm_crash(self, when: str | None) -> None:
        await self.buyers[0].send("POST", f"/crash?when={when}")
