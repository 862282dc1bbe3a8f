"""Buyers and staff who use Vendure's two APIs."""

import asyncio
import json
import re
from typing import ClassVar

import vendure_cases
from shops import Buyer, Failed, Refused, Shop
from vendure_twins import VendureTwins
from world import DROP, ORDINARY, servers

RESULT = "{ __typename ... on ErrorResult { message } %s }"


class VendureBuyer(Buyer):
    api, is_known = "/shop-api", False
    shop: VendureShop

    async def ask(self, query):
        response, text = await self.send("POST", self.api, json={"query": query})
        if token := response.headers.get("vendure-auth-token"):
            self.headers["Authorization"] = f"Bearer {token}"
        answer = json.loads(text)
        if "errors" in answer:
            [error, *_] = answer["errors"]
            # An error of the database has no code.
            is_refusal = error.get("extensions", {}).get("code") in ("ILLEGAL_OPERATION", "USER_INPUT_ERROR")
            raise (Refused if is_refusal else Failed)(error["message"])
        [result] = answer["data"].values()
        return result

    async def change(self, mutation, detail=""):
        result = await self.ask(f"mutation {{ {mutation} {RESULT % detail} }}")
        if "message" in result:
            raise Refused(" ".join(result.values()))

    async def is_served(self):
        return await self.available(ORDINARY) > 0

    async def available(self, sku):
        product = await self.ask(f'{{ product(slug: "{sku.lower()}") {{ variants {{ stockLevel }} }} }}')
        return max(int(product["variants"][0]["stockLevel"]), 0)

    async def log_in(self, name="ada@example.org"):
        await self.change(f'login(username: "{name}", password: "secret")')
        self.is_known = True

    async def add(self, sku, quantity=1, deal=""):
        variant = await self.shop.variant(sku)
        asks = deal and f', customFields: {{sluiceDeal: "{deal}"}}'
        await self.change(f"addItemToOrder(productVariantId: {variant}, quantity: {quantity}{asks})")

    async def empty(self) -> None:
        await self.change("removeAllOrderLines")

    async def set_quantity(self, quantity: int) -> None:
        [line] = (await self.ask("{ activeOrder { lines { id } } }"))["lines"]
        await self.change(f'adjustOrderLine(orderLineId: "{line["id"]}", quantity: {quantity})')

    async def begin(self):
        """The first step of the checkout."""
        await self.change('setOrderShippingAddress(input: {streetLine1: "1 St", countryCode: "DE"})')

    async def fill_in(self) -> bool:
        """Returns whether the order could still be changed."""
        order = await self.ask("{ activeOrder { state } }")
        if not order:
            raise Refused("no order")
        if order["state"] != "AddingItems":
            return False
        await self.begin()
        if not self.is_known:
            name = f'emailAddress: "{self.email}", firstName: "A", lastName: "B"'
            await self.change(f"setCustomerForOrder(input: {{{name}}})")
        method = await self.shop.id_of("shipping_method")
        await self.change(f"setOrderShippingMethod(shippingMethodId: [{method}])")
        return True

    async def go_to(self, state: str) -> None:
        why = "... on OrderStateTransitionError { transitionError }"
        await self.change(f'transitionOrderToState(state: "{state}")', why)

    async def pay(self):
        if await self.fill_in():
            await self.go_to("ArrangingPayment")
        why = "... on PaymentFailedError { paymentErrorMessage }"
        await self.change('addPaymentToOrder(input: {method: "card", metadata: {}})', why)

    async def go_to_payment(self) -> str:
        """With Stripe's plug-in, the order stays in `AddingItems`."""
        await self.fill_in()
        secret = await self.ask("mutation { createStripePaymentIntent }")
        return secret.partition("_secret")[0]

    async def come_back(self, intent: str) -> None:
        await self.ask("{ activeOrder { state } }")


