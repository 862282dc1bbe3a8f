"""Buyers and staff who use Oscar's pages."""

import asyncio
import html
import re
from typing import ClassVar

from shops import Buyer, Failed, Refused, Shop, pages_are_current
from world import DROP, ORDINARY, servers

PRODUCTS = {DROP: "sneaker_1", ORDINARY: "socks_2"}
ADDRESS = {"first_name": "A", "last_name": "B", "line1": "1 Main St", "line4": "Berlin"}


class OscarBuyer(Buyer):
    async def is_served(self):
        return await self.available(ORDINARY) > 0

    async def available(self, sku):
        _, page = await self.send("GET", f"/catalogue/{PRODUCTS[sku]}/")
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

    async def add(self, sku, quantity=1):
        _, page = await self.post(f"/basket/add/{PRODUCTS[sku][-1]}/", quantity=quantity)
        if "been added to your basket" not in page:
            raise Refused(alerts(page))

    async def begin(self):
        """The first step of the checkout."""
        self.last = expect("/checkout/", await self.send("GET", "/checkout/"))

    async def pay(self):
        await self.begin()
        if self.last == "/checkout/":
            expect("/checkout/", await self.post("/checkout/", username=self.email, options="anonymous"))
        address = {**ADDRESS, "postcode": "10115", "country": "DE"}
        expect("/checkout/", await self.post("/checkout/shipping-address/", **address))
        expect("/checkout/thank-you/", await self.post("/checkout/preview/", action="place_order"))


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
    SHORTAGE = "'Sneaker' is no longer available to buy (a maximum of 1 can be bought)"
    UNITS = """
        SELECT num_in_stock - coalesce(num_allocated, 0), (
          SELECT coalesce(sum(quantity), 0) FROM order_line JOIN order_order AS it ON it.id = order_id
          WHERE order_line.partner_sku = '{sku}' AND it.status = 'Pending')
        FROM partner_stockrecord WHERE partner_sku = '{sku}'"""

    def command(self, name):
        python = ["env", f"--chdir={self.folder}", "-u", "PYTHONDONTWRITEBYTECODE", "venv/bin/python"]
        if name == "serve":
            flags = ["--workers=4", "--preload", "--log-level=critical", "--timeout=120"]
            application = "django.core.wsgi:get_wsgi_application()"
            return [*python, "-m", "gunicorn", *flags, f"--bind=127.0.0.1:{self.port}", application]
        return [*python, *(["populate.py"] if name == "populate" else ["-m", "django", name])]

    async def staff(self):
        staff = self.buyer()
        await staff.log_in("staff@example.org")
        return staff

    async def hand_over(self):
        staff = await self.staff()
        assert "/dashboard/drops/" in (await staff.send("GET", "/dashboard/"))[1]
        await staff.post("/dashboard/drops/", sku=DROP)
        response, _ = await self.buyer().send("GET", "/dashboard/drops/")
        assert response.url.path == "/dashboard/login/"

    async def hand_back(self):
        await (await self.staff()).post("/dashboard/drops/", hand_back=DROP)

    async def shown_to_staff(self):
        _, page = await (await self.staff()).send("GET", "/dashboard/drops/")
        return tuple(map(int, re.findall(r"<td>(\d+)</td>", page)))

    async def set_on_hand(self, units):
        await self.buyer().send("GET", f"/restock?sku={DROP}&units={units}")

    async def cancel_first_order(self):
        await self.set_status("min", "Cancelled")

    async def set_status(self, which, status):
        sql = f"SELECT {which}(number) FROM order_order JOIN sluice_oscar_sale ON order_id = id"
        [(number,)] = await self.postgres.rows(self.database, sql)
        change = {"order_action": "change_order_status", "new_status": status}
        await (await self.staff()).post(f"/dashboard/orders/{number}/", **change)

    async def make_mistakes(self, has):
        """Staff save a form with an old number, and take back a unit that is not on the shelf yet."""
        await self.buyer().send("GET", f"/restock?sku={DROP}&units=4&allocated=0")
        await has(1, 0, 1)
        await pages_are_current()
        buyer = self.buyer()
        await buyer.add(DROP)
        await buyer.pay()
        await self.set_status("max", "Returned")
        await has(0, 0, 1)
        await self.set_on_hand(4)

    async def hand_over_successor(self, units):
        await self.buyer().send("GET", f"/recreate?sku={DROP}&units={units}")
        await self.hand_over()

    async def repair(self):
        process = await servers.start(self.command("sluice_repair"), self.environment)
        return (await process.communicate())[0].decode()

    async def keep_repairing(self):
        while True:
            await self.repair()
            await asyncio.sleep(5)
