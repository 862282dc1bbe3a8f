"""The random steps of a raffle and its waiting list. Each method makes one kind.

No seed fixes the draw, so each case must come about after any draw.
"""

from collections.abc import Callable
from dataclasses import replace
from random import Random

from steps import Call, is_success, path

from .cart_list import Entry
from .oracle import now_ms
from .raffle import SHOE, Raffle

# With fewer, a fair draw could keep the order of arrival.
RAFFLE_PAYERS = 13
STEPS = 30
# The history goes on until it has had each of these, but not for ever.
RUNS_MAX = 40
CASES = {f"entry {it}" for it in ("changed", "held", "paid", "already_waiting", "limit_reached")}
CASES |= {f"offer {it}" for it in ("sold", "sold_out", "taken back", "crash")}
CASES |= {"wait withdrawn", "wait banned", "entry after a declined card", "card used twice"}


class Entrants:
    def __init__(self, raffle: Raffle, random: Random) -> None:
        self.raffle = raffle
        self.carts = raffle.carts
        self.oracle = raffle.oracle
        self.random = random
        self.tabs: list[Entry] = []
        self.cards = 0
        self.weights: dict[Callable[[], None], int] = {
            self.new_entry: 8,
            self.old_tab: 5,
            self.second_lot: 4,
            self.change_card: 2,
            self.withdraw: 2,
        }

    def begin(self) -> None:
        self.raffle.open()
        self.new_entry()
        while len(self.carts.payers()) < RAFFLE_PAYERS:
            self.run(5)
        self.raffle.draw()
        self.offer_to_payer()
        self.weights |= {
            self.restock: 6,
            self.consume: 5,
            self.click_after_offer: 2,
            self.decline: 3,
            self.try_another_card: 2,
            self.ban: 2,
        }

    def run(self, steps: int = STEPS) -> None:
        for _ in range(steps):
            self.take_step()
        self.check_carts()

    def take_step(self) -> None:
        [step] = self.random.choices(list(self.weights), list(self.weights.values()))
        self.oracle.step_ms = now_ms()
        step()

    def run_after_backup(self) -> None:
        """Leaves an open offer, a cart of the backup that still waits, and an entry to be lost."""
        carts = self.carts
        carts.unsaved.clear()
        self.withdraw()
        self.change_card()
        # In one step, each held pair can pass on to a payer.
        while len(carts.payers() - carts.unsaved) > len(carts.held) + 2:
            self.take_step()
        self.offer_to_payer()
        self.new_entry()
        self.check_carts()

    def offer_to_payer(self) -> None:
        while all(it.token != "good" for it in self.carts.held.values()):
            self.restock()
        self.raffle.receive()

    def send_lost_entries(self) -> None:
        lost = self.carts.restored()
        assert lost and self.carts.waiting and self.carts.held, "the restore checks too little"
        self.check_carts()
        for entry in lost:
            self.send(entry)

    def finish(self) -> None:
        # Offers from before an outage must still sell.
        self.raffle.work()
        for _ in range(RUNS_MAX):
            self.run()
            if self.oracle.findings or CASES <= self.oracle.seen.keys():
                break
        else:
            raise AssertionError(f"the raffle lacks {CASES - self.oracle.seen.keys()}")
        self.raffle.work()
        # The drop ends with an open offer and a loser.
        while len(self.carts.payers()) < 2:
            self.new_entry()
        self.offer_to_payer()
        self.raffle.end()

    def check_carts(self) -> None:
        self.raffle.receive()
        self.raffle.check_carts({it.cart for it in self.tabs})

    def send(self, entry: Entry) -> None:
        """A cart with an offer only repeats its entry. `buyers` has the changes of a hold."""
        self.tabs.append(entry)
        self.raffle.enter(self.carts.held.get(entry.cart, entry))

    def new_entry(self) -> None:
        self.send(self.newcomer())

    def old_tab(self) -> None:
        self.send(self.random.choice(self.tabs))

    def second_lot(self) -> None:
        # Ever fewer of the tabs have a cart that waits.
        waiting = self.pick(self.carts.waiting) if self.random.random() < 0.5 else None
        first = waiting or self.random.choice(self.tabs)
        if self.random.random() < 0.5:
            self.send(replace(self.newcomer(), user=first.user))
        else:
            if waiting:
                self.oracle.seen["card used twice"] += 1
            self.send(replace(self.newcomer(), fingerprint=first.fingerprint))

    def change_card(self) -> None:
        if entry := self.pick(self.carts.waiting):
            self.send(replace(self.newcomer(), cart=entry.cart, user=entry.user))

    def withdraw(self) -> None:
        if entry := self.pick(self.carts.waiting):
            self.raffle.release(entry.cart, entry.user)

    def restock(self) -> None:
        # If free pairs piled up, no cart would ever wait again.
        if self.carts.free():
            return
        call = Call("POST", f"products/{SHOE}/restock", {"quantity": 1}, f"pair-{self.carts.stock}")
        assert is_success(self.raffle.twin.call(call))
        self.raffle.log("one more pair")
        self.carts.stock += 1
        self.carts.serve()

    def consume(self) -> None:
        self.raffle.work(crashes=self.random.random() < 0.3)

    def click_after_offer(self) -> None:
        if entry := self.pick(self.carts.held):
            self.send(entry)

    def decline(self) -> None:
        """She withdraws after her turn, but before the shop has read its event."""
        if entry := self.pick(self.carts.held):
            self.raffle.release(entry.cart, entry.user)
            self.raffle.work()

    def try_another_card(self) -> None:
        """She enters again with the same cart, and then the event of her first offer repeats."""
        self.raffle.work()
        declined = {key: it for key, it in self.carts.offers.items() if it.token == "bad"}
        if entry := self.pick(declined):
            self.send(replace(self.newcomer(), cart=entry.cart, user=entry.user))
            if entry.cart in self.carts.waiting | self.carts.held:
                self.oracle.seen["entry after a declined card"] += 1
            self.raffle.repeat_events(entry.cart)

    def ban(self) -> None:
        if entry := next(iter(self.carts.waiting.values()), None):
            assert is_success(self.raffle.twin.call(Call("PUT", path("bans", entry.user))))
            self.raffle.log("ban", entry.user)
            self.carts.banned.add(entry.user)

    def newcomer(self) -> Entry:
        self.cards += 1
        [token] = self.random.choices(["good", "bad", "lapsing"], [6, 2, 2])
        return Entry(f"entry-{self.cards}", f"fan-{self.cards}", token, f"1{self.cards:015x}")

    def pick(self, entries: dict[str, Entry]) -> Entry | None:
        return self.random.choice(list(entries.values())) if entries else None
