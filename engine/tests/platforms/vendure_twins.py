"""What buyers, staff and a shop's own code do to a variant in Vendure."""

import re
from collections.abc import Awaitable
from random import Random
from typing import TYPE_CHECKING

from shops import Failed, Refused

if TYPE_CHECKING:
    from vendure_shop import VendureShop


class VendureTwins:
    ACTIONS = (
        *("buy", "cancel_units", "set_stock") * 3,
        *("buy_with_stripe", "order_in_code", "ship", "modify", "set_threshold") * 2,
        *("draft", "cancel_order", "cancel_shipment", "import_stock", "rename", "delete"),
        "sell_untracked",
    )

    def __init__(self, shop: VendureShop) -> None:
        self.shop = shop

    async def create(self, sku: str, units: int, is_drop: bool) -> None:
        await self.shop.call("importProduct" if units % 2 else "create", sku, units, is_drop)

    async def state(self, sku: str) -> object:
        lines = [line[2:] for line in await self._lines(sku)]
        return await self._stock(sku), lines

    async def for_sale(self, sku: str) -> int:
        """A deleted variant keeps its units, because Vendure still takes a payment for it."""
        on_hand, allocated, threshold = await self._stock(sku)
        return on_hand - allocated - threshold

    async def buy(self, sku: str, random: Random) -> int:
        buyer = self.shop.buyer()
        await self._without_ids(buyer.add(sku, random.choice([1, 1, 2, 3, 4])))
        await buyer.pay()
        return await buyer.available(sku)

    async def buy_with_stripe(self, sku: str, random: Random) -> int:
        buyer = self.shop.buyer()
        await self._without_ids(buyer.add(sku, random.randint(1, 2)))
        intent = await buyer.go_to_payment()
        await self.shop.payments.charge(intent)
        return await self.shop.payments.deliver(intent, self.shop.url + self.shop.WEBHOOK)

    async def order_in_code(self, sku: str, random: Random) -> object:
        return await self.shop.call("order", await self._id(sku), random.randint(1, 3))

    async def draft(self, sku: str, random: Random) -> None:
        staff = await self.shop.staff()
        order = (await staff.ask("mutation { createDraftOrder { id } }"))["id"]
        item = f"productVariantId: {await self.shop.variant(sku)}, quantity: {random.randint(1, 2)}"
        customer = await self.shop.id_of("customer")
        method = await self.shop.id_of("shipping_method")
        await self._change(f'addItemToDraftOrder(orderId: "{order}", input: {{{item}}})')
        await self._change(f'setCustomerForDraftOrder(orderId: "{order}", customerId: {customer})')
        await self._change(f'setDraftOrderShippingMethod(orderId: "{order}", shippingMethodId: {method})')
        await self._go_to(order, "ArrangingPayment")
        await self._pay(order)

    async def cancel_order(self, sku: str, random: Random) -> None:
        order, *_ = await self._choose(sku, random)
        await self._change(f'cancelOrder(input: {{orderId: "{order}"}})')

    async def cancel_units(self, sku: str, random: Random) -> None:
        """After a shipment, this is a return."""
        order, line, *_ = await self._choose(sku, random)
        lines = f'[{{orderLineId: "{line}", quantity: 1}}]'
        await self._change(f'cancelOrder(input: {{orderId: "{order}", lines: {lines}}})')

    async def modify(self, sku: str, random: Random) -> None:
        """This is also how staff undo the cancel of a unit."""
        order, line, quantity, state = await self._choose(sku, random)
        await self._go_to(order, "Modifying")
        lines = f'adjustOrderLines: [{{orderLineId: "{line}", quantity: {quantity + 1}}}]'
        try:
            await self._change(f'modifyOrder(input: {{orderId: "{order}", dryRun: false, {lines}}})')
            await self._go_to(order, "ArrangingAdditionalPayment")
            await self._pay(order)
        finally:
            await self._go_to(order, state)

    async def ship(self, sku: str, random: Random) -> None:
        _, line, quantity, _ = await self._choose(sku, random)
        values = '[{name: "method", value: "Post"}, {name: "trackingCode", value: "1"}]'
        handler = f'{{code: "manual-fulfillment", arguments: {values}}}'
        lines = f'[{{orderLineId: "{line}", quantity: {quantity}}}]'
        await self._change(f"addFulfillmentToOrder(input: {{lines: {lines}, handler: {handler}}})")

    async def cancel_shipment(self, sku: str, random: Random) -> None:
        for (shipment,) in await self.shop.rows(f"""
            SELECT "fulfillmentId" FROM order_line_reference JOIN order_line ON order_line.id = "orderLineId"
            WHERE "productVariantId" = '{await self._id(sku)}' AND "fulfillmentId" IS NOT NULL"""):
            await self._change(f'transitionFulfillmentToState(id: "{shipment}", state: "Cancelled")')

    async def set_stock(self, sku: str, random: Random) -> None:
        _, allocated, _ = await self._stock(sku)
        await self._update(sku, f"stockOnHand: {max(allocated + random.randint(-1, 6), 0)}")

    async def import_stock(self, sku: str, random: Random) -> None:
        await self.shop.call("importStock", await self._id(sku), random.randint(-1, 4))
        await self.shop.repair()

    async def set_threshold(self, sku: str, random: Random) -> None:
        """A negative one allows backorders."""
        threshold = random.choice([-2, 1, 2])
        await self._update(sku, f"useGlobalOutOfStockThreshold: false, outOfStockThreshold: {threshold}")

    async def sell_untracked(self, sku: str, random: Random) -> None:
        await self._update(sku, "trackInventory: FALSE")
        try:
            await self.buy(sku, random)
        finally:
            await self._update(sku, "trackInventory: TRUE")

    async def rename(self, sku: str, random: Random) -> None:
        await self._update(sku, f'sku: "{sku}-NEW"')

    async def delete(self, sku: str, random: Random) -> None:
        """Little could happen after an early deletion."""
        if len(await self._lines(sku)) >= 3:
            mutation = f"deleteProductVariant(id: {await self.shop.variant(sku)})"
            await (await self.shop.staff()).ask(f"mutation {{ {mutation} {{ result }} }}")

    async def _id(self, sku: str) -> str:
        return (await self.shop.variant(sku)).strip('"')

    async def _stock(self, sku: str) -> tuple[int, int, int]:
        [row] = await self.shop.rows(f"""
            SELECT "stockOnHand", "stockAllocated", "outOfStockThreshold"
            FROM stock_level JOIN product_variant AS variant ON variant.id = "productVariantId"
            WHERE variant.id = '{await self._id(sku)}'""")
        return row

    async def _lines(self, sku: str) -> list[tuple]:
        return await self.shop.rows(f"""
            SELECT "orderId", line.id, quantity, state
            FROM order_line AS line JOIN "order" ON "order".id = "orderId"
            WHERE "productVariantId" = '{await self._id(sku)}' AND "orderPlacedAt" IS NOT NULL
            ORDER BY line."createdAt" """)

    async def _choose(self, sku: str, random: Random) -> tuple:
        lines = [line for line in await self._lines(sku) if line[2] > 0]
        if not lines:
            raise Refused("no order")
        return random.choice(lines)

    async def _go_to(self, order: str, state: str) -> None:
        await self._change(f'transitionOrderToState(id: "{order}", state: "{state}")')

    async def _pay(self, order: str) -> None:
        payment = f'orderId: "{order}", method: "card", transactionId: "cash", metadata: {{}}'
        await self._change(f"addManualPaymentToOrder(input: {{{payment}}})")

    async def _change(self, mutation: str) -> None:
        await self._without_ids((await self.shop.staff()).change(mutation))

    async def _update(self, sku: str, fields: str) -> None:
        await self._without_ids(self.shop.update(fields, sku))

    async def _without_ids(self, step: Awaitable[None]) -> None:
        try:
            await step
        except Failed as failed:
            raise Failed(re.sub(r'id "[^"]+"', "id", str(failed))) from None
