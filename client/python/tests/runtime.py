"""What only Python has: forks, loops, cancelled tasks, signals, pickles. It needs SLUICE_NODES."""

import asyncio
import http.client
import json
import os
import pickle
import random
import re
import signal
import socket
import threading
import time
import unittest
import uuid
from concurrent.futures import ThreadPoolExecutor
from contextlib import closing
from importlib import resources
from unittest import mock

import sluice
from sluice import _sockets
from sluice._thread_lane import ThreadWaiter

URL = os.environ["SLUICE_NODES"]
ADDRESS = URL.removeprefix("http://")
PATIENT = {"timeout": 60, "attempt_timeout": 60}


def ask(method: str, path: str, **body: object) -> dict:
    with closing(http.client.HTTPConnection(ADDRESS)) as connection:
        headers = {"Content-Type": "application/json"}
        connection.request(method, f"/v1/{path}", json.dumps(body) if body else None, headers)
        return json.load(connection.getresponse())


class Runtime(unittest.TestCase):
    def setUp(self) -> None:
        # This runs last. No thread of a test may meet the mocks of the next one.
        self.addCleanup(self.join_threads)
        self.product = self.id()
        self.items = {self.product: 1}
        self.created = ask("PUT", f"products/{self.product}", stock=10_000)["sequence"]
        self.client = self.enterContext(sluice.Client(URL, **PATIENT))
        self.shop = sluice.Shop(self.client)

    def join_threads(self) -> None:
        for thread in set(threading.enumerate()) - {threading.current_thread()}:
            thread.join(60)
            self.assertFalse(thread.is_alive(), thread)

    def hold(self, shop: sluice.Shop | sluice.AsyncShop, **options: object) -> object:
        """Holds one unit for a new cart."""
        return shop.hold(uuid.uuid4().hex, "ada", self.items, **options)

    def held(self) -> int:
        return int(ask("GET", f"products/{self.product}")["held"])

    def test_a_buyer_key_is_the_same_in_each_language(self) -> None:
        key = sluice.buyer_key("sixteen bytes ok", "card", "fp_ü")
        self.assertEqual(key, "card:157d0532-6e9a1509b02b5045")
        self.assertRaises(ValueError, sluice.buyer_key, "sixteen bytes ok", "card", None)

    def test_forks_and_threads_share_no_id_and_no_connection(self) -> None:
        def buy(_: int) -> None:
            random.seed(1)
            held = self.shop.hold(cart := self.client.new_id(), "ada", self.items)
            self.assertEqual(self.shop.show(cart).reference, held.reference)

        def buy_in_threads() -> None:
            with ThreadPoolExecutor(5) as threads:
                list(threads.map(buy, range(50)))

        buy_in_threads()
        children = []
        for _ in range(3):
            children.append(os.fork())
            if children[-1] == 0:
                try:
                    buy_in_threads()
                    self.client.close()
                    os._exit(0)
                finally:
                    os._exit(1)
        buy_in_threads()
        self.assertEqual([os.waitpid(child, 0)[1] for child in children], [0, 0, 0])
        self.assertEqual(self.held(), 250)

    def test_one_client_serves_several_loops_with_few_connections(self) -> None:
        client = sluice.AsyncClient(URL, **PATIENT)

        async def rush() -> None:
            async with client:
                await asyncio.gather(*(self.hold(sluice.AsyncShop(client)) for _ in range(400)))
                self.assertLess(len(os.listdir("/proc/self/fd")), 300)

        with ThreadPoolExecutor(2) as threads:
            list(threads.map(asyncio.run, [rush(), rush()]))
        self.assertEqual(self.held(), 800)

    def test_the_hold_of_a_cancelled_task_is_given_up(self) -> None:
        async def cancel_twice() -> list[bytes]:
            connections, heads = asyncio.Queue(), []
            silent = await asyncio.start_server(lambda *it: connections.put_nowait(it), "127.0.0.1")
            url = f"http://127.0.0.1:{silent.sockets[0].getsockname()[1]}"
            async with silent, sluice.AsyncShop(url, **PATIENT) as shop:
                for _ in range(2):
                    task = asyncio.create_task(shop.hold(self.product, "ada", self.items))
                    reader, writer = await connections.get()
                    with closing(writer):
                        heads.append(await reader.readuntil(b"\r\n\r\n"))
                        task.cancel()
                        await asyncio.wait([task])
            return heads

        first, second = asyncio.run(cancel_twice())
        attempt = re.search(rb"Sluice-Attempt: (\w+)", first)[1]
        self.assertIn(b"Sluice-Given-Up: " + attempt, second)

    def test_cancelled_tasks_send_nothing_and_spare_the_others(self) -> None:
        async def rush() -> None:
            async with sluice.AsyncShop(URL, **PATIENT) as shop:
                carts = [f"{self.product}-{nth % 50}" for nth in range(100)]
                tasks = [asyncio.create_task(shop.hold(cart, 1, self.items)) for cart in carts]
                await asyncio.sleep(0)
                # The last 50 wait for the earlier call with their cart.
                for task in tasks[:20] + tasks[60:80]:
                    task.cancel()
                await asyncio.wait(tasks)
                self.assertTrue(all(task.cancelled() or task.result() for task in tasks))
                self.assertEqual(await shop.show(carts[15]), sluice.EmptyCart())

        asyncio.run(rush())
        self.assertEqual(self.held(), 40)

    def test_a_fork_in_a_rush_leaves_both_clients_usable(self) -> None:
        stop, has_bought = threading.Event(), threading.Semaphore(0)

        def buy(_: int) -> None:
            while not stop.is_set():
                self.client.cancel(self.product)
                has_bought.release()

        with ThreadPoolExecutor(20) as threads:
            buyers = threads.map(buy, range(20))
            for _ in range(5):
                has_bought.acquire()
                if (child := os.fork()) == 0:
                    try:
                        self.client.cancel(self.product)
                        os._exit(not self.hold(self.shop))
                    finally:
                        os._exit(1)
                self.assertEqual(os.waitpid(child, 0)[1], 0)
            stop.set()
            list(buyers)
        self.assertEqual(self.held(), 5)

    def test_interrupts_do_not_use_up_the_room_of_the_client(self) -> None:
        def interrupt() -> None:
            connections.append(self.enterContext(silent.accept()[0]))
            connections[-1].recv(1)
            signal.pthread_kill(threading.main_thread().ident, signal.SIGUSR1)

        signal.signal(signal.SIGUSR1, signal.default_int_handler)
        silent, connections = self.enterContext(socket.create_server(("127.0.0.1", 0))), []
        with sluice.Client(f"http://127.0.0.1:{silent.getsockname()[1]}", **PATIENT) as client:
            for _ in range(6):
                with self.assertRaises(KeyboardInterrupt):
                    threading.Thread(target=interrupt).start()
                    client.cancel("A-1")

    def test_a_caller_that_a_signal_suspends_stops_no_other(self) -> None:
        def buy(nth: int) -> None:
            while not stop.is_set():
                self.client.cancel(f"{self.product}-{nth}")
                has_bought.release()

        def wait_and_stall(waiter: ThreadWaiter, deadline: float) -> bool:
            is_woken = wait(waiter, deadline)
            if threading.current_thread() is threading.main_thread():
                while has_bought.acquire(blocking=False):
                    pass
                stalls.append(all(has_bought.acquire(timeout=30) for _ in range(50)))
            return is_woken

        stop, has_bought, stalls = threading.Event(), threading.Semaphore(0), []
        wait = ThreadWaiter.wait
        with mock.patch.object(ThreadWaiter, "wait", wait_and_stall), ThreadPoolExecutor(5) as pool:
            buyers = pool.map(buy, range(5))
            while len(stalls) < 5 and all(stalls):
                self.client.cancel(self.product)
            stop.set()
            list(buyers)
        self.assertNotIn(False, stalls)

    def test_a_process_without_further_threads_still_sells(self) -> None:
        with mock.patch("threading.Thread.start", side_effect=RuntimeError):
            # A caller with less time than a request has does not send it itself.
            for timeout in (50, None, 50):
                self.assertTrue(self.hold(self.shop, timeout=timeout))

    def test_a_cancelled_poll_closes_its_connection(self) -> None:
        async def poll() -> None:
            connections = asyncio.Queue()
            silent = await asyncio.start_server(lambda *it: connections.put_nowait(it), "127.0.0.1")
            url = f"http://127.0.0.1:{silent.sockets[0].getsockname()[1]}"
            async with silent, sluice.AsyncClient(url, timeout=600, attempt_timeout=600) as client:
                task = asyncio.create_task(client.take_events("mailers", "worker"))
                reader, writer = await connections.get()
                await reader.readline()
                task.cancel()
                await reader.read()
                writer.close()

        asyncio.run(poll())

    def test_a_wrong_object_is_no_name(self) -> None:
        answer = self.client.restock(self.product, 1, id=uuid.uuid4())
        for name, mistake in {
            "id": lambda: self.client.cancel(answer),
            "user": lambda: self.client.put_ban({"id": 7}),
            "quantity": lambda: self.client.restock(self.product, object()),
            "items": lambda: self.client.return_units("A", items=[{"product": "a", "quantity": 1}]),
        }.items():
            self.assertRaisesRegex(TypeError, f"^{name} ", mistake)

    def test_an_async_handler_of_the_plain_client_loses_no_event(self) -> None:
        class Awaitable:
            def __await__(self) -> object:
                yield

        ask("PUT", "groups/runtime", start_after=self.created, kinds=["reserved"])
        held, stop, events = self.shop.hold("runtime", 2**64 - 1, self.items), threading.Event(), []
        with self.assertRaisesRegex(TypeError, "AsyncClient"):
            self.client.consume("runtime", lambda _: Awaitable())
        self.client.consume("runtime", lambda event: (events.append(event), stop.set()), stop=stop)
        found = [(event.id, event.user, event.quantity) for event in events]
        self.assertEqual(found, [(held.order, str(2**64 - 1), 1)])

    def test_no_request_of_a_consumer_outlasts_its_loop(self) -> None:
        def record(stream: socket.socket, data: bytes, deadline: float) -> object:
            method, path = data.split()[:2]
            if is_ack := path.endswith(b"/ack"):
                is_in_flight.set()
                time.sleep(0.3)
            response = send(stream, data, deadline)
            answered.append(b"ack" if is_ack else method)
            return response

        async def never_awaited() -> None: ...

        def end_loop(_: sluice.Event) -> object:
            self.assertTrue(is_in_flight.wait(60))
            return self.enterContext(closing(never_awaited()))

        ask("PUT", "groups/ending", start_after=self.created, kinds=["reserved"])
        self.hold(self.shop)
        send, is_in_flight, answered = _sockets._ask, threading.Event(), []
        with mock.patch.object(_sockets, "_ask", record):
            self.assertRaisesRegex(TypeError, "AsyncClient", self.client.consume, "ending", end_loop)
            at_return = answered.copy()
            self.join_threads()
        self.assertEqual(at_return[-2:], [b"ack", b"DELETE"])
        self.assertEqual(answered, at_return)

    def test_a_refusal_is_false_and_typed(self) -> None:
        refusal = self.client.staff_order("ada", {self.product: 10_001}, "a gift")
        self.assertFalse(refusal)
        self.assertEqual(refusal.failed_items[0].free, 10_000)
        self.assertTrue((resources.files(sluice) / "py.typed").is_file())

    def test_errors_survive_a_pickle(self) -> None:
        with self.assertRaisesRegex(sluice.Rejected, "quantity") as rejected:
            self.client.restock(self.product, -1)
        for error in (rejected.exception, sluice.OutcomeUnknown("lost", "A-1"), sluice.Gap(1, 2)):
            self.assertEqual(vars(pickle.loads(pickle.dumps(error))), vars(error))

    def test_bad_settings_name_their_cause(self) -> None:
        for cause, settings in {
            "empty": {"nodes": []},
            "HTTP port": {"nodes": f"sluice://{ADDRESS}"},
            "password": {"nodes": f"http://shop:secret@{ADDRESS}"},
            "token": {"token": "a\r\nb"},
            "timeout": {"timeout": 0},
            "calls_max": {"calls_max": 0},
            "https": {"ca_file": "ca.pem"},
            "none.pem": {"nodes": f"https://{ADDRESS}", "ca_file": "none.pem"},
        }.items():
            with self.assertRaisesRegex(ValueError, cause):
                sluice.Client(**{"nodes": URL, **settings})


unittest.main()
