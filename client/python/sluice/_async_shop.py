"""The eight calls of a shop, for asyncio."""

from collections.abc import Callable, Iterable
from typing import Self, Unpack

from . import _routes as routes
from . import _shop_wire as wire
from . import shop
from ._async import AsyncClient
from ._consumer import Stop
from ._request import Items
from ._settings import Options
from ._short_calls import HOLD_PURCHASE, SETTLE_PURCHASE


class AsyncShop:
    """Like `Shop`, with calls that you await. The handler of `consume` may be async."""

    def __init__(
        self, nodes: AsyncClient | str | Iterable[str], **options: Unpack[Options]
    ) -> None:
        """Takes the arguments of `AsyncClient`, or such a client, which `close` then leaves open."""
        if isinstance(nodes, AsyncClient) and options:
            raise TypeError("a shop has the options of its client: pass them to the client")
        self.client = nodes if isinstance(nodes, AsyncClient) else AsyncClient(nodes, **options)
        """For all other calls."""
        self._owns_client = self.client is not nodes

    async def offer(
        self, product: str | int, *, timeout: float | None = None
    ) -> shop.OnSale | shop.NotOnSale:
        """Like `Shop.offer`."""
        fields = {"product": product}
        return await self.client._make(
            routes.SHOW_AVAILABLE, fields, timeout, None, wire.read_offer
        )

    async def hold(
        self,
        cart: str,
        user: str | int,
        items: Items,
        *,
        deals: Iterable[str | int] = (),
        ticket: str | None = None,
        note: str | None = None,
        keys: Iterable[str] | None = None,
        revision: int | None = None,
        wait: bool = False,
        timeout: float | None = None,
    ) -> shop.Held | shop.Waiting | shop.Paid | shop.Refused:
        """Like `Shop.hold`."""
        fields = wire.release_fields(cart, user, revision)
        wire.add_hold_fields(fields, items, deals, ticket, note, keys, wait)
        return await self.client._make(HOLD_PURCHASE, fields, timeout, None, wire.read_hold)

    async def release(
        self,
        cart: str,
        user: str | int,
        *,
        revision: int | None = None,
        timeout: float | None = None,
    ) -> shop.Released | shop.Paid | shop.Refused:
        """Like `Shop.release`."""
        fields = wire.release_fields(cart, user, revision)
        return await self.client._make(HOLD_PURCHASE, fields, timeout, None, wire.read_release)

    async def paying(
        self, reference: str, *, slow: bool = False, timeout: float | None = None
    ) -> shop.Kept | shop.Paid | shop.NotHeld:
        """Like `Shop.paying`."""
        fields = {"reference": reference, "slow": slow}
        return await self.client._make(
            routes.ANNOUNCE_PAYMENT, fields, timeout, None, wire.read_notice
        )

    async def settle(
        self,
        reference: str,
        payment: str,
        *,
        keys: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> shop.Sold | shop.Returned | shop.Refund | shop.Unknown:
        """Like `Shop.settle`."""
        fields = wire.settle_fields(reference, payment, keys)
        return await self.client._make(SETTLE_PURCHASE, fields, timeout, None, wire.read_decision)

    async def show(
        self, cart: str, *, timeout: float | None = None
    ) -> shop.HeldCart | shop.PaidCart | shop.WaitingCart | shop.EmptyCart:
        """Like `Shop.show`."""
        return await self.client._make(
            routes.SHOW_CART, {"cart": cart}, timeout, None, wire.read_cart
        )

    async def take_back(
        self,
        reference: str,
        *,
        items: Items | None = None,
        id: str | None = None,
        payment: str | None = None,
        failed_payment: str | None = None,
        write_off: bool = False,
        keep_limit: bool = False,
        timeout: float | None = None,
    ) -> shop.TakenBack | shop.Refused:
        """Like `Shop.take_back`."""
        fields = wire.return_fields(
            reference, items, id, payment, failed_payment, write_off, keep_limit
        )
        return await self.client._make(
            routes.RETURN_PURCHASE, fields, timeout, None, wire.read_return
        )

    async def consume(
        self,
        group: str,
        handler: Callable[[shop.ShopEvent], object],
        *,
        member: int | None = None,
        stop: Stop | None = None,
        on_gap: Callable[[int, int], object] | None = None,
    ) -> None:
        """Like `Shop.consume`."""
        handle = wire.event_handler(handler)
        await self.client.consume(
            group, handle, member=member, stop=stop, on_gap=on_gap, pass_restores=True
        )

    async def close(self) -> None:
        """Like `Shop.close`."""
        if self._owns_client:
            await self.client.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.close()
