"""The eight calls of a shop, for threads."""

from collections.abc import Callable, Iterable
from typing import Self, Unpack

from . import _routes as routes
from . import _shop_wire as wire
from . import shop
from ._consumer import Stop
from ._plain import Client
from ._request import Items
from ._settings import Options
from ._shop_call import paying_call, settle_call


class Shop:
    """Holds carts and settles their payments. Threads can share it. `sluice.shop` has the results.

    A call repeats itself for `timeout` seconds, and then raises a `SluiceError`. It is always safe
    to call it again.
    """

    def __init__(self, nodes: Client | str | Iterable[str], **options: Unpack[Options]) -> None:
        """Takes the arguments of `Client`, or such a client, which `close` then leaves open."""
        if isinstance(nodes, Client) and options:
            raise TypeError("a shop has the options of its client: pass them to the client")
        self.client = nodes if isinstance(nodes, Client) else Client(nodes, **options)
        """For all other calls."""
        self._owns_client = self.client is not nodes

    def offer(
        self, product: str | int, *, timeout: float | None = None
    ) -> shop.OnSale | shop.NotOnSale:
        """Says what a product's page shows to the public."""
        fields = {"product": product}
        return wire.read_offer(self.client._read(routes.SHOW_AVAILABLE, fields, timeout, None))

    def hold(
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
        """Holds exactly these items. Start a payment only after `Held`, and else show `message`.

        :param cart: The name of one purchase. Take a new one when it is paid.
        :param deals: The products whose items get their deal or a refusal, never the usual terms.
        :param ticket: The header `Sluice-Tickets` from a door, or a single ticket.
        :param note: Up to 256 bytes that `show` and `ItemSold` have.
        :param keys: Results of `buyer_key`, with one of each kind.
        :param revision: A number from 1 that you raise with each edit, so that an old call loses.
        :param wait: Enter the raffle or the waiting list, with one product. Then start a payment
            only after the event `CartOffered`.
        """
        call = wire.hold(cart, user, items, deals, ticket, note, keys, revision, wait)
        return wire.read_hold(self.client._send(call, timeout), call)

    def release(
        self,
        cart: str,
        user: str | int,
        *,
        revision: int | None = None,
        timeout: float | None = None,
    ) -> shop.Released | shop.Paid | shop.Refused:
        """Frees the units of a cart."""
        return wire.read_release(self.client._send(wire.release(cart, user, revision), timeout))

    def paying(
        self, reference: str, *, slow: bool = False, timeout: float | None = None
    ) -> shop.Kept | shop.Paid | shop.NotHeld:
        """Keeps the units while a payment is under way, as long as the drop's file allows.

        :param slow: Whether the payment takes days, as a bank transfer does.
        """
        return wire.read_notice(self.client._send(paying_call(reference, slow), timeout))

    def settle(
        self,
        reference: str,
        payment: str,
        *,
        keys: Iterable[str] | None = None,
        timeout: float | None = None,
    ) -> shop.Sold | shop.Returned | shop.Refund | shop.Unknown:
        """Decides whether a payment buys the goods of its reference. A repeat decides nothing anew.

        :param reference: Take it from your provider's record, and never from the browser.
        :param payment: The provider's id of the payment.
        :param keys: Results of `buyer_key`, such as that of the card.
        """
        return wire.read_decision(self.client._send(settle_call(reference, payment, keys), timeout))

    def show(
        self, cart: str, *, timeout: float | None = None
    ) -> shop.HeldCart | shop.PaidCart | shop.WaitingCart | shop.EmptyCart:
        """Reads a cart."""
        return wire.read_cart(self.client._read(routes.SHOW_CART, {"cart": cart}, timeout, None))

    def take_back(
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
        """Returns units of the reference that was paid. This needs the role `returns`.

        :param items: Default: all that are left.
        :param id: Names this return among all others, so that it counts once. `items` needs it.
        :param payment: The id of the payment that you have refunded. Unless it has bought the
            cart, nothing changes, and the result is `Refused`.
        :param failed_payment: The id of the payment, if it has failed after `Sold`. It never sells
            again, and the buyer can hold the same cart anew.
        :param write_off: Whether the units are not sold again.
        :param keep_limit: Whether they still count towards the limits of the buyer.
        """
        fields = wire.return_fields(
            reference, items, id, payment, failed_payment, write_off, keep_limit
        )
        return wire.read_return(self.client._read(routes.RETURN_PURCHASE, fields, timeout, None))

    def consume(
        self,
        group: str,
        handler: Callable[[shop.ShopEvent], object],
        *,
        member: int | None = None,
        stop: Stop | None = None,
        on_gap: Callable[[int, int], object] | None = None,
    ) -> None:
        """Passes each sale, return and refund to the handler, at least once.

        If the handler raises, its event comes again after a growing delay, until it succeeds.
        It leaves out the parts of bundles, trials and transfers. `Client.consume` has the options.
        A group with the kind `joined` also gets the offer or the loss of each cart that has waited.
        It goes on after a restore, whose catch-up lists the sales that have lost their events.
        """
        handle = wire.event_handler(handler)
        self.client.consume(
            group, handle, member=member, stop=stop, on_gap=on_gap, pass_restores=True
        )

    def close(self) -> None:
        """Closes the client, if the shop has made it."""
        if self._owns_client:
            self.client.close()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()
