"""Crashes the shop of docs/guides/own-stock-table.md at each of its lines, and stops its node.

The page's files are in the current folder. Their copies get a node and a database of their own.
"""

import contextlib
import io
import itertools
import os
import runpy
import signal
import sqlite3
import sys
import tempfile
import threading
import unittest
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from types import FrameType, ModuleType
from typing import Any
from unittest.mock import patch

from sluice import Rejected
from sluice.testing import Server

SHOP, REPAIR = Path("shop.py").read_text(encoding="utf-8"), Path("repair.py").resolve()
SKU, UNITS = "SNK-AIR-42", 500
numbers = itertools.count(1)


class Crash(BaseException):
    """It rolls back the open transaction, as the death of the process would."""


@contextlib.contextmanager
def at_line(nth: int, action: Callable[[], None]) -> Iterator[list[int]]:
    """Runs the action before the nth line that the shop executes. Yields the lines so far."""
    lines: list[int] = []

    def trace(frame: FrameType, event: str, _: object) -> Any:
        if event == "line":
            lines.append(frame.f_lineno)
            if len(lines) == nth:
                action()
        return trace if frame.f_code.co_filename == "shop.py" else None

    sys.settrace(trace)
    try:
        yield lines
    finally:
        sys.settrace(None)


class Guide(unittest.TestCase):
    def setUp(self) -> None:
        self.enterContext(contextlib.chdir(self.enterContext(tempfile.TemporaryDirectory())))
        self.calls_sluice = threading.Event()
        self.node = self.enterContext(Server())
        self.shop, self.job = self.start(), self.start()
        self.change("INSERT INTO stock VALUES (?, ?, true), ('SOCKS', 10, false)", SKU, UNITS)
        self.shop.follow_table()

    def start(self) -> ModuleType:
        """A process of the shop, which fails if it calls Sluice while it has a lock."""
        shop = ModuleType("shop")
        source = SHOP.replace('"http://127.0.0.1:7380"', f"{self.node.url!r}, timeout=60")
        source = source.replace('"shop.db"', '"shop.db", check_same_thread=False')
        exec(compile(source, "shop.py", "exec"), vars(shop))  # noqa: S102
        self.addCleanup(shop.client.close)
        self.addCleanup(shop.db.close)
        for owner, name in [(shop.shop, "settle"), (shop.shop, "take_back"), (shop.client, "set_stock")]:
            setattr(owner, name, self.without_locks(getattr(owner, name)))
        return shop

    def without_locks(self, call: Callable[..., object]) -> Callable[..., object]:
        def checked(*arguments: object, **options: object) -> object:
            with contextlib.closing(sqlite3.connect("shop.db", timeout=0)) as db:
                db.execute("BEGIN EXCLUSIVE")
            self.calls_sluice.set()
            return call(*arguments, **options)

        return checked

    def change(self, statement: str, *values: object) -> None:
        with self.job.db:
            self.job.db.execute(statement, values)

    def repair(self) -> None:
        with patch.dict(sys.modules, shop=self.job), contextlib.redirect_stdout(io.StringIO()):
            runpy.run_path(str(REPAIR))

    def pay(self) -> tuple[str, str, str, int]:
        """Returns the arguments of `place_order`."""
        name = f"buyer-{next(numbers)}"
        return self.shop.shop.hold(name, name, {SKU: 1}).reference, f"payment-of-{name}", name, 1

    def expect(self, ordered: int, left: int) -> None:
        [[units]] = self.job.db.execute("SELECT units FROM stock WHERE sku = ?", [SKU])
        [[orders]] = self.job.db.execute("SELECT count(*) FROM orders JOIN sales USING (payment) WHERE state = 'ordered'")
        product = self.job.client.show_product(SKU)
        self.assertEqual((orders, product.sold, units, product.free + product.held), (ordered, ordered, left, left))

    def crash(self) -> None:
        # An exception on the way out of `with db` would skip its rollback.
        self.shop.db.rollback()
        raise Crash

    def run_job(self) -> None:
        """The job would wait for an open transaction, which a later line covers."""
        if not self.shop.db.in_transaction:
            self.repair()

    def test_a_crash_or_the_job_at_any_line_leaves_one_order_and_one_cancellation(self) -> None:
        for action in (self.crash, self.run_job):
            for nth in itertools.count(1):
                sale = self.pay()
                with at_line(nth, action) as lines, contextlib.suppress(Crash):
                    self.assertEqual(self.shop.place_order(*sale), "ordered")
                self.repair()
                [[known]] = self.job.db.execute("SELECT count(*) FROM sales WHERE payment = ?", [sale[1]])
                self.expect(known, UNITS - known)
                self.assertEqual(self.shop.place_order(*sale), "ordered")
                self.expect(1, UNITS - 1)
                with at_line(nth, action) as more_lines, contextlib.suppress(Crash):
                    self.shop.cancel_order(sale[1])
                self.repair()
                kept = int(self.job.state_of(sale[1]) == "ordered")
                self.expect(kept, UNITS - kept)
                self.assertEqual([self.shop.cancel_order(sale[1]), self.shop.place_order(*sale)], ["closed"] * 2)
                self.expect(0, UNITS)
                if nth > max(len(lines), len(more_lines)):
                    break
            self.assertGreater(nth, 20)

    def test_a_crash_at_any_line_places_no_order_for_a_unit_that_the_till_has_sold(self) -> None:
        for nth in itertools.count(1):
            self.change("UPDATE stock SET units = 1 WHERE sku = ?", SKU)
            self.shop.follow_table()
            sale = self.pay()
            self.change("UPDATE stock SET units = 0 WHERE sku = ?", SKU)
            with at_line(nth, self.crash) as lines, contextlib.suppress(Crash):
                self.shop.place_order(*sale)
            self.assertEqual(self.shop.place_order(*sale), "closed")
            self.repair()
            self.expect(0, 0)
            if nth > len(lines):
                break

    def test_other_goods_sell_while_the_node_is_stopped(self) -> None:
        sale, node = self.pay(), self.node._process
        self.calls_sluice.clear()
        with ThreadPoolExecutor(1) as threads:
            node.send_signal(signal.SIGSTOP)
            try:
                os.waitid(os.P_PID, node.pid, os.WSTOPPED)
                order = threads.submit(self.shop.place_order, *sale)
                self.assertTrue(self.calls_sluice.wait(60))
                for _ in range(10):
                    self.change("UPDATE stock SET units = units - 1 WHERE sku = 'SOCKS'")
                self.assertFalse(order.done())
            finally:
                node.send_signal(signal.SIGCONT)
            self.assertEqual(order.result(), "ordered")
        self.expect(1, UNITS - 1)

    def test_a_second_payment_takes_nothing_from_the_first(self) -> None:
        reference, payment, buyer, quantity = self.pay()
        states = [self.shop.place_order(reference, it, buyer, quantity) for it in (payment, "second")]
        self.assertEqual([*states, self.shop.cancel_order("second")], ["ordered", "closed", "closed"])
        self.expect(1, UNITS - 1)

    def test_a_row_that_sluice_rejects_does_not_stop_the_job(self) -> None:
        self.assertRaises(Rejected, self.shop.place_order, "no reference", "first", "ada", 1)
        with patch.object(self.shop, "finish"):
            self.shop.place_order(*self.pay())
        self.repair()
        self.expect(1, UNITS - 1)

    def test_a_late_payment_buys_nothing_that_was_handed_back(self) -> None:
        sold, late = self.pay(), self.pay()
        self.shop.place_order(*sold)
        self.shop.shop.release(late[2], late[2])
        self.change("UPDATE stock SET is_drop = false")
        self.shop.follow_table()
        self.assertEqual(self.shop.place_order(*late), "closed")
        self.shop.cancel_order(sold[1])
        self.repair()
        product = self.shop.client.show_product(SKU)
        self.assertEqual((product.free, product.sold), (0, 0))

    def test_the_job_revives_no_late_payment_of_a_drop_that_was_handed_back(self) -> None:
        drop = f'drop = "sneakers"\non_sale_before = false\nproducts.{SKU} = {{}}\n'
        Path("drop.toml").write_text(drop, encoding="utf-8")
        self.node.apply("drop.toml", start=True)
        sold, late = self.pay(), self.pay()
        self.shop.place_order(*sold)
        self.node._run("drop", "end", "sneakers")
        self.node._run("drop", "hand-back", "sneakers")
        self.repair()
        self.assertEqual([self.shop.place_order(*late), self.shop.cancel_order(sold[1])], ["closed"] * 2)
        self.change("UPDATE stock SET is_drop = false")
        self.repair()
        product = self.shop.client.show_product(SKU)
        self.assertEqual((product.free, product.held, product.sold), (0, 0, 0))

    def test_no_unit_sells_twice_after_the_shop_has_given_up_on_sluice(self) -> None:
        sale = self.pay()
        self.change("UPDATE stock SET is_drop = false, units = 0")
        self.assertEqual(self.shop.place_order(*sale), "closed")
        self.repair()
        self.expect(0, 0)


unittest.main()
