"""The `Shop` of each package: late copies of its holds, and payments whose units have come back."""

import asyncio
import itertools
import re
import tempfile
import time
from collections.abc import Callable
from dataclasses import dataclass

import wire
from driver import Driver
from proxy import Passage, delay, deliver, repeat_later
from servers import kill
from stage import PATIENT, Client, Stage, TooSlow, scenario

# The tag 0 says that a cart is new. The server has named any other one.
NAMED_TAG = re.compile(rb"(?s)\x03tag.[1-9]")
NUMBERS = itertools.count()


@dataclass
class Buyers:
    """Each has her own cart, and all make the same calls at the same time."""

    stage: Stage
    carts: list[str]

    async def send(self, shop: Client, size: str | None, *outcomes: str, **options: object) -> None:
        """Holds one unit of a size, or releases the cart."""
        if size:
            options["items"] = self.stage.items(1, f"{self.stage.name}-{size}")
        call = shop.shop_hold if size else shop.shop_release
        outcomes = outcomes or ("held" if size else "released",)
        await asyncio.gather(*(call(*outcomes, cart=it, user=it, **options) for it in self.carts))

    async def time_out(self, size: str, fault: Callable) -> None:
        self.stage.proxy.always("hold", fault)
        await self.send(await self.stage.hasty_client(), size, "outcome_unknown", "unavailable")
        if not self.stage.proxy.delayed:
            raise TooSlow

    async def keep(self, size: str | None) -> None:
        """Lets the late copies arrive, in both orders. Each cart must stay as it is."""
        proxy, before = self.stage.proxy, await self._show()
        for cart in before:
            assert cart["status"] == ("reserved" if size else "not_held"), cart
            assert not size or cart["items"][0]["product"] == f"{self.stage.name}-{size}", cart
        assert proxy.delayed
        proxy.delayed += proxy.delayed[::-1]
        await proxy.release()
        assert (after := await self._show()) == before, f"a late copy has made {after} of {before}"

    async def _show(self) -> list[dict]:
        return [await self.stage.ask("GET", f"carts/{it}") for it in self.carts]


async def delay_if_tagged(passage: Passage) -> bytes | None:
    return await (delay if NAMED_TAG.search(passage.message) else deliver)(passage)


async def undo_nothing(stage: Stage, first: Client, second: Client, count: int) -> None:
    def new_buyers() -> Buyers:
        stage.proxy.always("hold", repeat_later)
        return Buyers(stage, [f"{stage.name}-{next(NUMBERS)}" for _ in range(count)])

    # Each row has the cart so far, the hold at the first server, and her last word at the second.
    for before, hold, last in [
        (None, "small", None),
        (None, "small", "large"),
        ("small", "large", "small"),
        ("small", "large", None),
        ("small", "small", None),
        ("small", "small", "large"),
        ("small", None, "small"),
    ]:
        buyers = new_buyers()
        if before:
            await buyers.send(second, before)
        await buyers.send(first, hold)
        await buyers.send(second, last)
        await buyers.keep(last)

    buyers = new_buyers()
    await buyers.send(first, "raffled", "waiting", wait=True)
    await buyers.send(second, None)
    await buyers.keep(None)

    # Here the call has timed out, and no copy has arrived before her last word.
    for before, fault, last in [
        (None, delay, None),
        ("small", delay, "small"),
        ("small", delay_if_tagged, "small"),
    ]:
        buyers = new_buyers()
        if before:
            await buyers.send(second, before)
        await buyers.time_out("large", fault)
        await buyers.send(second, last)
        await buyers.keep(last)


