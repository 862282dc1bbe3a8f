"""Buyers and staff who use Vendure's two APIs."""

import asyncio
import json
import re
from typing import ClassVar

from shops import Buyer, Failed, Refused, Shop
from world import DROP, ORDINARY, servers

VARIANTS = {DROP: 1, ORDINARY: 2}
RESULT = "{ __typename ... on ErrorResult { message } %s }"


class VendureBuyer(Buyer):
    api, is_known = "/shop-api", False

    async def ask(self, query):
        response, text = await self.send("POST", self.api, json={"query": query})
        if token := response.headers.get("vendure-auth-token"):
            self.headers["Authorization"] = f"Bearer {token}"
        answer = json.loads(text)
        if "errors" in answer:
            raise Failed(answer)
        [result] = answer["data"].values()
        return result

    async def change(self, mutation, detail=""):
        result = await self.ask(f"mutation {{ {mutation} {RESULT % detail} }}")
        if "message" in result:
            raise Refused(" ".join(result.values()))

    async def is_served(self):
        return await self.available(ORDINARY) > 0

    async def available(self, sku):
        product = await self.ask(f"{{ product(id: {VARIANTS[sku]}) {{ variants {{ stockLevel }} }} }}")
        return max(int(product["variants"][0]["stockLevel"]), 0)

    async def log_in(self, name="ada@example.org"):
        await self.change(f'login(username: "{name}", password: "secret")')
        self.is_known = True

    async def add(self, sku, quantity=1):
        await self.change(f"addItemToOrder(productVariantId: {VARIANTS[sku]}, quantity: {quantity})")

    async def begin(self):
        """The first step of the checkout."""
        await self.change('setOrderShippingAddress(input: {streetLine1: "1 St", countryCode: "DE"})')

    async def pay(self):
        order = await self.ask("{ activeOrder { state } }")
        if not order:
            raise Refused("no order")
        if order["state"] == "AddingItems":
            await self.begin()
            if not self.is_known:
                name = f'emailAddress: "{self.email}", firstName: "A", lastName: "B"'
                await self.change(f"setCustomerForOrder(input: {{{name}}})")
            await self.change("setOrderShippingMethod(shippingMethodId: [1])")
            why = "... on OrderStateTransitionError { transitionError }"
            await self.change('transitionOrderToState(state: "ArrangingPayment")', why)
        why = "... on PaymentFailedError { paymentErrorMessage }"
        await self.change('addPaymentToOrder(input: {method: "card", metadata: {}})', why)


class VendureShop(Shop):
    NAME, BUYER, PATHS = "vendure", VendureBuyer, ("/shop-api",)
    ENVIRONMENT: ClassVar = {"VENDURE_DISABLE_TELEMETRY": "true", "NODE_ENV": "production"}
    SHORTAGE = "due to insufficient stock of Sneaker (1 available)"
    UNITS = """
        SELECT "stockOnHand" - "stockAllocated", (
          SELECT coalesce(sum(quantity), 0) FROM order_line JOIN "order" ON "order".id = "orderId"
          WHERE "productVariantId" = variant.id AND state = 'PaymentSettled')
        FROM stock_level JOIN product_variant AS variant ON variant.id = "productVariantId"
        WHERE sku = '{sku}'"""

    def command(self, name):
        port = [str(self.port)] if name == "serve" else []
        return ["node", "--no-deprecation", self.folder / "shop.cjs", name, *port]

    async def staff(self):
        if not any(buyer.api == "/admin-api" for buyer in self.buyers):
            self.admin = self.buyer()
            self.admin.api = "/admin-api"
            await self.admin.log_in("staff")
        return self.admin

    async def update(self, fields):
        mutation = f"mutation {{ updateProductVariants(input: [{{id: 1, {fields}}}]) {{ id }} }}"
        await (await self.staff()).ask(mutation)

    async def hand_over(self):
        await self.update("customFields: {sluiceDrop: true}")

    async def hand_back(self):
        await self.update("customFields: {sluiceDrop: false}")

    async def shown_to_staff(self):
        await self.repair()
        query = "{ productVariant(id: 1) { customFields { sluiceStock } } }"
        variant = await (await self.staff()).ask(query)
        return tuple(map(int, re.findall(r"\d+", variant["customFields"]["sluiceStock"])))

    async def set_on_hand(self, units):
        await self.update(f"stockOnHand: {units}")

    async def cancel_first_order(self):
        sql = 'SELECT min("orderId") FROM sluice_sale'
        [(order,)] = await self.postgres.rows(self.database, sql)
        await (await self.staff()).change(f"cancelOrder(input: {{orderId: {order}}})")

    async def make_mistakes(self, has):
        """Vendure would take orders for these units without allocating them."""
        await self.update("trackInventory: FALSE")
        assert "tracks its inventory" in await self.repair()
        await has(0, 0, 1)
        await self.update("trackInventory: TRUE")
        await has(1, 0, 1)
        await self.update("useGlobalOutOfStockThreshold: false, outOfStockThreshold: 1")
        await has(0, 0, 1)
        await self.update("outOfStockThreshold: 0")

    async def hand_over_successor(self, units):
        staff = await self.staff()
        await staff.ask("mutation { deleteProductVariant(id: 1) { result } }")
        name = 'translations: [{languageCode: en, name: "Sneaker"}]'
        fields = f'sku: "{DROP}", stockOnHand: {units}, customFields: {{sluiceDrop: true}}, {name}'
        await staff.ask(f"mutation {{ createProductVariants(input: [{{productId: 1, {fields}}}]) {{ id }} }}")

    async def repair(self):
        if len(self.processes) == 1:
            self.processes.append(await servers.start(self.command("repair"), self.environment))
        self.processes[1].stdin.write(b"\n")
        return "\n".join(json.loads(await self.processes[1].stdout.readline()))

    async def keep_repairing(self):
        worker = await servers.start(self.command("work"), self.environment)
        try:
            await asyncio.Future()
        finally:
            await servers.kill(worker)
