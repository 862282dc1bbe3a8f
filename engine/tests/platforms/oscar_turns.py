"""What the twins of the door do not meet in Oscar. Each case has drops and a door of its own."""

import asyncio
import itertools
import re
import tomllib
from collections.abc import Awaitable, Callable
from copy import deepcopy
from datetime import UTC, datetime

from oscar_shop import OscarShop
from oscar_shopper import OscarAdapter, OscarShopper
from world import ORDINARY, free_port, servers, until

# isort: split
from door.adapter import Told
from door.browser import Browser, SentToRoom
from door.files import toml_pairs
from door.room import Room
from door.site import await_page

NUMBERS = itertools.count(1)


class Scene:
    def __init__(self, shop: OscarShop, node: servers.Node) -> None:
        self.shop, self.node, self.adapter = shop, node, OscarAdapter(shop)
        self.rules = ""

    async def drop(self, terms: dict | None = None, **room: object) -> tuple[str, str, str]:
        """Applies the guide's drop with these changes. Returns its name and its two sizes."""
        name = f"drop{next(NUMBERS)}"
        file = tomllib.loads(self.adapter.drop_file()) | {"drop": name} | (terms or {})
        file["products"] = {f"{name}-{sku}": it for sku, it in file["products"].items()}
        room = file["waiting_room"] | {"wave": "1s"} | room
        file["waiting_room"] = {key: value for key, value in room.items() if value}
        for sku in file["products"]:
            await self.shop.create(sku, 20, True)
            await self.node.command("product", "close", sku)
        path = self.shop.postgres.folder / f"{name}.toml"
        path.write_text("\n".join(toml_pairs(file)))
        await self.node.command("apply", str(path), "--yes", "--accept=on_sale")
        await self.node.command("drop", "start", name, "--yes")
        rules = self.adapter.rules_for(list(file["products"])).replace("sneakers", name)
        earlier = self.rules.partition("[otherwise]")[0]
        self.rules = earlier + rules[rules.index("[[rule]]") :] if earlier else rules
        return name, *file["products"]

    async def buyer_at_door(self, *flags: str) -> OscarShopper:
        """Without flags, the door has the guide's rule for each drop."""
        file = self.shop.postgres.folder / "oscar-rules.toml"
        file.write_text(self.rules)
        address = f"127.0.0.1:{free_port()}"
        door = [self.node.sluice, "door", f"--listen={address}", f"--upstream={self.shop.url}"]
        door += [f"--server={self.node.native}", "--work=1", "--shop-health=/basket/"]
        door += flags or [f"--rules={file}"]
        self.door = await servers.start(door)
        await await_page(f"http://{address}/_sluice/health")
        browser = Browser(f"http://{address}", "127.0.0.1")
        return await self.adapter.shopper(browser, f"buyer{next(NUMBERS)}")

    async def held(self, sku: str) -> int:
        return int((await self.node.ask("GET", f"products/{sku}"))["held"])


async def raised(kind: type[Exception], click: Awaitable) -> Exception:
    try:
        await click
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


async def wait(buyer: OscarShopper, room: str) -> None:
    assert "admitted" in await Room(buyer.browser, room).wait()


async def buy(buyer: OscarShopper) -> dict[str, int]:
    await buyer.check_out()
    return await buyer.pay()


async def a_turn_lasts_for_a_whole_purchase(scene: Scene) -> None:
    drop, small, large = await scene.drop()
    buyer = await scene.buyer_at_door()
    await buyer.add(ORDINARY)
    assert await buy(buyer) == {ORDINARY: 1}
    await raised(SentToRoom, buyer.add(small))
    await wait(buyer, drop)
    await buyer.add(small)
    assert await scene.held(small) == 1
    [(ends_ms,)] = await scene.shop.rows("SELECT max(turn_ends_ms) FROM sluice_oscar_cart")
    deadline = rf"Your turn lasts until \d+(:{datetime.fromtimestamp(ends_ms / 1000, UTC):%M})? "
    assert len(re.findall(deadline, buyer.reads)) == 1, buyer.reads
    await buyer.empty()
    assert await scene.held(small) == 0
    await buyer.log_in()
    assert re.search(deadline, buyer.reads) and "Reserved" not in buyer.reads, buyer.reads
    await buyer.add(large)
    await buyer.check_out()
    assert re.search(deadline, buyer.reads) and "1 × Twin" in buyer.reads, buyer.reads
    # The browser's own button leaves her basket frozen.
    await buyer.go_to_payment()
    await buyer.add(large, 2)
    await buyer.add(ORDINARY)
    assert await buy(buyer) == {large: 2, ORDINARY: 1}


