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
from ._shop_call import paying_call, settle_call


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
        reply = await self.client._read(routes.SHOW_AVAILABLE, fields, timeout, None)
        return wire.read_offer(reply)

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
        call = wire.hold(cart, user, items, deals, ticket, note, keys, revision, wait)
        return wire.read_hold(await self.client._send(call, call.keys, timeout), call)

    async def release(
        self,
        cart: str,
        user: str | int,
        *,
        revision: int | None = None,
        timeout: float | None = None,
    ) -> shop.Released | shop.Paid | shop.Refused:
        """Like `Shop.release`."""
        call = wire.release(cart, user, revision)
        return wire.read_release(await self.client._send(call, call.keys, timeout))

    async def paying(
        self, reference: str, *, slow: bool = False, timeout: float | None = None
    ) -> shop.Kept | shop.Paid | shop.NotHeld:
        """Like `Shop.paying`."""
        return wire.read_notice(await self.client._send(paying_call(reference, slow), (), timeout))

    async def settle(
        self,
        reference: str,
        payment: str,
        *,
        keys: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> shop.Sold | shop.Returned | shop.Refund | shop.Unknown:
        """Like `Shop.settle`."""
        call = settle_call(reference, payment, keys)
        return wire.read_decision(await self.client._send(call, (), timeout))

    async def show(
        self, cart: str, *, timeout: float | None = None
    ) -> shop.HeldCart | shop.PaidCart | shop.WaitingCart | shop.EmptyCart:
        """Like `Shop.show`."""
        reply = await self.client._read(routes.SHOW_CART, {"cart": cart}, timeout, None)
        return wire.read_cart(reply)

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
        reply = await self.client._read(routes.RETURN_PURCHASE, fields, timeout, None)
        return wire.read_return(reply)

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
