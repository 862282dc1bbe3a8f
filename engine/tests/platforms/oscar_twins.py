"""What buyers, staff and the shop's own code do to a product in Oscar."""

from random import Random
from typing import TYPE_CHECKING

from shops import pages_are_current

if TYPE_CHECKING:
    from oscar_shop import OscarShop

STATUSES = ["Cancelled", "Cancelled", "Returned"]


class OscarTwins:
    ACTIONS = (
        *3 * ("check_out", "sell_at_till", "change_order", "change_allocation"),
        *2 * ("change_line", "edit_record", "import_file", "choose_policy"),
        *("update_in_bulk", "sell_untracked", "delete_order", "delete_product"),
    )

    def __init__(self, shop: OscarShop) -> None:
        self.shop = shop

    async def create(self, sku: str, units: int, is_drop: bool) -> None:
        await self.shop.create(sku, units, is_drop)
        await self.shop.call("sell_at_till", sku=sku, quantity=2)

    async def state(self, sku: str) -> object:
        record = await self.shop.rows(f"""
            SELECT num_in_stock, num_allocated, array(
              SELECT status FROM partner_stockalert WHERE stockrecord_id = it.id ORDER BY id)
            FROM partner_stockrecord AS it WHERE partner_sku = '{sku}'""")
        return record, [line[2:] for line in await self.shop.lines(sku)]

    async def for_sale(self, sku: str) -> int:
        return (await self.shop.units(sku))[0] if sku in self.shop.BUYER.products else 0

    async def check_out(self, sku: str, random: Random) -> object:
        if sku not in self.shop.BUYER.products:
            return "deleted"
        await pages_are_current()
        buyer = self.shop.buyer()
        shown = await buyer.available(sku)
        await buyer.add(sku, random.randint(1, 2))
        await buyer.pay()
        return shown

    async def sell_at_till(self, sku: str, random: Random) -> object:
        return await self.shop.call("sell_at_till", sku=sku, quantity=random.randint(1, 2))

    async def sell_untracked(self, sku: str, _random: Random) -> object:
        await self.shop.call("edit", sku=sku, part="class", track_stock=False)
        outcome = await self.shop.call("sell_at_till", sku=sku, quantity=9)
        await self.shop.call("edit", sku=sku, part="class", track_stock=True)
        return outcome

    async def change_order(self, sku: str, random: Random) -> None:
        for _, number, status, *_ in await self._any_line(sku, random):
            new = random.choice(STATUSES) if status == "Pending" else "Pending"
            await self.shop.set_status(number, new)

    async def change_line(self, sku: str, random: Random) -> None:
        for line, number, _, status, *_ in await self._any_line(sku, random):
            new = random.choice(STATUSES) if status == "Pending" else "Pending"
            await self.shop.set_status(number, new, line)

    async def change_allocation(self, sku: str, random: Random) -> object:
        method = random.choice(["cancel_stock_allocations", "consume_stock_allocations"])
        units = random.randint(1, 2)
        return [
            await self.shop.call("change_allocation", line=line, method=method, units=units)
            for line, *_ in await self._any_line(sku, random)
        ]

    async def edit_record(self, sku: str, random: Random) -> object:
        name = random.choice(["num_in_stock", "num_allocated", "low_stock_threshold"])
        return await self.shop.call("edit", sku=sku, **{name: random.choice([0, 3])})

    async def import_file(self, sku: str, random: Random) -> None:
        if sku in self.shop.BUYER.products:
            await self.shop.call("import_file", sku=sku, units=random.randint(4, 12))

    async def update_in_bulk(self, sku: str, random: Random) -> None:
        await self.shop.call("update_in_bulk", sku=sku, units=random.randint(4, 12))
        report = await self.shop.repair()
        assert "Sluice has" not in report, report

    async def choose_policy(self, sku: str, random: Random) -> object:
        policy = random.choice(["one", "reserve"])
        return await self.shop.call("edit", sku=sku, part="product", description=policy)

    async def delete_order(self, sku: str, random: Random) -> None:
        for line, *_ in await self._any_line(sku, random):
            await self.shop.call("delete_order", line=line)

    async def delete_product(self, sku: str, _random: Random) -> None:
        # An earlier deletion would leave little to compare.
        if len(await self.shop.lines(sku)) > 2:
            await self.shop.delete_product(sku)

    async def _any_line(self, sku: str, random: Random) -> list[tuple]:
        lines = await self.shop.lines(sku)
        return random.sample(lines, min(len(lines), 1))
