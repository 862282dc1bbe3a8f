"""What a buyer wants to do. It depends only on her seed, and on the drop's products and limits."""

from dataclasses import dataclass, field
from random import Random

from .adapter import SOCKS, Goods
from .files import LAST, NEXT, Drops

# Each buyer has each habit once, in an order of her own. So even a few buyers cover them all.
HABITS = ["grow", "swap", "remove", "empty", "socks", "log in", "error", "too many", "other week"]
HABITS += ["dawdle", "old tab"]
HABITS_WITH_SOCKS = ["grow", "empty", "log in", "error"]


@dataclass(frozen=True)
class Step:
    action: str
    product: str = ""
    quantity: int = 0
    # For `check out`: how the shop fails at each request.
    faults: tuple[str, ...] = ()
    # For `try`: the refusal must match this pattern.
    truth: str = ""


@dataclass
class Plan:
    drops: Drops
    seed: int
    steps: list[Step] = field(default_factory=list)
    cart: Goods = field(default_factory=dict)

    def __post_init__(self) -> None:
        self.random = Random(self.seed)
        self.came_last_week = self.seed % 2 == 1
        wants_socks = self.seed % 5 == 4
        self.products = [SOCKS] if wants_socks else self.drops.products
        self.grow()
        if self.seed % 3 == 0:
            # She has a ticket, but no hold yet, so the ticket goes stale.
            self.steps += [Step("check out", faults=("before",)), Step("dawdle")]
        habits = HABITS_WITH_SOCKS if wants_socks else HABITS
        for habit in self.random.sample(habits, len(habits)):
            self.add(habit)
            if self.cart and self.random.random() < 0.7:
                self.steps.append(Step("check out"))
        self.grow()
        self.steps += [Step("check out"), Step("pay")]

    def add(self, habit: str) -> None:
        product = self.random.choice(self.products)
        match habit:
            case "grow":
                self.grow()
            case "swap":
                self.remove()
                self.grow()
            case "remove":
                self.remove()
            case "empty":
                self.cart.clear()
                self.steps.append(Step("empty"))
            case "socks":
                self.put(SOCKS, self.random.randint(1, 3))
            case "error":
                self.grow()
                passed = ("none",) * self.random.choice([0, 0, 0, 1, 2])
                fault = self.random.choice(["before", "after", "after"])
                self.steps.append(Step("check out", faults=(*passed, fault)))
            case "too many":
                self.exceed_limit(product)
            case "other week":
                truths = {LAST: "has ended", NEXT: r"\byet\b|countdown|opens|starts|On sale from"}
                week = self.random.choice(list(truths))
                self.steps.append(Step("try", week + product, 1, truth=truths[week]))
            case _:
                self.steps.append(Step(habit))

    def grow(self) -> None:
        """Adds one or two units, as far as the limits allow."""
        for product in self.random.choices(self.products, k=self.random.randint(1, 2)):
            quantity = self.cart.get(product, 0) + 1
            if not self.drops.exceeded_limits(self.cart | {product: quantity}):
                self.put(product, quantity)

    def remove(self) -> None:
        if self.cart:
            product = self.random.choice(list(self.cart))
            self.put(product, self.cart[product] - 1)

    def exceed_limit(self, product: str) -> None:
        for quantity in range(1, 10):
            if limits := self.drops.exceeded_limits(self.cart | {product: quantity}):
                truth = "|".join(rf"(limit|maximum|most|only)\D*{it}\b" for it in limits)
                self.steps.append(Step("try", product, quantity, truth=truth))
                return
        raise AssertionError(f"the guide's drop has no limit for {product}")

    def put(self, product: str, quantity: int) -> None:
        self.cart = changed(self.cart, product, quantity)
        self.steps.append(Step("put", product, quantity))


def changed(cart: Goods, product: str, quantity: int) -> Goods:
    return {name: units for name, units in (cart | {product: quantity}).items() if units}
