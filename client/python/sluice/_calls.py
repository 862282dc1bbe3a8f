# Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.

from abc import ABC, abstractmethod
from collections.abc import Iterable

from . import _routes as routes
from ._request import Fields, Items, Route
from ._types import EventKind


class Calls[Result](ABC):
    """The calls that return an `Answer`.

    Each call takes a `timeout` in seconds instead of that of the client, and a `traceparent`
    instead of that of the current span.
    """

    @abstractmethod
    def _call(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Result: ...

    def show_reservation(
        self,
        id: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Read the first item of an order, or the outcome of a return or a stock change.

        :param id: The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
        """
        fields: Fields = {
            "id": id,
        }
        return self._call(routes.SHOW_RESERVATION, fields, timeout, traceparent)

    def extend(
        self,
        id: str,
        deadline_ms: int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """For staff: move the deadline of a hold to a later time.

        :param id: The id of the order, such as `cart-7#1`.
        :param deadline_ms: When the hold expires at the earliest.
        """
        fields: Fields = {
            "id": id, "deadline_ms": deadline_ms,
        }
        return self._call(routes.EXTEND, fields, timeout, traceparent)

    def cancel(
        self,
        id: str,
        *,
        reason: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """For staff: end a hold, so that no payment can buy it.

        :param id: The id of the order, such as `cart-7#1`.
        :param reason: A code that your application defines.
        """
        fields: Fields = {
            "id": id, "reason": reason,
        }
        return self._call(routes.CANCEL, fields, timeout, traceparent)

    def return_units(
        self,
        order: str,
        *,
        id: str | None = None,
        items: Items | None = None,
        user: str | int | None = None,
        write_off: bool | None = None,
        keep_limit: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """For staff: take back sold units by the id of their order.

        :param order: The id of the sold order.
        :param id: Your own id. Default: a new one.
        :param items: What comes back. Default: all units that are left.
        :param user: The buyer. A return after the return period needs this, and `items`.
        :param write_off: Whether the units leave the stock, instead of being sold again.
        :param keep_limit: Whether the units still count towards the limits of the buyer.
        """
        fields: Fields = {
            "order": order, "id": id, "items": items, "user": user, "write_off": write_off,
            "keep_limit": keep_limit,
        }
        return self._call(routes.RETURN_UNITS, fields, timeout, traceparent)

    def exchange(
        self,
        order: str,
        new_items: Items,
        *,
        id: str | None = None,
        items: Items | None = None,
        user: str | int | None = None,
        write_off: bool | None = None,
        after_closing: bool | None = None,
        staff_reason: str | None = None,
        keys: Iterable[str] | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Take sold units back, and sell others to their buyer in the same step.

        :param order: The id of the sold order.
        :param new_items: What the buyer gets instead.
        :param id: Your own id. Default: a new one.
        :param items: What comes back. Default: all units that are left.
        :param user: The buyer. The exchange fails if the order belongs to somebody else.
        :param write_off: Whether the old units leave the stock, instead of being sold again.
        :param after_closing: Whether the new items may be of a drop that has closed.
        :param staff_reason: Why staff pass the waiting room, the times, the quota and the limits,
        in up to 200 bytes.
        :param keys: Hashes of a card or an address, with one of each kind.
        """
        fields: Fields = {
            "order": order, "new_items": new_items, "id": id, "items": items, "user": user,
            "write_off": write_off, "after_closing": after_closing, "staff_reason": staff_reason,
            "keys": keys,
        }
        return self._call(routes.EXCHANGE, fields, timeout, traceparent)

    def staff_order(
        self,
        user: str | int,
        items: Items,
        staff_reason: str,
        *,
        id: str | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Sell units past the waiting room, the times, the quota and the limits.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param items: What the customer gets.
        :param staff_reason: Why staff pass the waiting room, the times, the quota and the limits,
        in up to 200 bytes.
        :param id: Your own id. Default: a new one.
        """
        fields: Fields = {
            "user": user, "items": items, "staff_reason": staff_reason, "id": id,
        }
        return self._call(routes.STAFF_ORDER, fields, timeout, traceparent)

    def transfer(
        self,
        order: str,
        to: str,
        *,
        id: str | None = None,
        items: Items | None = None,
        user: str | int | None = None,
        keep_limit: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Give sold units to another user.

        :param order: The id of the sold order.
        :param to: The new owner.
        :param id: Your own id. Default: a new one.
        :param items: What the new owner gets. Default: all units that are left.
        :param user: The giver. The transfer fails if the order belongs to somebody else.
        :param keep_limit: Whether the units still count towards the limits of the giver. Default:
        true.
        """
        fields: Fields = {
            "order": order, "to": to, "id": id, "items": items, "user": user,
            "keep_limit": keep_limit,
        }
        return self._call(routes.TRANSFER, fields, timeout, traceparent)

    def explain_purchase(
        self,
        user: str | int,
        product: str | int,
        *,
        quantity: int | None = None,
        tier: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Say whether a user can buy a product now, and take nothing.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param quantity: A number of units.
        :param tier: The tier of the user. 0 = none.
        """
        fields: Fields = {
            "user": user, "product": product, "quantity": quantity, "tier": tier,
        }
        return self._call(routes.EXPLAIN_PURCHASE, fields, timeout, traceparent)

    def put_product(
        self,
        product: str | int,
        stock: int,
        *,
        per_user_limit: int | None = None,
        hold_ms: int | None = None,
        opens_ms: int | None = None,
        closes_ms: int | None = None,
        late_confirms: bool | None = None,
        hold_age_ms_max: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Create a product, or change its terms.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param stock: The units of a new product.
        :param per_user_limit: The most units for one user. 0 = no limit.
        :param hold_ms: How long a hold lasts.
        :param opens_ms: When selling starts.
        :param closes_ms: When selling ends. 0 = never.
        :param late_confirms: Whether a new hold can be sold after it has expired.
        :param hold_age_ms_max: The longest time from the start of a hold to its deadline. 0 = twice
        `hold_ms`.
        """
        fields: Fields = {
            "product": product, "stock": stock, "per_user_limit": per_user_limit,
            "hold_ms": hold_ms, "opens_ms": opens_ms, "closes_ms": closes_ms,
            "late_confirms": late_confirms, "hold_age_ms_max": hold_age_ms_max,
        }
        return self._call(routes.PUT_PRODUCT, fields, timeout, traceparent)

    def change_terms(
        self,
        product: str | int,
        *,
        per_user_limit: int | None = None,
        hold_ms: int | None = None,
        opens_ms: int | None = None,
        closes_ms: int | None = None,
        late_confirms: bool | None = None,
        hold_age_ms_max: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Change the terms of a product.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param per_user_limit: The most units for one user. 0 = no limit.
        :param hold_ms: How long a hold lasts.
        :param opens_ms: When selling starts.
        :param closes_ms: When selling ends. 0 = never.
        :param late_confirms: Whether a new hold can be sold after it has expired.
        :param hold_age_ms_max: The longest time from the start of a hold to its deadline. 0 = twice
        `hold_ms`.
        """
        fields: Fields = {
            "product": product, "per_user_limit": per_user_limit, "hold_ms": hold_ms,
            "opens_ms": opens_ms, "closes_ms": closes_ms, "late_confirms": late_confirms,
            "hold_age_ms_max": hold_age_ms_max,
        }
        return self._call(routes.CHANGE_TERMS, fields, timeout, traceparent)

    def restock(
        self,
        product: str | int,
        quantity: int,
        *,
        id: str | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Add units.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param quantity: A number of units.
        :param id: Your own id. Default: a new one.
        """
        fields: Fields = {
            "product": product, "quantity": quantity, "id": id,
        }
        return self._call(routes.RESTOCK, fields, timeout, traceparent)

    def deliver(
        self,
        product: str | int,
        delivery: str,
        quantity: int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Add the units of a delivery, unless the product has ever got them.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param delivery: The id of the delivery, such as the number of its note.
        :param quantity: A number of units.
        """
        fields: Fields = {
            "product": product, "delivery": delivery, "quantity": quantity,
        }
        return self._call(routes.DELIVER, fields, timeout, traceparent)

    def write_off(
        self,
        product: str | int,
        quantity: int,
        *,
        id: str | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Remove free units.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param quantity: A number of units.
        :param id: Your own id. Default: a new one.
        """
        fields: Fields = {
            "product": product, "quantity": quantity, "id": id,
        }
        return self._call(routes.WRITE_OFF, fields, timeout, traceparent)

    def set_count(
        self,
        product: str | int,
        units: int,
        *,
        id: str | None = None,
        taken_ms: int | None = None,
        unshipped: int | None = None,
        accepted_loss: int | None = None,
        accept: str | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Set the unsold units.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param units: The counted units, including the held ones.
        :param id: Your own id. Default: a new one.
        :param taken_ms: When the units were counted, or 0 for now. Later sales are subtracted. A
        product with sales needs it.
        :param unshipped: How many of the counted units were sold, but not shipped. They do not
        become free.
        :param accepted_loss: The units that it may write off, if they are a large part of the
        stock.
        :param accept: The codes of the doubts that you accept, with commas between them.
        """
        fields: Fields = {
            "product": product, "units": units, "id": id, "taken_ms": taken_ms,
            "unshipped": unshipped, "accepted_loss": accepted_loss, "accept": accept,
        }
        return self._call(routes.SET_COUNT, fields, timeout, traceparent)

    def preview_count(
        self,
        product: str | int,
        units: int,
        *,
        taken_ms: int | None = None,
        unshipped: int | None = None,
        accepted_loss: int | None = None,
        accept: str | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Return what a count would do, and change nothing.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param units: The counted units, including the held ones.
        :param taken_ms: When the units were counted, or 0 for now. Later sales are subtracted. A
        product with sales needs it.
        :param unshipped: How many of the counted units were sold, but not shipped. They do not
        become free.
        :param accepted_loss: The units that it may write off, if they are a large part of the
        stock.
        :param accept: The codes of the doubts that you accept, with commas between them.
        """
        fields: Fields = {
            "product": product, "units": units, "taken_ms": taken_ms, "unshipped": unshipped,
            "accepted_loss": accepted_loss, "accept": accept,
        }
        return self._call(routes.PREVIEW_COUNT, fields, timeout, traceparent)

    def seal(
        self,
        product: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Promise that a product is never restocked.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        """
        fields: Fields = {
            "product": product,
        }
        return self._call(routes.SEAL, fields, timeout, traceparent)

    def retire(
        self,
        product: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Stop selling a product permanently.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        """
        fields: Fields = {
            "product": product,
        }
        return self._call(routes.RETIRE, fields, timeout, traceparent)

    def reuse_name(
        self,
        product: str | int,
        stock: int,
        *,
        per_user_limit: int | None = None,
        hold_ms: int | None = None,
        opens_ms: int | None = None,
        closes_ms: int | None = None,
        late_confirms: bool | None = None,
        hold_age_ms_max: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Create a product with the name of a retired one.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param stock: The units of a new product.
        :param per_user_limit: The most units for one user. 0 = no limit.
        :param hold_ms: How long a hold lasts.
        :param opens_ms: When selling starts.
        :param closes_ms: When selling ends. 0 = never.
        :param late_confirms: Whether a new hold can be sold after it has expired.
        :param hold_age_ms_max: The longest time from the start of a hold to its deadline. 0 = twice
        `hold_ms`.
        """
        fields: Fields = {
            "product": product, "stock": stock, "per_user_limit": per_user_limit,
            "hold_ms": hold_ms, "opens_ms": opens_ms, "closes_ms": closes_ms,
            "late_confirms": late_confirms, "hold_age_ms_max": hold_age_ms_max,
        }
        return self._call(routes.REUSE_NAME, fields, timeout, traceparent)

    def set_draws(
        self,
        product: str | int,
        *,
        draws: Items | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Set the products on which a product draws.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param draws: What each unit of the product also takes. Default: nothing.
        """
        fields: Fields = {
            "product": product, "draws": draws,
        }
        return self._call(routes.SET_DRAWS, fields, timeout, traceparent)

    def set_return_terms(
        self,
        product: str | int,
        *,
        period_ms: int | None = None,
        allow_unverified: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Change how long the returns of a product are checked.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param period_ms: How long after its sale the return of an order is checked against it.
        :param allow_unverified: Whether units can come back although their order is forgotten.
        """
        fields: Fields = {
            "product": product, "period_ms": period_ms, "allow_unverified": allow_unverified,
        }
        return self._call(routes.SET_RETURN_TERMS, fields, timeout, traceparent)

    def pause_drop(
        self,
        drop: str,
        *,
        message: str | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Stop the new orders of a drop.

        :param drop: The name of the drop.
        :param message: What buyers are told about the pause, in up to 200 bytes.
        """
        fields: Fields = {
            "drop": drop, "message": message,
        }
        return self._call(routes.PAUSE_DROP, fields, timeout, traceparent)

    def resume_drop(
        self,
        drop: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """End the pause of a drop.

        :param drop: The name of the drop.
        """
        fields: Fields = {
            "drop": drop,
        }
        return self._call(routes.RESUME_DROP, fields, timeout, traceparent)

    def call_off_drop(
        self,
        drop: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """End a drop for good, and cancel its holds.

        :param drop: The name of the drop.
        """
        fields: Fields = {
            "drop": drop,
        }
        return self._call(routes.CALL_OFF_DROP, fields, timeout, traceparent)

    def remove_sale(
        self,
        sale: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Remove a drop or a stored sale with its keys.

        :param sale: The name of the drop.
        """
        fields: Fields = {
            "sale": sale,
        }
        return self._call(routes.REMOVE_SALE, fields, timeout, traceparent)

    def add_sale_key(
        self,
        sale: str,
        key: int,
        secret: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Add a ticket key.

        :param sale: The name of the drop.
        :param key: The id of a ticket key.
        :param secret: 32 random bytes.
        """
        fields: Fields = {
            "sale": sale, "key": key, "secret": secret,
        }
        return self._call(routes.ADD_SALE_KEY, fields, timeout, traceparent)

    def remove_sale_key(
        self,
        sale: str,
        key: int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Remove a ticket key.

        :param sale: The name of the drop.
        :param key: The id of a ticket key.
        """
        fields: Fields = {
            "sale": sale, "key": key,
        }
        return self._call(routes.REMOVE_SALE_KEY, fields, timeout, traceparent)

    def ticket(
        self,
        sale: str,
        user: str | int,
        *,
        tier: int | None = None,
        valid_ms: int | None = None,
        single_use: bool | None = None,
        key: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Issue a ticket for a drop that has no waiting room.

        :param sale: The name of the drop.
        :param user: The number of the user, or a name of up to 128 bytes.
        :param tier: The tier of the user. 0 = none.
        :param valid_ms: How long the ticket is valid.
        :param single_use: Whether the ticket serves only one hold of a cart.
        :param key: The id of the key that signs. Default: the highest id.
        """
        fields: Fields = {
            "sale": sale, "user": user, "tier": tier, "valid_ms": valid_ms,
            "single_use": single_use, "key": key,
        }
        return self._call(routes.TICKET, fields, timeout, traceparent)

    def put_ban(
        self,
        user: str | int,
        *,
        until_ms: int | None = None,
        reason: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Ban a user, or replace the terms of the ban.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param until_ms: When the ban ends. Default: 0 = never.
        :param reason: A code that your application defines.
        """
        fields: Fields = {
            "user": user, "until_ms": until_ms, "reason": reason,
        }
        return self._call(routes.PUT_BAN, fields, timeout, traceparent)

    def remove_ban(
        self,
        user: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Remove the ban of a user.

        :param user: The number of the user, or a name of up to 128 bytes.
        """
        fields: Fields = {
            "user": user,
        }
        return self._call(routes.REMOVE_BAN, fields, timeout, traceparent)

    def forget_user(
        self,
        user: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Remove the name, the notes and the keys of a user, and tell the order systems.

        :param user: The number of the user, or a name of up to 128 bytes.
        """
        fields: Fields = {
            "user": user,
        }
        return self._call(routes.FORGET_USER, fields, timeout, traceparent)

    def join(
        self,
        sale: str,
        user: str | int,
        *,
        tier: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Add a user to a waiting room.

        :param sale: The name of the drop.
        :param user: The number of the user, or a name of up to 128 bytes.
        :param tier: The tier of the user. 0 = none.
        """
        fields: Fields = {
            "sale": sale, "user": user, "tier": tier,
        }
        return self._call(routes.JOIN, fields, timeout, traceparent)

    def claim(
        self,
        sale: str,
        user: str | int,
        place: str,
        *,
        quantity: int | None = None,
        items: Items | None = None,
        all: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Present a place: the status is admitted, or queueing while the user waits.

        :param sale: The name of the drop.
        :param user: The number of the user, or a name of up to 128 bytes.
        :param place: The signed proof of a join.
        :param quantity: The wanted units of any products, if there are no items.
        :param items: The wanted products. The units of the ticket are the first ones of this list.
        :param all: Whether the user waits until the waiting room has all items.
        """
        fields: Fields = {
            "sale": sale, "user": user, "place": place, "quantity": quantity, "items": items,
            "all": all,
        }
        return self._call(routes.CLAIM, fields, timeout, traceparent)

    def bind_ticket(
        self,
        ticket: str,
        user: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Move the unused ticket of a waiting room to a user, and return the ticket of this user.

        :param ticket: The ticket of a waiting room. It names the drop.
        :param user: The number of the user, or a name of up to 128 bytes.
        """
        fields: Fields = {
            "ticket": ticket, "user": user,
        }
        return self._call(routes.BIND_TICKET, fields, timeout, traceparent)

    def move_place(
        self,
        sale: str,
        user: str | int,
        place: str,
        to: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Give a place to another user, such as a guest's to the account.

        :param sale: The name of the drop.
        :param user: The present holder, such as the session of a guest.
        :param place: The signed proof of a join.
        :param to: The new holder.
        """
        fields: Fields = {
            "sale": sale, "user": user, "place": place, "to": to,
        }
        return self._call(routes.MOVE_PLACE, fields, timeout, traceparent)

    def leave(
        self,
        sale: str,
        user: str | int,
        place: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Give back the unused ticket of a place, or withdraw its claim.

        :param sale: The name of the drop.
        :param user: The number of the user, or a name of up to 128 bytes.
        :param place: The signed proof of a join.
        """
        fields: Fields = {
            "sale": sale, "user": user, "place": place,
        }
        return self._call(routes.LEAVE, fields, timeout, traceparent)

    def put_beacon_value(
        self,
        sale: str,
        value: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Pass the value of the announced beacon to a waiting room.

        :param sale: The name of the drop.
        :param value: The value that the beacon's source has published.
        """
        fields: Fields = {
            "sale": sale, "value": value,
        }
        return self._call(routes.PUT_BEACON_VALUE, fields, timeout, traceparent)

    def accept_exchanges(
        self,
        group: str,
        *,
        accepts: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Say that the consumers of a group understand exchanges and transfers.

        :param group: The name of the consumer group.
        :param accepts: Whether its consumers read `part_of`. Default: true.
        """
        fields: Fields = {
            "group": group, "accepts": accepts,
        }
        return self._call(routes.ACCEPT_EXCHANGES, fields, timeout, traceparent)

    def join_group(
        self,
        group: str,
        member: int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Join a consumer group.

        :param group: The name of the consumer group.
        :param member: A number that only this process uses in the group.
        """
        fields: Fields = {
            "group": group, "member": member,
        }
        return self._call(routes.JOIN_GROUP, fields, timeout, traceparent)

    def leave_group(
        self,
        group: str,
        member: int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Leave a consumer group.

        :param group: The name of the consumer group.
        :param member: A number that only this process uses in the group.
        """
        fields: Fields = {
            "group": group, "member": member,
        }
        return self._call(routes.LEAVE_GROUP, fields, timeout, traceparent)

    def ack(
        self,
        group: str,
        receipt: str,
        *,
        upto: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Acknowledge a batch.

        :param group: The name of the consumer group.
        :param receipt: Identifies a batch.
        :param upto: Acknowledge only the events up to this sequence.
        """
        fields: Fields = {
            "group": group, "receipt": receipt, "upto": upto,
        }
        return self._call(routes.ACK, fields, timeout, traceparent)

    def nak(
        self,
        group: str,
        receipt: str,
        sequence: int,
        *,
        cause: int | None = None,
        permanent: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Report that an event could not be processed.

        :param group: The name of the consumer group.
        :param receipt: Identifies a batch.
        :param sequence: The sequence of the event.
        :param cause: A code of your own for the dead letter.
        :param permanent: Whether the event becomes a dead letter at once.
        """
        fields: Fields = {
            "group": group, "receipt": receipt, "sequence": sequence, "cause": cause,
            "permanent": permanent,
        }
        return self._call(routes.NAK, fields, timeout, traceparent)

    def create_pool(
        self,
        group: str,
        *,
        start_after: int | None = None,
        kinds: Iterable[EventKind] | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Create a pool, unless it exists.

        :param group: The name of the consumer group.
        :param start_after: The pool gets the events after this sequence. Default: 0.
        :param kinds: The kinds of events for the pool. Default: all.
        """
        fields: Fields = {
            "group": group, "start_after": start_after, "kinds": kinds,
        }
        return self._call(routes.CREATE_POOL, fields, timeout, traceparent)

    def ack_events(
        self,
        group: str,
        sequences: Iterable[int],
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Result:
        """Acknowledge single events of a pool.

        :param group: The name of the consumer group.
        :param sequences: The sequences of the events.
        """
        fields: Fields = {
            "group": group, "sequences": sequences,
        }
        return self._call(routes.ACK_EVENTS, fields, timeout, traceparent)
