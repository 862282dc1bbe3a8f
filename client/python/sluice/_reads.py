# Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.

from abc import ABC, abstractmethod
from collections.abc import Iterable
from functools import partial

from . import _routes as routes
from ._listing import Listing
from ._reply import Reply
from ._request import Fields, Route
from ._types import (
    Availability,
    Ban,
    Draw,
    DropPlan,
    DropResults,
    DropState,
    EventBatch,
    EventKind,
    Group,
    Line,
    Order,
    Product,
    Reservation,
    ReturnTerms,
    Sale,
    TakenEvents,
    Turn,
)


class Reads(ABC):
    """The calls that return a record or a list. A refusal raises `Rejected`."""

    @abstractmethod
    def _read(
        self, route: Route, fields: Fields, timeout: float | None, traceparent: str | None
    ) -> Reply: ...

    def show_order(
        self,
        id: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Order | None:
        """Read an order with all its items. `None` if it does not exist.

        :param id: The id of an order or of a stock change: a UUID, or a text of up to 128 bytes.
        """
        fields: Fields = {
            "id": id,
        }
        reply = self._read(routes.SHOW_ORDER, fields, timeout, traceparent)
        return reply.record_or_none(Order)

    def list_user_reservations(
        self,
        user: str | int,
        *,
        product: str | int | None = None,
        state: str | None = None,
        limit_of: str | None = None,
        page_size: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Listing[Reservation]:
        """List the ordered items of a user.

        :param user: The number of the user, or a name of up to 128 bytes.
        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param state: Only the items in this state. `reserved` is the same as `held`, and
        `confirmed` means sold.
        :param limit_of: Only the products that share a limit for each user with this one.
        :param page_size: How many entries one request fetches.
        """
        fields: Fields = {
            "user": user, "product": product, "state": state, "limit_of": limit_of,
            "limit": page_size,
        }
        read = partial(self._read, routes.LIST_USER_RESERVATIONS, fields, timeout, traceparent)
        return Listing(Reservation, "reservations", "cursor", fields, read)

    def list_products(
        self,
        *,
        page_size: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Listing[Product]:
        """List products.

        :param page_size: How many entries one request fetches.
        """
        fields: Fields = {
            "limit": page_size,
        }
        read = partial(self._read, routes.LIST_PRODUCTS, fields, timeout, traceparent)
        return Listing(Product, "products", "from", fields, read)

    def show_product(
        self,
        product: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Product | None:
        """Read a product. `None` if it does not exist.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        """
        fields: Fields = {
            "product": product,
        }
        reply = self._read(routes.SHOW_PRODUCT, fields, timeout, traceparent)
        return reply.record_or_none(Product)

    def show_available(
        self,
        product: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Availability | None:
        """Read the available units for display, at most 1 s old. `None` if it does not exist.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        """
        fields: Fields = {
            "product": product,
        }
        reply = self._read(routes.SHOW_AVAILABLE, fields, timeout, traceparent)
        return reply.record_or_none(Availability)

    def list_draws(
        self,
        product: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Listing[Draw]:
        """List the products on which a product draws.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        """
        fields: Fields = {
            "product": product,
        }
        read = partial(self._read, routes.LIST_DRAWS, fields, timeout, traceparent)
        return Listing(Draw, "draws", "", fields, read)

    def show_return_terms(
        self,
        product: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> ReturnTerms | None:
        """Read the return terms of a product. `None` if it does not exist.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        """
        fields: Fields = {
            "product": product,
        }
        reply = self._read(routes.SHOW_RETURN_TERMS, fields, timeout, traceparent)
        return reply.record_or_none(ReturnTerms)

    def list_product_reservations(
        self,
        product: str | int,
        *,
        state: str | None = None,
        page_size: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Listing[Reservation]:
        """List the ordered items of a product.

        :param product: The number of the product, or its name of up to 128 bytes, such as a SKU.
        :param state: Only the items in this state. `reserved` is the same as `held`, and
        `confirmed` means sold.
        :param page_size: How many entries one request fetches.
        """
        fields: Fields = {
            "product": product, "state": state, "limit": page_size,
        }
        read = partial(self._read, routes.LIST_PRODUCT_RESERVATIONS, fields, timeout, traceparent)
        return Listing(Reservation, "reservations", "cursor", fields, read)

    def show_drop(
        self,
        drop: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> DropState | None:
        """Read the state of a drop, with its current and next slot, from the node's cache. `None`
        if it does not exist.

        :param drop: The name of the drop.
        """
        fields: Fields = {
            "drop": drop,
        }
        reply = self._read(routes.SHOW_DROP, fields, timeout, traceparent)
        return reply.record_or_none(DropState)

    def show_drop_results(
        self,
        drop: str,
        *,
        slot_ms: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> DropResults | None:
        """Read what a drop has sold. `None` if it does not exist.

        :param drop: The name of the drop.
        :param slot_ms: Only the round or the trial with this `slot_ms`. Default: all rounds,
        without the trials.
        """
        fields: Fields = {
            "drop": drop, "slot_ms": slot_ms,
        }
        reply = self._read(routes.SHOW_DROP_RESULTS, fields, timeout, traceparent)
        return reply.record_or_none(DropResults)

    def show_turn(
        self,
        drop: str,
        user: str | int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Turn | None:
        """Read what has become of the last ticket that a waiting room has given to a user. `None`
        if it does not exist.

        :param drop: The name of the drop.
        :param user: The user whom the ticket names. A cart can have another.
        """
        fields: Fields = {
            "drop": drop, "user": user,
        }
        reply = self._read(routes.SHOW_TURN, fields, timeout, traceparent)
        return reply.record_or_none(Turn)

    def apply_drop(
        self,
        file: str,
        *,
        sheet_base64: str | None = None,
        dry_run: bool | None = None,
        accepted_loss: int | None = None,
        accept: str | None = None,
        overwrite: bool | None = None,
        prune: bool | None = None,
        change_stock: bool | None = None,
        reopen: bool | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> DropPlan:
        """Make the cluster match the file of a drop, or only return the plan.

        :param file: The file of a drop: a text of TOML or JSON, or an object with its keys.
        :param sheet_base64: Its stock file, of up to 16 MiB, in base64.
        :param dry_run: Only return the plan.
        :param accepted_loss: The units that the plan may write off, if it has a `large_loss`.
        :param accept: The codes of the doubts that you accept, with commas between them.
        :param overwrite: Let the file undo the settings that staff have changed.
        :param prune: Remove the products, the waiting room and the waiting list that the file
        lacks.
        :param change_stock: Give existing products the stock of the file. A count without
        `taken_at` is then of now.
        :param reopen: Change a drop that has ended, and open it again.
        """
        fields: Fields = {
            "file": file, "sheet_base64": sheet_base64, "dry_run": dry_run,
            "accepted_loss": accepted_loss, "accept": accept, "overwrite": overwrite,
            "prune": prune, "change_stock": change_stock, "reopen": reopen,
        }
        reply = self._read(routes.APPLY_DROP, fields, timeout, traceparent)
        return reply.record(DropPlan)

    def show_sale(
        self,
        sale: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Sale | None:
        """Read the times, the rates and the ticket keys of a drop or a stored sale. `None` if it
        does not exist.

        :param sale: The name of the drop.
        """
        fields: Fields = {
            "sale": sale,
        }
        reply = self._read(routes.SHOW_SALE, fields, timeout, traceparent)
        return reply.record_or_none(Sale)

    def list_bans(
        self,
        *,
        user: str | int | None = None,
        page_size: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Listing[Ban]:
        """List the bans in force.

        :param user: Only the ban of this user.
        :param page_size: How many entries one request fetches.
        """
        fields: Fields = {
            "user": user, "limit": page_size,
        }
        read = partial(self._read, routes.LIST_BANS, fields, timeout, traceparent)
        return Listing(Ban, "bans", "from", fields, read)

    def show_line(
        self,
        sale: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Line | None:
        """Read the public state of a waiting room from the cache of the node. `None` if it does not
        exist.

        :param sale: The name of the drop.
        """
        fields: Fields = {
            "sale": sale,
        }
        reply = self._read(routes.SHOW_LINE, fields, timeout, traceparent)
        return reply.record_or_none(Line)

    def show_line_by_id(
        self,
        sale: str,
        line_id: int,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Line | None:
        """Read the public state of one draw of a waiting room, also of a later one. `None` if it
        does not exist.

        :param sale: The name of the drop.
        :param line_id: The id from the answer to a join.
        """
        fields: Fields = {
            "sale": sale, "line_id": line_id,
        }
        reply = self._read(routes.SHOW_LINE_BY_ID, fields, timeout, traceparent)
        return reply.record_or_none(Line)

    def show_group(
        self,
        group: str,
        *,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Group | None:
        """Read a consumer group. `None` if it does not exist.

        :param group: The name of the consumer group.
        """
        fields: Fields = {
            "group": group,
        }
        reply = self._read(routes.SHOW_GROUP, fields, timeout, traceparent)
        return reply.record_or_none(Group)

    def create_group(
        self,
        group: str,
        *,
        start_after: int | None = None,
        kinds: Iterable[EventKind] | None = None,
        attempts_max: int | None = None,
        retry_delay_ms: int | None = None,
        retry_delay_ms_max: int | None = None,
        session_timeout_ms: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> Group:
        """Create a consumer group, unless it exists.

        :param group: The name of the consumer group.
        :param start_after: The group gets the events after this sequence. Default: 0.
        :param kinds: The kinds of events for the group. Default: all.
        :param attempts_max: The failed deliveries that make a dead letter. 0 = never.
        :param retry_delay_ms: The delay after the first failed delivery.
        :param retry_delay_ms_max: The longest delay after a failed delivery.
        :param session_timeout_ms: The group removes a member that is silent for this time.
        """
        fields: Fields = {
            "group": group, "start_after": start_after, "kinds": kinds,
            "attempts_max": attempts_max, "retry_delay_ms": retry_delay_ms,
            "retry_delay_ms_max": retry_delay_ms_max, "session_timeout_ms": session_timeout_ms,
        }
        reply = self._read(routes.CREATE_GROUP, fields, timeout, traceparent)
        return reply.record(Group)

    def poll(
        self,
        group: str,
        member: int,
        *,
        limit: int | None = None,
        wait_ms: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> EventBatch:
        """Wait for the first events that are not acknowledged.

        :param group: The name of the consumer group.
        :param member: A number that only this process uses in the group.
        :param limit: The most events in a batch.
        :param wait_ms: How long to wait if there is no event.
        """
        fields: Fields = {
            "group": group, "member": member, "limit": limit, "wait_ms": wait_ms,
        }
        reply = self._read(routes.POLL, fields, timeout, traceparent)
        return reply.record(EventBatch)

    def take_events(
        self,
        group: str,
        worker: str,
        *,
        limit: int | None = None,
        wait_ms: int | None = None,
        claim_after_ms: int | None = None,
        timeout: float | None = None,
        traceparent: str | None = None,
    ) -> TakenEvents:
        """Wait for the next events of a pool.

        :param group: The name of the consumer group.
        :param worker: The name of the worker, such as that of its host.
        :param limit: The most events.
        :param wait_ms: How long to wait if there is no event.
        :param claim_after_ms: First take over the events that any worker has had for this time.
        """
        fields: Fields = {
            "group": group, "worker": worker, "limit": limit, "wait_ms": wait_ms,
            "claim_after_ms": claim_after_ms,
        }
        reply = self._read(routes.TAKE_EVENTS, fields, timeout, traceparent)
        return reply.record(TakenEvents)
