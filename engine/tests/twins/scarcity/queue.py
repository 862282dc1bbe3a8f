"""One queue for all who want units. It knows nothing of rooms, lists, tickets or waves."""

from collections import Counter
from dataclasses import dataclass, field
from random import Random


@dataclass
class Wish:
    name: str
    size: str
    units: int
    # A waiting cart takes all its units or none. A visitor takes what is left.
    is_cart: bool = False
    is_member: bool = False


@dataclass
class Share:
    units: int
    pays: bool = True


@dataclass
class Queue:
    chance: Random
    free: Counter[str]
    set_aside: Counter[str]
    wishes: list[Wish] = field(default_factory=list)
    shares: dict[str, Share] = field(default_factory=dict)

    def serve(self, may_leave: bool) -> list[str]:
        """Gives out all that is free, and returns who gets something.

        The last buyer of a size may leave without paying. All before her have what they want, so
        the result does not depend on the moment at which her units come back.
        """
        served: list[Wish] = []
        for wish in self.wishes[:]:
            if wish.is_member and self.set_aside[wish.size] >= wish.units:
                self.set_aside[wish.size] -= wish.units
                self.grant(wish, wish.units)
                served.append(wish)
        for size in sorted(self.free):
            winners = self.serve_size(size)
            served += winners
            if may_leave and winners and self.chance.random() < 0.7:
                share = self.shares[winners[-1].name]
                share.pays = False
                self.free[size] += share.units
                served += self.serve_size(size)
        return [wish.name for wish in served]

    def serve_size(self, size: str) -> list[Wish]:
        winners = []
        for wish in [it for it in self.wishes if it.size == size]:
            units = min(wish.units, self.free[size])
            if units == wish.units or (units > 0 and not wish.is_cart):
                self.free[size] -= units
                self.grant(wish, units)
                winners.append(wish)
        return winners

    def grant(self, wish: Wish, units: int) -> None:
        self.wishes.remove(wish)
        self.shares[wish.name] = Share(units)
