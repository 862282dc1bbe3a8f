"""The random requests of buyers, support and merchandisers. Each method makes one kind."""

from collections.abc import Callable
from itertools import count
from random import Random

from books import Books, Cart, Order
from catalogue import BUNDLE, CARDS, CUSTOMERS, DEMAND, STOCKS
from programs import Json
from steps import HOUR_MS, Call, Expiry, Page, is_success, path

SHORT_HOLD_MS = 100

# For each kind of step, the method that makes it, and how often it is chosen.
Requests = dict[str, tuple[Callable[[], object], int]]


class NoSuchOrder(Exception):
    """No order is in the state that a request needs."""


class Shop:
    def __init__(self, books: Books, random: Random) -> None:
        self.books = books
        self.random = random
        self.numbers = count(1)
        self.banned: list[str] = []
        self.requests: Requests = {
            "cart": (self.hold_cart, 26),
            "cart confirm": (self.confirm_cart, 13),
            "reserve": (self.reserve, 2),
            "basket": (self.basket, 4),
            "purchase": (self.purchase, 4),
            "change": (self.change, 2),
            "move": (self.move, 2),
            "extend": (self.extend, 4),
            "confirm": (self.confirm, 4),
            "cancel": (self.cancel, 4),
            "resolve": (self.resolve, 2),
            "late payment": (self.late_payment, 3),
            "repeated purchase": (self.repeat, 16),
            "return": (self.give_back, 4),
            "return of a part": (self.give_back_part, 2),
            "exchange": (self.exchange, 4),
            "transfer": (self.transfer, 3),
            "support": (self.support, 3),
            "restock": (self.restock, 2),
            "write-off": (self.write_off, 1),
            "ban": (self.ban, 2),
            "forget": (self.forget, 1),
            "set stock": (self.set_stock, 1),
            "pause": (self.pause, 1),
        }

    def reserve(self) -> None:
        order = self.new_order()
        body = {"user": order.user} | self.items()[0] | self.extras()
        self.books.send("reserve", Call("POST", "reservations", body, order.id), order)

    def basket(self) -> None:
        order = self.new_order(self.visitor())
        body = {"user": order.user, "items": self.items()} | self.extras()
        self.books.send("basket", Call("POST", "baskets", body, order.id), order)

    def purchase(self) -> None:
        order = self.new_order()
        body = {"user": order.user, "items": self.items(), "confirm": True} | self.extras()
        self.books.send("purchase", Call("POST", "baskets", body, order.id), order)

    def change(self) -> None:
        order = self.mostly_held(lambda it: not it.is_of_cart)
        order.asked_version = max(order.version, order.asked_version) + 1
        body = {"user": order.user, "items": self.items(), "version": order.asked_version}
        route = path("reservations", order.id, "items")
        self.books.send("change", Call("PUT", route, body | self.extras()), order)

    def move(self) -> None:
        # A move skips a refused version only while this refusal is remembered.
        order = self.mostly_held(
            lambda it: (
                it.user not in CUSTOMERS and not it.is_of_cart and it.asked_version <= it.version
            )
        )
        account = self.random.choice(CUSTOMERS)
        if is_success(self.post("move", order, {"user": order.user, "to": account})):
            order.user = account

    def extend(self) -> None:
        order = self.mostly_held()
        deadline_ms = order.deadline_ms + self.random.choice([1, 1, 2]) * HOUR_MS
        self.post("extend", order, {"deadline_ms": deadline_ms})

    def confirm(self) -> None:
        order = self.mostly_held()
        body = {"version": order.version} if self.chance(0.3) else {}
        self.pay("confirm", path("reservations", order.id, "confirm"), body, order, order)

    def cancel(self) -> None:
        self.post("cancel", self.mostly_held(), {"reason": self.random.randrange(3)})

    def resolve(self) -> None:
        order = self.new_order() if self.chance(0.3) else self.pick(lambda _: True)
        self.post("resolve", order, {})
        if order.state == "tombstone":
            body = {"user": order.user, "items": self.items()}
            self.books.send("basket", Call("POST", "baskets", body, order.id), order)

    def late_payment(self) -> None:
        order = self.new_order()
        body = {"user": order.user, "items": self.items(), "hold_ms": SHORT_HOLD_MS}
        call = Call("POST", "baskets", body | self.extras(), order.id)
        if is_success(self.books.record("basket", call)):
            self.expire(order)
            self.books.send("basket", call, order)
            if self.chance(0.7):
                self.pay(
                    "late payment", path("reservations", order.id, "confirm"), {}, order, order
                )

    def hold_cart(self) -> None:
        carts = [it for it in self.books.carts if not it.has_ticket]
        if not carts or self.chance(0.4):
            cart = self.new_cart()
        else:
            cart = self.random.choice(carts if self.chance(0.2) else carts[-3:])
        if cart.user not in CUSTOMERS and self.chance(0.5):
            cart.user = self.random.choice(CUSTOMERS)
        self.edit(cart, [] if self.chance(0.1) else self.items(), self.extras())

    def confirm_cart(self) -> None:
        carts = [(it, it.order) for it in self.books.carts if it.order and it.order.left()]
        if not carts:
            raise NoSuchOrder
        held = [it for it in carts if it[1].state == "reserved"]
        cart, order = self.random.choice(held if held and self.chance(0.7) else carts)
        body = {"user": order.user, "items": self.items() if self.chance(0.15) else order.left()}
        self.pay("cart confirm", path("carts", cart.name, "confirm"), body, order, cart)

    def repeat(self) -> None:
        recent = self.books.sent[-10:]
        if not recent:
            raise NoSuchOrder
        purchases = [it for it in self.books.sent if it.kind == "purchase"] or recent
        [among] = self.random.choices([self.books.sent, recent, purchases], [6, 3, 1])
        self.books.send_again(self.random.choice(among))

    def give_back(self) -> None:
        order = self.pick(lambda it: it.state == "confirmed")
        self.send_return("return", order, self.some_units(order))

    def give_back_part(self) -> None:
        order = self.pick(lambda it: it.state == "confirmed" and bool(it.left(drawn=True)))
        items = [self.random.choice(order.left(drawn=True)) | {"quantity": 1}]
        if self.chance(0.5):
            items += [it for it in order.left() if it["product"] != BUNDLE]
        self.send_return("return of a part", order, {"items": items})

    def exchange(self) -> None:
        old = self.returnable()
        body = {"new_items": self.items()[:2], "write_off": self.chance(0.2)}
        if self.chance(0.5):
            body["keys"] = [self.random.choice(CARDS)]
        self.replace("exchange", old, self.new_order(old.user), body)

    def transfer(self) -> None:
        old = self.returnable()
        new = self.new_order(self.other_customer(old))
        self.replace("transfer", old, new, {"to": new.user, "keep_limit": self.chance(0.3)})

    def support(self) -> None:
        old = self.returnable()
        action = self.random.choice(["return", "exchange", "transfer"])
        new = self.new_order(self.other_customer(old) if action == "transfer" else old.user)
        form: Json = {"action": action, "id": new.id, "order": old.id, "customer": old.user}
        form |= {"items": [[old.left()[0]["product"], 1]], "new_items": [["SOCKS", 1]]}
        form |= {"to": new.user, "writes_off": False, "keeps_limit": False}
        page = Page("help", form | {"is_after_closing": False})
        if is_success(self.books.record("support", page)):
            self.books.successes["support of a folded order"] += old.is_folded
            self.books.show(old)
            if action != "return":
                self.books.show(new)

    def restock(self) -> None:
        self.change_stock("restock")

    def write_off(self) -> None:
        self.change_stock("write-off")

    def set_stock(self) -> None:
        product = self.random.choice(list(STOCKS))
        body = {"stock": STOCKS[product] + self.random.randint(-3, 9)}
        route = path("products", product, "stock")
        self.books.send("set stock", Call("PUT", route, body, self.new_id("S")))

    def pause(self) -> None:
        route = path("drops", self.random.choice(self.books.drops))
        self.books.require("pause", Call("POST", f"{route}/pause", {"message": "Back soon"}))
        self.hold_cart()
        self.books.require("pause", Call("POST", f"{route}/resume"))

    def ban(self) -> None:
        if self.banned:
            self.books.record("unban", Call("DELETE", path("bans", self.banned.pop())))
            return
        self.banned.append(self.random.choice(CUSTOMERS + CARDS))
        terms = {"reason": 7}
        self.books.record("ban", Call("PUT", path("bans", self.banned[0]), terms))
        # This entry follows the one that cancels the holds.
        self.books.record("product", Call("PUT", "products/SOCKS", {"stock": STOCKS["SOCKS"]}))
        for order in [it for it in self.books.orders.values() if it.state == "reserved"]:
            self.books.show(order)

    def forget(self) -> None:
        user = self.pick(Order.has_units).user
        self.books.record("forget", Call("POST", "users/forget", {"user": user}))

    def return_whole_cart(self) -> None:
        """A repeat for this cart must not buy again, although the cart has no sold units."""
        cart = Cart(self.new_id("C"), self.new_id("guest"))
        body = {"user": cart.user, "items": [{"product": "SOCKS", "quantity": 1}]}
        route = path("carts", cart.name)
        self.books.send("cart", Call("PUT", route, body | {"revision": 1}), cart)
        if cart.order:
            self.books.send("cart confirm", Call("POST", f"{route}/confirm", body), cart)
            self.send_return("return", cart.order, {})

    def edit_cart_twice(self) -> None:
        """Leaves a changed hold, and a request for it that is outdated."""
        cart = Cart(self.new_id("C"), self.new_id("guest"))
        self.books.carts.append(cart)
        for units in (1, 2):
            self.edit(cart, [{"product": "SNK-44", "quantity": units}], {})

    def edit(self, cart: Cart, items: list[Json], extras: Json) -> None:
        cart.revision += 1
        body = {"user": cart.user, "items": items, "revision": cart.revision} | extras
        self.books.send("cart", Call("PUT", path("carts", cart.name), body), cart)

    def new_cart(self) -> Cart:
        """Some carts begin with a hold that has expired."""
        cart = Cart(self.new_id("C"), self.visitor(), revision=1)
        self.books.carts.append(cart)
        if self.chance(0.1):
            body = {"user": cart.user, "items": self.items(), "revision": 1}
            call = Call("PUT", path("carts", cart.name), body | {"hold_ms": SHORT_HOLD_MS})
            answer = self.books.record_for_cart("cart", call, cart)
            if is_success(answer):
                cart.order = Order(answer["order"], cart.user, is_of_cart=True)
                self.expire(cart.order)
        return cart

    def expire(self, order: Order) -> None:
        self.books.record("expiry", Expiry(order.id))
        self.books.show(order)

    def pay(self, kind: str, route: str, body: Json, order: Order, subject: Order | Cart) -> None:
        # Another attempt with a refused card would be the repeat of a refusal, on any later day.
        card = self.random.choice(CARDS)
        if card not in order.refused_cards and self.chance(0.8):
            body = body | {"keys": [card]}
        if not is_success(self.books.send(kind, Call("POST", route, body), subject)):
            order.refused_cards.add(card)

    def post(self, verb: str, order: Order, body: Json) -> Json:
        call = Call("POST", path("reservations", order.id, verb), body)
        return self.books.send(verb, call, order)

    def send_return(self, kind: str, order: Order, units: Json) -> None:
        body = {"order": order.id, "write_off": self.chance(0.2), "keep_limit": self.chance(0.2)}
        self.books.send(kind, Call("POST", "returns", body | units, self.new_id("R")), order)

    def replace(self, kind: str, old: Order, new: Order, body: Json) -> None:
        call = Call("POST", f"{kind}s", {"order": old.id} | body | self.some_units(old), new.id)
        if is_success(self.books.send(kind, call, old)):
            self.books.show(new)

    def change_stock(self, verb: str) -> None:
        route = path("products", self.random.choice([*STOCKS, "SNK-42", "SNK-42"]), verb)
        body = {"quantity": self.random.randint(1, 4)}
        self.books.send(verb, Call("POST", route, body, self.new_id("S")))

    def some_units(self, order: Order) -> Json:
        """All that is left, or units of one item, which can be too many."""
        if not order.left() or self.chance(0.3):
            return {}
        item = self.random.choice(order.left()) | {"quantity": self.random.choice([1, 1, 1, 2])}
        return {"items": [item], "user": order.user}

    def pick(self, fits: Callable[[Order], bool]) -> Order:
        orders = [order for order in self.books.orders.values() if fits(order)]
        if not orders:
            raise NoSuchOrder
        return self.random.choice(orders)

    def mostly_held(self, fits: Callable[[Order], bool] = lambda _: True) -> Order:
        takes_any = self.chance(0.3)
        return self.pick(lambda it: fits(it) and (takes_any or it.state == "reserved"))

    def returnable(self) -> Order:
        return self.pick(lambda it: it.state == "confirmed" and bool(it.left()))

    def items(self) -> list[Json]:
        picks = self.random.choice([1, 1, 2, 3])
        products = dict.fromkeys(self.random.choices([*DEMAND], [*DEMAND.values()], k=picks))
        return [{"product": it, "quantity": self.random.choice([1, 1, 2])} for it in products]

    def extras(self) -> Json:
        extras = {"note": f"gift {next(self.numbers)}", "keys": [self.random.choice(CARDS)]}
        return {name: value for name, value in extras.items() if self.chance(0.5)}

    def visitor(self) -> str:
        return self.new_id("guest") if self.chance(0.4) else self.random.choice(CUSTOMERS)

    def other_customer(self, order: Order) -> str:
        return self.random.choice([it for it in CUSTOMERS if it != order.user])

    def new_order(self, user: str = "") -> Order:
        return Order(self.new_id("A"), user or self.random.choice(CUSTOMERS))

    def new_id(self, prefix: str) -> str:
        return f"{prefix}-{next(self.numbers):04}/web"

    def chance(self, probability: float) -> bool:
        return self.random.random() < probability
