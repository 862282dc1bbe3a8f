"""A node of an earlier release refuses each call of a purchase. The argument is its program."""

import asyncio
import sys

import pytest
import sluice
from sluice.testing import Server


async def check(url):
    async with sluice.AsyncShop(url, timeout=60) as shop:
        await shop.client.put_product("SHOE", stock=100)
        for call in (
            lambda cart: shop.hold(cart, "ada", {"SHOE": 1}),
            lambda cart: shop.hold(cart, "ada", {"SHOE": 1}, deals=["SHOE"]),
            lambda cart: shop.settle(cart, "pi_1"),
            shop.paying,
            shop.show,
            shop.take_back,
        ):
            # One call travels alone, and many in batches.
            for count in (1, 30):
                calls = (call(f"cart/{it}") for it in range(count))
                for error in await asyncio.gather(*calls, return_exceptions=True):
                    assert isinstance(error, sluice.Rejected), error
                    assert "upgrade all nodes to version 0.1.2" in str(error), error
        assert (await shop.offer("SHOE")).units == 100


with Server(sys.argv[1]) as server:
    asyncio.run(check(server.url))
    with sluice.Shop(server.url, timeout=60) as plain, pytest.raises(sluice.Rejected, match="upgrade"):
        plain.hold("cart", "ada", {"SHOE": 1})