async def send_late_copies(stage: Stage, count: int) -> None:
    for size in ("small", "large"):
        await stage.put(f"{stage.name}-{size}", stock=1000)
    with tempfile.NamedTemporaryFile("w", suffix=".toml") as file:
        file.write(f"""
            drop = "{stage.name}"
            opens = "{time.strftime("%FT%TZ", time.gmtime(time.time() + 86_400))}"
            products.{stage.name}-raffled.stock = 1
            waiting_list = {{ raffle_opens = "3d", answer_time = "1h" }}""")
        file.flush()
        await stage.nodes[0].command("apply", file.name, "--accept=offers")
    other = await Driver(stage.driver.name, stage.driver.command).start()
    try:
        first, second = await stage.client(), Client(other, stage.name)
        await second.open("", nodes=[stage.nodes[0].http], **PATIENT)
        await undo_nothing(stage, first, second, count)
    finally:
        await kill(other.process)


@scenario(http_only=True)
async def a_late_copy_of_a_hold_undoes_no_call_of_another_process(stage: Stage) -> None:
    await send_late_copies(stage, 1)


@scenario(http_only=True)
async def a_late_copy_of_a_batch_undoes_no_call_of_another_process(stage: Stage) -> None:
    await send_late_copies(stage, 8)


@scenario(http_only=True)
async def a_release_waits_for_a_hold_that_follows_a_tag(stage: Stage) -> None:
    async def release_meanwhile(passage: Passage) -> bytes:
        assert NAMED_TAG.search(passage.message), passage.message
        releases.append(asyncio.create_task(shop.shop_release("released", **buyer)))
        # A release that does not wait would arrive first.
        await asyncio.wait(releases, timeout=0.5)
        return await deliver(passage)

    shop, buyer, releases = await stage.client(), {"cart": stage.name, "user": "ada"}, []
    await shop.shop_hold("held", **buyer, items=stage.items(1))
    stage.proxy.plan("hold", [deliver, release_meanwhile])
    await shop.shop_hold("held", **buyer, items=stage.items(2))
    await releases[0]
    await stage.stock()


@scenario(http_only=True)
async def a_hold_follows_tags_until_its_timeout(stage: Stage) -> None:
    async def changed(passage: Passage) -> bytes:
        return wire.reply(passage.message, 409, {"status": 409, "code": "changed", "tag": str(2**32 - 1)})

    hold = {"cart": stage.name, "user": "ada", "items": stage.items(1)}
    stage.proxy.always("hold", changed)
    hasty = await stage.hasty_client()
    # The timeout can also come while a request is on its way.
    await hasty.shop_hold("unavailable", "outcome_unknown", **hold)
    await stage.stock()
    shop = await stage.client()
    stage.proxy.plan("hold", [changed] * 12)
    await shop.shop_hold("held", **hold)
    await stage.stock(held=1)


@scenario(http_only=True)
async def calls_that_race_for_a_cart_all_get_their_results(stage: Stage) -> None:
    shops = [await stage.client() for _ in range(8)]
    buyer = {"cart": stage.name, "user": "ada"}
    holds = (it.shop_hold("held", **buyer, items=stage.items(units)) for units, it in enumerate(shops, 1))
    assert len({it["reference"] for it in await asyncio.gather(*holds)}) == len(shops)


@scenario(http_only=True, since="0cc466a9")
async def a_failed_payment_and_a_complete_return_are_returned(stage: Stage) -> None:
    shop = await stage.client()
    for has_failed in (True, False):
        cart = f"{stage.name}-{has_failed}"
        held = await shop.shop_hold("held", cart=cart, user=cart, items=stage.items(2))
        payment = {"reference": held["reference"], "payment": "pi_1"}
        await shop.shop_settle("sold", **payment)
        failure = {"failed_payment": "pi_1"} if has_failed else {}
        await shop.shop_take_back("taken_back", reference=held["reference"], **failure)
        # Several calls share a batch.
        for count in (1, 8):
            settles = (shop.shop_settle("returned", **payment) for _ in range(count))
            for result in await asyncio.gather(*settles):
                assert result["order"] == held["order"] and result["message"], result
                assert result.get("payment_failed") == (None if stage.driver.release else has_failed)
    await stage.stock()