class VendureShop(Shop):
    NAME, BUYER, PATHS = "vendure", VendureBuyer, ("/shop-api",)
    ENVIRONMENT: ClassVar = {"VENDURE_DISABLE_TELEMETRY": "true", "NODE_ENV": "production"}
    SETTINGS: ClassVar = {
        "default": {},
        "uuid": {"SHOP_IDS": "uuid"},
        "channel": {"SHOP_CHANNEL": "outlet", "SHOP_POOL": "3"},
    }
    WEBHOOK = "/payments/stripe"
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

    async def start(self) -> None:
        self.ids: dict[str, str] = {}
        await super().start()
        # Otherwise each buyer of a crowd would look these up.
        await self.variant(DROP)
        await self.id_of("shipping_method")

    def buyer(self, url: str | None = None) -> VendureBuyer:
        buyer = super().buyer(url)
        buyer.shop = self
        if channel := self.variables.get("SHOP_CHANNEL"):
            buyer.headers["vendure-token"] = channel
        return buyer

    async def rows(self, sql: str) -> list[tuple]:
        return await self.postgres.rows(self.database, sql)

    async def id_of(self, rows: str) -> str:
        """The id of the oldest of these rows, as a literal of GraphQL."""
        if rows not in self.ids:
            [(found,)] = await self.rows(f'SELECT id FROM {rows} ORDER BY "createdAt" LIMIT 1')
            self.ids[rows] = f'"{found}"'
        return self.ids[rows]

    async def variant(self, sku: str) -> str:
        return await self.id_of(f"product_variant WHERE sku = '{sku}'")

    async def staff(self):
        if not any(buyer.api == "/admin-api" for buyer in self.buyers):
            self.admin = self.buyer()
            self.admin.api = "/admin-api"
            await self.admin.log_in("staff")
        return self.admin

    async def update(self, fields, sku=DROP):
        variant = await self.variant(sku)
        mutation = f"mutation {{ updateProductVariants(input: [{{id: {variant}, {fields}}}]) {{ id }} }}"
        await (await self.staff()).ask(mutation)

    async def hand_over(self):
        await self.update("customFields: {sluiceDrop: true}")

    async def hand_back(self):
        await self.update("customFields: {sluiceDrop: false}")

    async def shown_to_staff(self):
        await self.repair()
        query = f"{{ productVariant(id: {await self.variant(DROP)}) {{ customFields {{ sluiceStock }} }} }}"
        variant = await (await self.staff()).ask(query)
        return tuple(map(int, re.findall(r"\d+", variant["customFields"]["sluiceStock"])))

    async def set_on_hand(self, units):
        await self.update(f"stockOnHand: {units}")

    async def cancel_first_order(self):
        order = await self.id_of('"order" WHERE id::text IN (SELECT "orderId"::text FROM sluice_sale)')
        await (await self.staff()).change(f"cancelOrder(input: {{orderId: {order}}})")

    async def make_mistakes(self, has):
        """Sluice must not offer units that Vendure does not count, or keeps back."""
        await self.update("trackInventory: FALSE")
        assert "tracks its inventory" in await self.repair()
        await has(0, 0, 1)
        await self.update("trackInventory: TRUE")
        # After an outage, a worker may still skip its calls to Sluice.
        await self.repair()
        await has(1, 0, 1)
        await self.update("useGlobalOutOfStockThreshold: false, outOfStockThreshold: 1")
        await self.repair()
        await has(0, 0, 1)
        await self.update("outOfStockThreshold: 0")
        await self.repair()

    async def hand_over_successor(self, units):
        staff = await self.staff()
        await staff.ask("mutation { deleteProductVariant(id: 1) { result } }")
        name = 'translations: [{languageCode: en, name: "Sneaker"}]'
        fields = f'sku: "{DROP}", stockOnHand: {units}, customFields: {{sluiceDrop: true}}, {name}'
        await staff.ask(f"mutation {{ createProductVariants(input: [{{productId: 1, {fields}}}]) {{ id }} }}")

    async def call(self, *call: object) -> object:
        """Calls a function of services.cjs in Vendure's worker."""
        if len(self.processes) == 1:
            self.processes.append(await servers.start(self.command("repair"), self.environment))
        self.processes[1].stdin.write((json.dumps(call) if call else "").encode() + b"\n")
        return json.loads(await self.processes[1].stdout.readline())

    async def repair(self):
        return "\n".join(await self.call())

    async def paid_orders(self) -> list[tuple[str, int]]:
        return await self.rows(f"""
            SELECT "transactionId", quantity FROM payment JOIN order_line USING ("orderId")
            JOIN "order" ON "order".id = "orderId" AND "order".state = 'PaymentSettled'
            JOIN product_variant AS variant ON variant.id = "productVariantId" AND sku = '{DROP}'""")

    async def is_reported(self, intent: str, report: str) -> bool:
        return bool(re.search(rf"needs a refund .* {intent}$", report, re.MULTILINE))

    async def arm_crash(self, when: str | None) -> None:
        (self.postgres.folder / "vendure-crash").write_text(when or "")

    def twins(self) -> VendureTwins:
        return VendureTwins(self)

    async def own_cases(self, sluice: str) -> None:
        await vendure_cases.check(self, sluice)

    async def keep_repairing(self):
        worker = await servers.start(self.command("work"), self.environment)
        try:
            await asyncio.Future()
        finally:
            await servers.kill(worker)
