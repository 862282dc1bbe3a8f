"""Buyers and staff who use Oscar's pages."""

import asyncio
import html
import json
import re
from typing import Any, ClassVar

import oscar_cases
from oscar_twins import OscarTwins
from shops import Buyer, Failed, Refused, Shop
from world import DROP, ORDINARY, servers

ADDRESS = {"first_name": "A", "last_name": "B", "line1": "1 Main St", "line4": "Berlin"}


class OscarBuyer(Buyer):
    products: ClassVar = {DROP: "sneaker_1", ORDINARY: "socks_2"}

    async def is_served(self):
        return await self.available(ORDINARY) > 0

    async def available(self, sku):
        _, page = await self.send("GET", f"/catalogue/{self.products[sku]}/")
        found = re.search(r"In stock \((\d+) available\)", page)
        return int(found[1]) if found else 0

    async def post(self, path, **fields):
        if not any(cookie.key == "csrftoken" for cookie in self.http.cookie_jar):
            await self.send("GET", "/accounts/login/")
        [token] = (cookie.value for cookie in self.http.cookie_jar if cookie.key == "csrftoken")
        return await self.send("POST", path, data={"csrfmiddlewaretoken": token, **fields})

    async def log_in(self, email="ada@example.org"):
        fields = {"login-username": email, "login-password": "secret", "login_submit": "1"}
        await self.post("/accounts/login/", **fields, **{"login-redirect_url": "/basket/"})

    async def add(self, sku, quantity=1, deal=""):
        product = self.products[sku].split("_")[1]
        _, page = await self.post(f"/basket/add/{product}/", quantity=quantity, deal=deal)
        if "been added to your basket" not in page:
            raise Refused(alerts(page))

    async def set_quantities(self, quantity: int) -> None:
        _, page = await self.send("GET", "/basket/")
        fields = dict(re.findall(r'name="(form-[\w-]+)" value="(\w+)"', page))
        fields |= {name: quantity for name in fields if name.endswith("quantity")}
        await self.post("/basket/", **fields)

    async def empty(self) -> None:
        await self.set_quantities(0)

    async def begin(self):
        """The first step of the checkout."""
        self.last = expect("/checkout/", await self.send("GET", "/checkout/"))

    async def pay(self, next_page="/checkout/thank-you/"):
        await self.begin()
        if self.last == "/checkout/":
            expect("/checkout/", await self.post("/checkout/", username=self.email, options="anonymous"))
        address = {**ADDRESS, "postcode": "10115", "country": "DE"}
        expect("/checkout/", await self.post("/checkout/shipping-address/", **address))
        return expect(next_page, await self.post("/checkout/preview/", action="place_order"))

    async def go_to_payment(self) -> str:
        self.headers["Payment"] = "elsewhere"
        try:
            return (await self.pay("/elsewhere/")).removeprefix("/elsewhere/")
        finally:
            del self.headers["Payment"]

    async def come_back(self, intent: str) -> None:
        _, problem = await self.send("GET", f"/back/{intent}")
        if problem:
            raise Refused(problem)


def expect(path, answer):
    response, page = answer
    if "A problem occurred" in alerts(page):
        raise Failed(alerts(page))
    if not response.url.path.startswith(path):
        raise Refused(alerts(page))
    return response.url.path


def alerts(page):
    found = re.findall(r'class="alert[^"]*"[^>]*>(.*?)</div>', page, re.DOTALL)
    return " ".join(html.unescape(re.sub("<.*?>", "", " ".join(found))).split())


