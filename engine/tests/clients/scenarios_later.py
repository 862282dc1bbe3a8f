"""A later server, whose answers and events have fields, statuses and kinds that a package lacks."""

from collections.abc import Callable

import wire
from proxy import Passage, deliver
from scenarios_events import consume, finish, handled, prepare
from stage import Stage, scenario

FIELDS = {"later_flag": True, "later_units": str(2**64 - 1), "later_rows": [{"a": -1.5}, None]}


def later(**words: str) -> Callable:
    """Adds fields to each object of the real answer, and replaces these statuses and kinds."""

    def change(value: object) -> object:
        if isinstance(value, dict):
            return FIELDS | {name: change(it) for name, it in value.items()}
        if isinstance(value, list):
            return [change(it) for it in value]
        return words.get(value, value)

    async def fault(passage: Passage) -> bytes:
        return wire.changed(passage.message, await deliver(passage), change)

    return fault


@scenario(http_only=True, since="0cc466a9")
async def new_fields_change_no_answer(stage: Stage) -> None:
    shop = await stage.client()
    for kind in ("hold", "settle", "return"):
        stage.proxy.always(kind, later())
    held = await shop.buy(quantity=3)
    refused = await shop.hold("refused:insufficient", quantity=8)
    assert [int(item["free"]) for item in refused["items"]] == [7]
    await shop.hold("rejected:invalid", note="x" * 257)
    returned = await shop.return_units("done", order=held["order"], items=stage.items(1), ok=True)
    assert int(returned["returned"]) == 1
    await stage.stock(sold=2)


@scenario(http_only=True, since="0cc466a9")
async def a_new_status_is_no_guess(stage: Stage) -> None:
    """The client cannot tell a new yes from a new no."""
    shop = await stage.client()
    held = await shop.hold("held")
    stage.proxy.always("hold", later(held="later", reserved="later", insufficient="later"))
    stage.proxy.always("settle", later(sold="later"))
    stage.proxy.always("return", later(not_sold="later"))
    await shop.settle(held, "outcome_unknown")
    for quantity in (1, 10):
        await shop.hold("outcome_unknown", quantity=quantity)
    parcel = {"reference": held["reference"], "id": f"{stage.name}-back", "items": stage.items(2)}
    await shop.shop_take_back("outcome_unknown", **parcel)
    await stage.stock(held=1, sold=1)


@scenario(http_only=True, since="0cc466a9")
async def new_fields_and_kinds_of_events_are_delivered(stage: Stage) -> None:
    orders, worker = await prepare(stage, 2), await stage.client()
    stage.proxy.always("poll", later(reserved="later"))
    stage.proxy.always("ack", later())
    group = await finish(stage, worker, consume(stage, worker), orders[-1])
    assert (handled(worker), group["dead_letters"]) == (orders, 0)
    # Java has the constant `UNKNOWN`.
    assert {event["kind"] for event in worker.events} <= {"later", "unknown"}
