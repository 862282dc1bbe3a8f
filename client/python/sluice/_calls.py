# Do not edit: engine/client-generator/main.py writes this file from /openapi.json.

from abc import ABC, abstractmethod
from typing import Generic, TypeVar

from ._request import Items, Route

Result = TypeVar("Result")


class Calls(ABC, Generic[Result]):
    @abstractmethod
    def _call(self, route: Route, **fields: object) -> Result: ...

    def reserve(
        self,
        product: str | int,
        user: str | int,
        quantity: int = 1,
        *,
        id: str | None = None,
        ticket: str | None = None,
        hold_ms: int | None = None,
        note: str | None = None,
        note_base64: str | None = None,
    ) -> Result:
        """Hold units of a product for a user.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param user: The number of the user, or a name of up to 128 bytes.
        :param quantity: A number of units.
        :param id: Your own id. Default: a new one.
        :param ticket: An admission ticket.
        :param hold_ms: How long the hold lasts. Default: the hold time of the product.
        :param note: Up to 256 bytes that each event of the reservation has.
        :param note_base64: The note in base64, instead of `note`.
        """
        return self._call(
            Route("POST", "/v1/reservations", takes_id=True),
            product=product, user=user, quantity=quantity, id=id, ticket=ticket, hold_ms=hold_ms,
            note=note, note_base64=note_base64,
        )

    def basket(
        self,
        user: str | int,
        items: Items,
        *,
        id: str | None = None,
        ticket: str | None = None,
        hold_ms: int | None = None,
        note: str | None = None,
        note_base64: str | None = None,
        confirm: bool | None = None,
    ) -> Result:
        """Hold all items of a basket, or none.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param items: All items of the order. Items of one product count together.
        :param id: Your own id. Default: a new one.
        :param ticket: An admission ticket.
        :param hold_ms: How long the hold lasts. Default: the shortest hold time of the products.
        :param note: Up to 256 bytes that each event of the reservation has.
        :param note_base64: The note in base64, instead of `note`.
        :param confirm: Whether the units are sold at once.
        """
        return self._call(
            Route("POST", "/v1/baskets", takes_id=True),
            user=user, items=items, id=id, ticket=ticket, hold_ms=hold_ms, note=note,
            note_base64=note_base64, confirm=confirm,
        )

    def extend(
        self,
        id: str,
        deadline_ms: int,
    ) -> Result:
        """Move the deadline of a hold to a later time.

        :param deadline_ms: When the hold expires at the earliest.
        """
        return self._call(
            Route("POST", "/v1/reservations/{id}/extend", takes_id=False),
            id=id, deadline_ms=deadline_ms,
        )

    def change(
        self,
        id: str,
        user: str | int,
        items: Items,
        version: int,
        *,
        ticket: str | None = None,
        note: str | None = None,
        note_base64: str | None = None,
        confirm: bool | None = None,
    ) -> Result:
        """Replace the items of a hold.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param items: All items of the order. Items of one product count together.
        :param version: Higher than that of each earlier change, also a refused one. A new basket
        has version 1.
        :param ticket: An admission ticket.
        :param note: Up to 256 bytes that each event of the reservation has.
        :param note_base64: The note in base64, instead of `note`.
        :param confirm: Whether the units are sold at once.
        """
        return self._call(
            Route("PUT", "/v1/reservations/{id}/items", takes_id=False),
            id=id, user=user, items=items, version=version, ticket=ticket, note=note,
            note_base64=note_base64, confirm=confirm,
        )

    def confirm(
        self,
        id: str,
        *,
        version: int | None = None,
    ) -> Result:
        """Sell the units of a reservation.

        :param version: The version that was paid. If the order has another one, nothing is sold.
        Default: any.
        """
        return self._call(
            Route("POST", "/v1/reservations/{id}/confirm", takes_id=False),
            id=id, version=version,
        )

    def cancel(
        self,
        id: str,
        *,
        reason: int | None = None,
    ) -> Result:
        """Free the units of a reservation.

        :param reason: A code that your application defines.
        """
        return self._call(
            Route("POST", "/v1/reservations/{id}/cancel", takes_id=False),
            id=id, reason=reason,
        )

    def resolve(
        self,
        id: str,
    ) -> Result:
        """Return the outcome of an id, or block an id that has none.

        """
        return self._call(
            Route("POST", "/v1/reservations/{id}/resolve", takes_id=False),
            id=id,
        )

    def return_units(
        self,
        order: str,
        *,
        id: str | None = None,
        items: Items | None = None,
        user: str | int | None = None,
        write_off: bool | None = None,
        keep_limit: bool | None = None,
    ) -> Result:
        """Take sold units back.

        :param order: The id of the confirmed reservation or basket.
        :param id: Your own id. Default: a new one.
        :param items: What comes back. Default: all units that are left.
        :param user: The buyer. A return after the return period needs this, and `items`.
        :param write_off: Whether the units leave the stock, instead of being sold again.
        :param keep_limit: Whether the units still count towards the limits of the buyer.
        """
        return self._call(
            Route("POST", "/v1/returns", takes_id=True),
            order=order, id=id, items=items, user=user, write_off=write_off, keep_limit=keep_limit,
        )

    def ticket(
        self,
        sale: str,
        user: str | int,
        *,
        tier: int | None = None,
        valid_ms: int | None = None,
        single_use: bool | None = None,
        key: int | None = None,
    ) -> Result:
        """Issue a ticket for a sale that has no line.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param tier: The tier of the user. 0 = none.
        :param valid_ms: How long the ticket is valid.
        :param single_use: Whether the ticket names a new reservation id.
        :param key: The id of the key that signs. Default: the highest id.
        """
        return self._call(
            Route("POST", "/v1/sales/{sale}/tickets", takes_id=False),
            sale=sale, user=user, tier=tier, valid_ms=valid_ms, single_use=single_use, key=key,
        )

    def join(
        self,
        sale: str,
        user: str | int,
        *,
        tier: int | None = None,
    ) -> Result:
        """Add a user to the line of a sale.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param tier: The tier of the user. 0 = none.
        """
        return self._call(
            Route("POST", "/v1/sales/{sale}/line/join", takes_id=False),
            sale=sale, user=user, tier=tier,
        )

    def claim(
        self,
        sale: str,
        user: str | int,
        place: str,
        *,
        quantity: int | None = None,
        items: Items | None = None,
        all: bool | None = None,
    ) -> Result:
        """Present a place: the status is admitted, or queueing while the user waits.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param place: The signed proof of a join.
        :param quantity: The wanted units of any products, if there are no items.
        :param items: The wanted products. The units of the ticket are the first ones of this list.
        :param all: Whether the user waits until the line has all items.
        """
        return self._call(
            Route("POST", "/v1/sales/{sale}/line/claim", takes_id=False),
            sale=sale, user=user, place=place, quantity=quantity, items=items, all=all,
        )

    def leave(
        self,
        sale: str,
        user: str | int,
        place: str,
    ) -> Result:
        """Give back the unused ticket of a place, or withdraw its claim.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param place: The signed proof of a join.
        """
        return self._call(
            Route("POST", "/v1/sales/{sale}/line/leave", takes_id=False),
            sale=sale, user=user, place=place,
        )
