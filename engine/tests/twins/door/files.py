"""A guide's drop as that of three weeks. Only names, times and the stock differ from the page."""

import json
import tomllib
from copy import deepcopy
from datetime import UTC, datetime, timedelta

from programs import Json

from .adapter import SOCKS, UNITS, Goods

# The prefixes of the drop's and the products' names.
LAST, THIS, NEXT = WEEKS = "last-", "", "next-"


class Drops:
    def __init__(self, text: str, is_brief: bool) -> None:
        self.terms = tomllib.loads(text)
        self.name: str = self.terms["drop"]
        self.products: list[str] = list(self.terms["products"])
        self.has_turns = "turn" in self.terms["waiting_room"]
        if is_brief:
            self.terms["waiting_room"] |= {"ticket_time": "5s", "wave": "1s"}

    def all_products(self) -> list[str]:
        return [week + product for week in WEEKS for product in self.products]

    def exceeded_limits(self, cart: Goods) -> list[int]:
        goods = {product: units for product, units in cart.items() if product != SOCKS}
        counts = [(self.terms, sum(goods.values()))]
        for product, units in goods.items():
            own = self.terms["products"][product]
            counts.append((self.terms.get("each_product", {}) | own, units))
        return [terms["limit"] for terms, units in counts if units > terms.get("limit", UNITS)]

    def file(self, week: str, has_room: bool) -> str:
        terms = deepcopy(self.terms)
        terms["drop"] = week + self.name
        terms["products"] = {week + name: it for name, it in terms["products"].items()}
        for product in [*terms["products"].values(), terms.get("each_product", {})]:
            if "stock" in product:
                product["stock"] = UNITS
        terms.pop("closes", None)
        terms["opens"] = f"{datetime.now(UTC) + timedelta(days=7):%Y-%m-%dT%H:%MZ}"
        if not has_room:
            del terms["waiting_room"]
        return "\n".join(toml_pairs(terms))

    def rules(self, text: str) -> str:
        """Each week gets a copy of a rule whose query names the drop. They share any other rule."""
        file = tomllib.loads(text)
        rooms = [week + self.name for week in WEEKS]
        rules = []
        for rule in file.pop("rule"):
            if "turn" not in rule:
                rules.append(rule)
            elif rule.get("query") == f"drop={self.name}":
                rules += [rule | {"query": f"drop={room}", "turn": room} for room in rooms]
            else:
                rules.append(rule | {"turn": rooms})
        otherwise = file.pop("otherwise")
        lines = toml_pairs(file)
        for rule in rules:
            lines += ["[[rule]]", *toml_pairs(rule)]
        return "\n".join([*lines, "[otherwise]", *toml_pairs(otherwise), ""])


def toml_pairs(table: Json) -> list[str]:
    def spell(value: object) -> str:
        if isinstance(value, dict):
            return "{" + ", ".join(toml_pairs(value)) + "}"
        return json.dumps(value, ensure_ascii=False)

    return [f'"{key}" = {spell(value)}' for key, value in table.items()]
