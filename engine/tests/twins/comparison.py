"""Finds all differences between the answers of the first twin and those of another."""

import re
from collections.abc import Iterator
from dataclasses import dataclass
from typing import Any

from counterparts import SIGNED, Counterparts
from programs import Json
from steps import Step, status_of

# Each twin has its own clock and its own log. Such a value may differ, but it must not change.
OWN_VALUE = re.compile(r"(.*_)?sequence|ended_ms|.*_at")
# These values depend on the moment of the call. Only their presence is compared.
MOMENTARY_VALUE = re.compile(
    r"(now|time|ledger_time|since|earliest_return|latest|retry_after)_ms|index|return_id"
    r"|(from|step|last_cart|last_payment|sold_out_after|opens_in)_ms"
)
# Each twin signs its own places and tickets.
SIGNED_VALUES = [*SIGNED, "id", "joined_ms", "earliest_ms"]
TIME_IN_TEXT = re.compile(r"\d{4}-\d\d-\d\d[ T]\d\d:\d\d[:.\d]*")

# The rows of a list are in no order. These fields tell them apart.
ROW_NAMES = ["reservation", "id", "order", "order_id", "item", "product", "part of a bundle"]
ROW_NAMES += ["definition", "payment"]


@dataclass(frozen=True)
class Difference:
    number: int
    step: Step
    # Such as `reservations.note`, and the row of the first twin in which that is.
    field: str
    row: Json
    expected: Any
    got: Any

    def kind(self) -> str:
        return f"{self.step.kind}: {self.field}"

    def __str__(self) -> str:
        place = f"step {self.number}, {self.step.action} {name_of(self.row)}"
        return f"{place}\n      expected {self.expected}\n      got      {self.got}"


class Comparison:
    """Takes the steps of one twin in their order."""

    def __init__(self) -> None:
        self.own_values: dict[tuple[str, str, str], str] = {}
        self.counterparts = Counterparts()

    def differences(self, number: int, step: Step, answer: Json) -> list[Difference]:
        self.counterparts.note_signed(step.answer, answer)
        if step.answer.get("code") != answer.get("code"):
            return [Difference(number, step, "code", {}, step.answer, answer)]
        return [Difference(number, step, *it) for it in self.walk("", {}, step.answer, answer)]

    def walk(
        self, field: str, row: Json, expected: Any, got: Any
    ) -> Iterator[tuple[str, Json, Any, Any]]:
        if isinstance(expected, dict) and isinstance(got, dict):
            for name in expected | got:
                inner = f"{field}.{name}".lstrip(".")
                yield from self.walk(inner, expected, expected.get(name), got.get(name))
        elif are_rows(expected) and are_rows(got):
            first, other = by_name(expected), by_name(got)
            for key in first | other:
                yield from self.walk(field, row, first.get(key), other.get(key))
        elif not self.is_equal(field.rpartition(".")[2], row, expected, got):
            yield field, row, expected, got

    def is_equal(self, name: str, row: Json, expected: Any, got: Any) -> bool:
        if name == "sold" and isinstance(expected, list):
            # The curve of a chart has a point for each second.
            return bool(expected[-1] == got[-1])
        are_set = all(it not in (None, 0, "0") for it in (expected, got))
        if are_set and is_deadline(name, row):
            return self.counterparts.is_same_deadline(expected, got)
        if are_set and name == "reference":
            return self.counterparts.is_same_reference(expected, got)
        if are_set and row.keys() & SIGNED and name in SIGNED_VALUES:
            return True
        if are_set and OWN_VALUE.fullmatch(name) and row.get("sequence") not in (None, 0, "0"):
            key = (name, str(row["sequence"]), str(expected))
            return self.own_values.setdefault(key, str(got)) == str(got)
        if are_set and (OWN_VALUE.fullmatch(name) or MOMENTARY_VALUE.fullmatch(name)):
            return True
        return TIME_IN_TEXT.sub("", repr(expected)) == TIME_IN_TEXT.sub("", repr(got))


def is_deadline(name: str, row: Json) -> bool:
    by_status = {"too_long": "latest_ms", "expired": "ended_ms"}
    return name in ("deadline", "deadline_ms", by_status.get(status_of(row)))


def are_rows(value: Any) -> bool:
    return isinstance(value, list) and all(isinstance(row, dict) for row in value)


def name_of(row: Json) -> str:
    if "payment" in row and "answer" in row:
        return str(row["payment"])
    return " ".join(str(row[name]) for name in ROW_NAMES if name in row)


def by_name(rows: list[Json]) -> dict[str, Json]:
    named: dict[str, Json] = {}
    for row in sorted(rows, key=lambda it: int(it.get("sequence", 0))):
        name = name_of(row)
        while name in named:
            name += "+"
        named[name] = row
    return named