async def a_turn_survives_a_lost_basket_and_pays_once(scene: Scene) -> None:
    drop, small, large = await scene.drop()
    buyer = await scene.buyer_at_door()
    await wait(buyer, drop)
    # A double click loses the cookies of its first answer.
    cookies = deepcopy(list(buyer.browser.jar))
    await buyer.add(small)
    buyer.browser.jar.clear()
    for cookie in cookies:
        buyer.browser.jar.set_cookie(cookie)
    await buyer.add(small, 2)
    assert await scene.held(small) == 2
    await buyer.empty()
    assert await scene.held(small) == 0
    await buyer.log_in()
    await buyer.post("/accounts/logout/")
    await buyer.add(large)
    assert await buy(buyer) == {large: 1}

    async def buy_again() -> None:
        await buyer.add(large)
        await buy(buyer)

    await raised(SentToRoom, buy_again())
    await wait(buyer, drop)
    await buyer.put(large, 1)
    assert await buy(buyer) == {large: 1}


async def one_basket_has_two_rooms_and_a_product_without_one(scene: Scene) -> None:
    (air, shoe, _), (dunk, boot, _) = await scene.drop(), await scene.drop()
    await scene.shop.create("CAP", 5, True)
    buyer = await scene.buyer_at_door()
    for room, product in ((air, shoe), (dunk, boot)):
        assert room in (await raised(SentToRoom, buyer.add(product))).link
        await wait(buyer, room)
        await buyer.add(product)
    await buyer.check_out()
    await buyer.go_to_payment()
    for product in (boot, shoe, "CAP"):
        await buyer.add(product, 2)
    assert await buy(buyer) == {shoe: 2, boot: 2, "CAP": 2}


async def a_basket_from_before_the_room_is_paid_or_waits(scene: Scene) -> None:
    (drop, shoe, _), (soon, _, _) = await scene.drop(), await scene.drop()
    await scene.node.command("drop", "postpone", soon, "--until=+20m", "--yes")
    await scene.node.command("door", "off", drop, "--yes")
    holder = await scene.buyer_at_door()
    other = await scene.adapter.shopper(Browser(holder.browser.site, "127.0.0.1"), "other")
    await holder.add(shoe)
    await other.add(shoe)
    await holder.check_out()
    await scene.node.command("door", "on", drop)
    await Room(other.browser, drop).await_phase("admitting")
    assert await holder.pay() == {shoe: 1}
    page = f"/_sluice/rooms/{drop}/wait?to=/checkout/"
    assert (await raised(SentToRoom, other.check_out())).link.endswith(page)
    assert (await raised(Told, other.check_out())).link == page
    await wait(other, drop)
    assert await buy(other) == {shoe: 1}


async def after_her_turn_she_pays_for_what_she_holds(scene: Scene) -> None:
    drop, shoe, _ = await scene.drop(turn="2s")
    buyer = await scene.buyer_at_door()
    await wait(buyer, drop)
    await buyer.add(shoe)

    async def is_over() -> bool:
        return (await Room(buyer.browser, drop).ask("me?again"))["state"] == "over"

    await until("her turn is over", is_over, pause=0.5)
    await buyer.put(shoe, 2)
    told = await raised(Told, buyer.check_out())
    assert told.link and "1 × Twin" in told.text and "turn lasts" not in told.text, told.text
    await buyer.put(shoe, 1)
    await buyer.log_in()
    assert await buy(buyer) == {shoe: 1}


async def without_turns_she_gets_a_message(scene: Scene) -> None:
    drop, small, large = await scene.drop(turn=None)
    buyer = await scene.buyer_at_door(f"--drop={drop}", "--protect=/basket", "--protect=/checkout")
    buyer.browser.set_cookie("sluice_units", "1")
    await wait(buyer, drop)
    await buyer.add(small)
    await buyer.add(large)
    assert await scene.held(small) == 0
    told = await raised(Told, buyer.check_out())
    assert not told.link and "no longer available" not in told.text, told.text
    await buyer.put(small, 0)
    await buyer.check_out()
    await buyer.put(large, 2)
    assert "1 × Twin" in (await raised(Told, buyer.check_out())).text
    await buyer.put(large, 1)
    assert await buy(buyer) == {large: 1}


async def neither_a_stale_ticket_nor_a_rate_stops_her_checkout(scene: Scene) -> None:
    drop, shoe, _ = await scene.drop({"user_rate": "6/min, burst 5"}, ticket_time="5s")
    buyer = await scene.buyer_at_door()
    await wait(buyer, drop)
    await asyncio.sleep(6)
    await buyer.add(shoe, 2)
    await asyncio.sleep(6)
    assert await buy(buyer) == {shoe: 2}


CASES = [
    a_turn_lasts_for_a_whole_purchase,
    a_turn_survives_a_lost_basket_and_pays_once,
    one_basket_has_two_rooms_and_a_product_without_one,
    a_basket_from_before_the_room_is_paid_or_waits,
    after_her_turn_she_pays_for_what_she_holds,
    without_turns_she_gets_a_message,
    neither_a_stale_ticket_nor_a_rate_stops_her_checkout,
]


async def check(shop: OscarShop, node: servers.Node, cases: list[Callable]) -> None:
    for case in cases:
        scene = Scene(shop, node)
        await case(scene)
        await servers.kill(scene.door)
        print(f"oscar: {case.__name__.replace('_', ' ')}", flush=True)
