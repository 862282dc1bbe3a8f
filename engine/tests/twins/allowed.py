"""The differences that are allowed. None may concern paid units or limits."""

import re
from collections.abc import Callable
from dataclasses import dataclass

from comparison import Difference
from steps import Page


@dataclass(frozen=True)
class Allowance:
    # `aged`, `restarted` or `restored`: what must have happened to the twin.
    cause: str
    # A pattern for the kind of the step and the field.
    kind: str
    reason: str
    condition: Callable[[Difference], bool] = lambda _: True


def is_old_and_unpaid(it: Difference) -> bool:
    if isinstance(it.expected, list):
        return set(it.expected) ^ set(it.got) <= it.step.lapsed
    if it.got is not None:
        return False
    if it.expected.get("status") in ("cancelled", "expired"):
        return int(it.expected["sequence"]) <= it.step.night_sequence
    return it.expected.get("order") in it.step.lapsed


def has_moved_before_the_night(it: Difference) -> bool:
    if it.got is not None or not isinstance(it.step.action, Page):
        return False
    customer = it.step.action.body["customer"]
    return it.step.night_users.get(it.expected["order"]) not in (None, customer)


def is_missing_refund(it: Difference) -> bool:
    return it.got is None and it.expected["answer"] == "refund"


def is_refund_of_an_earlier_day(it: Difference) -> bool:
    return is_missing_refund(it) and it.expected["order"] in it.step.night_users


def is_about_forgetting(it: Difference) -> bool:
    # These bytes begin the definitions `Forgotten` and `ForgottenVersions`.
    return it.field != "rows" or (it.expected or it.got)["definition"][:2] in ("11", "12")


def ends_with_the_sold_units(it: Difference) -> bool:
    page = it.step.answer
    own = [row for row in page["rows"] if row["product"] == it.row.get("product")]
    has_returns = page["drop"]["returned"] > 0
    return has_returns and bool(it.got[-1] == (own[0] if own else page["drop"])["sold"])


ALLOWED = [
    Allowance(
        "aged",
        r"list: reservations|customer page: orders|search: orders.names",
        "Holds that have ended unpaid are forgotten after the retention time.",
        is_old_and_unpaid,
    ),
    Allowance(
        "aged",
        r"customer page: moved_carts",
        "So is the version that a customer had, before the cart moved to another.",
        has_moved_before_the_night,
    ),
    Allowance(
        "aged",
        r"customer page: payments",
        "The page finds a refund by the hold or the version for which it was paid.",
        is_refund_of_an_earlier_day,
    ),
    Allowance(
        "aged",
        r"list: remembers_from_ms|customer page: gaps",
        "A list says from when on it is complete.",
    ),
    Allowance(
        "aged",
        r"forget: (erased|detail)|table of changes: rows",
        "Forgetting a customer counts and announces only the unpaid holds that are still stored.",
        is_about_forgetting,
    ),
    Allowance(
        "restored",
        r"results: (course.(carted|lacks_carts|last_\w+_ms)|rows.sold_out_after_ms)",
        "The funnel and the time to sell out come from events, which a catch-up does not repeat.",
    ),
    Allowance(
        "restored",
        r"results: course(.curves)?",
        "So does the empty curve of a product or a drop that was only in carts.",
        lambda it: it.got is None and not any(it.expected["sold"]),
    ),
    Allowance(
        "restored",
        r"results: course(.curves)?.sold",
        "Without its event, an exchange or a transfer looks like a payment, and prolongs the chart.",
        ends_with_the_sold_units,
    ),
    Allowance(
        "restored",
        r"results: line.(admitted|ordered)",
        "A waiting room has not counted the tickets that the lost cluster issued after the backup.",
        lambda it: it.got < it.expected,
    ),
    Allowance(
        "restored",
        r"list: reservations.final|customer page: orders.sentences",
        "A catch-up makes each expiry final, because the shop may have refunded its payment.",
        lambda it: "expired" in (it.row.get("status"), it.row.get("state")),
    ),
    Allowance(
        "restored",
        r"customer page: payments.order",
        "The console finds the order of a refund by the event of its hold.",
        lambda it: it.row["answer"] == "refund" and it.got is None,
    ),
    Allowance(
        "restored",
        r"customer page: payments",
        "Without that order, it finds the refund only for a reference that the page still shows.",
        is_missing_refund,
    ),
    Allowance(
        "restored",
        r"terms: lacks_secret",
        "No event has the key for the draws of a drop that is newer than the backup.",
    ),
    Allowance(
        "restored",
        r"repeated set stock: code",
        "No event has the stock that was asked for. The repeat changes nothing on any twin.",
        lambda it: it.got.get("code") == "id_conflict",
    ),
    Allowance(
        "restarted",
        r"(customer page|explain): refusals.*|customer page: waiting.*",
        "The last refusals and steps in a waiting room are only in the memory of the leader.",
    ),
    Allowance(
        "restarted",
        r"explain: (unchecked_keys|remarks)",
        "So is a refused card.",
        lambda it: "card was refused recently" in str(it.row["remarks"]),
    ),
    Allowance(
        "restarted",
        r"results: refused\..*",
        "So are the counts of refused customers. The page says since when they are complete.",
    ),
]


def is_allowed(difference: Difference, causes: set[str]) -> bool:
    return any(
        it.cause in causes and re.fullmatch(it.kind, difference.kind()) and it.condition(difference)
        for it in ALLOWED
    )
