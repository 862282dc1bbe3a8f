"""What another twin has in place of the first twin's deadlines, references, places and tickets."""

import time
from dataclasses import replace
from datetime import datetime

from programs import Json
from steps import HOUR_MS, Action, Call, Claim

SIGNED = ("place", "ticket")


class Counterparts:
    def __init__(self) -> None:
        self.signed: dict[str, str] = {}
        self.references: dict[str, str] = {}
        # How much later each hold has begun on this twin.
        self.delays_ms: dict[tuple[int, bool], int] = {}

    def note_signed(self, first: Json, own: Json) -> None:
        self.signed |= {first[name]: own[name] for name in SIGNED if name in first and name in own}

    def is_same_reference(self, first: str, own: str) -> bool:
        """Each reference of the first twin stands for one of this twin, and for its own."""
        if first not in self.references and own not in self.references.values():
            self.references[first] = own
        return self.references.get(first) == own

    def is_same_deadline(self, first: int | str, own: int | str) -> bool:
        """A hold must last for the same hours, and keep its first delay to the millisecond."""
        delay_ms = in_ms(own) - in_ms(first)
        known_ms = self.delays_ms.setdefault(hold_of(in_ms(first)), delay_ms)
        return delay_ms == known_ms and round(delay_ms / HOUR_MS) == 0

    def translate(self, action: Action) -> Action:
        if not isinstance(action, Call | Claim):
            return action
        body = dict(action.body)
        for name in body.keys() & SIGNED:
            body[name] = self.signed.get(body[name], body[name])
        if "reference" in body:
            body["reference"] = self.references.get(body["reference"], body["reference"])
        if "deadline_ms" in body:
            body["deadline_ms"] += self.delays_ms.get(hold_of(body["deadline_ms"]), 0)
        return replace(action, body=body)


def hold_of(deadline_ms: int) -> tuple[int, bool]:
    """Extensions and the maximum age are whole hours too, so the rest tells the holds apart."""
    expires_at_once = deadline_ms < time.time() * 1000 + HOUR_MS / 4
    return deadline_ms % HOUR_MS, expires_at_once


def in_ms(moment: int | str) -> int:
    if str(moment).isdigit():
        return int(moment)
    return round(datetime.fromisoformat(str(moment)).timestamp() * 1000)