class OscarShop(Shop):
    NAME, BUYER, PATHS = "oscar", OscarBuyer, ("/basket", "/checkout", "/catalogue")
    ENVIRONMENT: ClassVar = {"DJANGO_SETTINGS_MODULE": "settings"}
    SETTINGS: ClassVar = {
        "default": {},
        "autocommit": {"SHOP_AUTOCOMMIT": "yes", "SHOP_CANCELS": "nothing"},
        "pooler": {"SHOP_POOL_SIZE": "1", "SHOP_CANCELS": "record", "SHOP_COOKIE_SESSIONS": "yes"},
    }
    WEBHOOK = "/webhook"
    SHORTAGE = "'Sneaker' is no longer available to buy (a maximum of 1 can be bought)"
    UNITS = """
        SELECT num_in_stock - coalesce(num_allocated, 0), (
          SELECT coalesce(sum(quantity), 0) FROM order_line JOIN order_order AS it ON it.id = order_id
          WHERE order_line.partner_sku = '{sku}' AND it.status = 'Pending' AND NOT allocation_cancelled)
        FROM partner_stockrecord WHERE partner_sku = '{sku}'"""
    # All settings have the same tables.
    template = "oscar"

    async def start(self) -> None:
        self.admin = None
        if size := self.environment.get("SHOP_POOL_SIZE"):
            self.environment["SHOP_DATABASE_PORT"] = str(await self.postgres.start_pooler(int(size)))
        await super().start()

    def twins(self) -> OscarTwins:
        return OscarTwins(self)

    async def own_cases(self, sluice: str) -> None:
        await oscar_cases.check(self, sluice)

    def command(self, name):
        python = ["env", f"--chdir={self.folder}", "-u", "PYTHONDONTWRITEBYTECODE", "venv/bin/python"]
        if name == "serve":
            flags = ["--workers=4", "--preload", "--log-level=critical", "--timeout=120"]
            application = "django.core.wsgi:get_wsgi_application()"
            return [*python, "-m", "gunicorn", *flags, f"--bind=127.0.0.1:{self.port}", application]
        return [*python, *(["populate.py"] if name == "populate" else ["-m", "django", name])]

    async def staff(self):
        if not self.admin:
            self.admin = self.buyer()
            await self.admin.log_in("staff@example.org")
        return self.admin

    async def call(self, service: str, **arguments: object) -> Any:
        query = {"arguments": json.dumps(arguments)}
        return json.loads((await self.buyer().send("GET", f"/services/{service}", params=query))[1])

    async def rows(self, sql: str) -> list[tuple]:
        return await self.postgres.rows(self.database, sql)

    async def lines(self, sku: str) -> list[tuple]:
        return await self.rows(f"""
            SELECT line.id, number, it.status, line.status, num_allocated, allocation_cancelled
            FROM order_line AS line JOIN order_order AS it ON it.id = order_id
            WHERE partner_sku = '{sku}' ORDER BY line.id""")

    async def create(self, sku: str, units: int, is_drop: bool) -> None:
        OscarBuyer.products[sku] = f"twin_{await self.call('import_file', sku=sku, units=units)}"
        if is_drop:
            await (await self.staff()).post("/dashboard/drops/", sku=sku)

    async def delete_product(self, sku: str) -> None:
        product = OscarBuyer.products.pop(sku).split("_")[1]
        await (await self.staff()).post(f"/dashboard/catalogue/products/{product}/delete/")

    async def hand_over(self):
        staff = await self.staff()
        assert "/dashboard/drops/" in (await staff.send("GET", "/dashboard/"))[1]
        await staff.post("/dashboard/drops/", sku=DROP)
        response, _ = await self.buyer().send("GET", "/dashboard/drops/")
        assert response.url.path == "/dashboard/login/"

    async def hand_back(self):
        await (await self.staff()).post("/dashboard/drops/", hand_back=DROP)

    async def page_of_drops(self) -> str:
        return (await (await self.staff()).send("GET", "/dashboard/drops/"))[1]

    async def shown_to_staff(self):
        return tuple(map(int, re.findall(r"<td>(\d+)</td>", await self.page_of_drops())))

    async def mark_refunded(self) -> None:
        [refund] = re.findall(r'name="refunded" value="(\d+)"', await self.page_of_drops())
        await (await self.staff()).post("/dashboard/drops/", refunded=refund)

    async def set_on_hand(self, units):
        await self.call("edit", sku=DROP, num_in_stock=units)

    async def cancel_first_order(self):
        sql = "SELECT min(number) FROM order_order JOIN sluice_oscar_sale ON order_id = id"
        [(number,)] = await self.rows(sql)
        await self.set_status(number, "Cancelled")

    async def set_status(self, number: str, status: str, line: int | None = None) -> None:
        form = {"order_action": "change_order_status"}
        if line:
            selected = {"selected_line": line, f"selected_line_qty_{line}": 1}
            form = {"line_action": "change_line_statuses", **selected}
        staff = await self.staff()
        _, page = await staff.post(f"/dashboard/orders/{number}/", new_status=status, **form)
        assert f"to '{status}'" in alerts(page), alerts(page)

    async def make_mistakes(self, has):
        """Staff save a form with an old number, and take back a unit that is not on the shelf yet."""
        await self.call("sell_during_an_edit", sku=DROP)
        await has(0, 0, 2)
        line, number, *_ = (await self.lines(DROP))[-1]
        await self.call("change_allocation", line=line, method="consume_stock_allocations", units=1)
        await self.set_status(number, "Returned")
        await has(0, 0, 1)
        await self.set_on_hand(4)

    async def hand_over_successor(self, units):
        await self.call("recreate", sku=DROP, units=units)
        await self.hand_over()

    async def arm_crash(self, when: str | None) -> None:
        for file in self.postgres.folder.glob("*_commit"):
            file.unlink()
        if when:
            (self.postgres.folder / when).touch()

    async def paid_orders(self) -> list[tuple[str, int]]:
        return await self.rows(f"""
            SELECT message, num_allocated FROM order_ordernote JOIN order_line USING (order_id)
            WHERE note_type = 'Payment' AND partner_sku = '{DROP}' AND NOT allocation_cancelled""")

    async def is_reported(self, intent: str, report: str) -> bool:
        paid = (await self.payments.ask("GET", f"/v1/payment_intents/{intent}"))["metadata"]
        return any(f"{kind} {number} has got no units" in report for kind, number in paid.items())

    async def repair(self):
        # The shop of a release may have only the command.
        has_service = (self.folder / "services.py").exists()
        return await (self.call("repair") if has_service else self.run_repair_command())

    async def run_repair_command(self) -> str:
        process = await servers.start(self.command("sluice_repair"), self.environment)
        return (await process.communicate())[0].decode()

    async def keep_repairing(self):
        while True:
            await self.run_repair_command()
            await asyncio.sleep(5)
