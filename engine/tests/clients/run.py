"""Runs the scenarios for each client library, against real nodes and through a faulty proxy.

The nodes are aged: each has forgotten an id and a sold order, and has folded another. The suite
must also find the wrong clients of `mutants.py`.

Today's package must have each name, signature and field that a release has recorded, and must run a
program that was written against it. A released package plays the scenarios whose `since` names its
release or an earlier one. In some, the proxy adds the fields, statuses and kinds of events that a
later server might send.
"""

import argparse
import asyncio
import importlib
import re
import resource
import signal
import sys
import tempfile
import time
import traceback
from collections.abc import Callable
from contextlib import closing, nullcontext
from pathlib import Path
from uuid import uuid4

import mutants
import servers
from driver import Driver
from stage import SCENARIOS, Crash, Stage, TooSlow

ROOT = Path(__file__).resolve().parents[3]
SECONDS_MAX = 180
AT_ONCE = 20


async def play(scenario: Callable, driver: Driver, nodes: list, crash: Crash) -> None:
    for short_ms in (700, 4000, 20_000):
        stage = Stage(driver, nodes, crash, short_ms)
        try:
            with closing(stage.proxy):
                await stage.start()
                await scenario(stage)
                for client in stage.clients:
                    await client.close("")
                if scenario.nodes == "single":
                    await stage.remove_group()
                return
        except TooSlow:
            print(f"{driver.name}: {scenario.__name__} needs more than {short_ms} ms to send")
        finally:
            if scenario.nodes == "cluster":
                await stage.crash_leader()
    raise TooSlow


async def passes(case: tuple, nodes: dict, crash: Crash, slots: asyncio.Semaphore) -> bool:
    (scenario, driver), failure = case, ""
    # Those on the cluster wait for each other.
    async with nullcontext() if scenario.nodes == "cluster" else slots:
        began = time.monotonic()
        try:
            async with asyncio.timeout(SECONDS_MAX):
                if scenario.nodes == "own":
                    async with servers.own_node(nodes["single"][0].sluice) as own:
                        await play(scenario, driver, [own], crash)
                elif scenario.nodes == "own cluster":
                    async with servers.own_cluster(nodes["single"][0].sluice) as own:
                        await play(scenario, driver, own, crash)
                else:
                    await play(scenario, driver, nodes[scenario.nodes], crash)
        except Exception:  # noqa: BLE001
            failure = traceback.format_exc()
        finally:
            if (seconds := time.monotonic() - began) > 15:
                print(f"{driver.name}: {scenario.__name__} took {seconds:.0f} s")
    if driver.name in mutants.MUTANTS:
        if "AssertionError: wrong stock" in failure:
            print(f"found the client that {driver.name}: {failure.splitlines()[-1]}")
            return True
        failure += "the stock has not shown this mistake"
    if failure:
        print(f"FAILED {driver.name}: {scenario.__name__}\n{failure}")
    return not failure


def documented_example(language: str, name: str) -> Path:
    examples, page = ROOT / "client" / language / "examples", ROOT / "docs/start/packages.md"
    [source] = [*examples.glob(f"{name}.*", case_sensitive=False), *examples.glob(f"{name}/main.go")]
    # Of a program in Go, the page shows the first function.
    shown = re.sub(r"(?s)^package main.*?\n(func .*?\n}\n).*", r"\1", source.read_text())
    assert shown in page.read_text(), f"{page} does not show {source}"
    assert name != "checkout" or len(shown.splitlines()) <= 17, f"{source} is too long"
    return source


async def check_checkouts(node: servers.Node, checkouts: list[str]) -> None:
    """Each documented checkout buys the last unit, takes no second payment, and is then refused."""
    await node.ask("PUT", "products/SNK-AIR-42", stock=0)
    for sold, checkout in enumerate(checkouts, 1):
        language, program = checkout.split("=", 1)
        source = documented_example(language, "checkout")
        await node.command("product", "restock", "SNK-AIR-42", "1", "--id", str(uuid4()))
        runs = [
            (1, f"sold {language}-1#1"),
            (1, "This order is paid already."),
            (2, "Sorry, SNK-AIR-42 is sold out."),
        ]
        for cart, expected in runs:
            environment = {"SLUICE_NODES": f"{node.http},{node.http}", "CART": f"{language}-{cart}"}
            printed = await servers.output([program], environment)
            assert printed.strip() == expected, f"{source} has printed {printed}"
        assert (await node.ask("GET", "products/SNK-AIR-42"))["sold"] == str(sold)
        print(f"{language}: the checkout has bought a unit")


async def check_consumer(node: servers.Node, checkout: str) -> None:
    """The documented consumer, beside the checkout, acknowledges and leaves at SIGTERM."""
    language, program = checkout.split("=", 1)
    documented_example(language, "consumer")
    await node.ask("PUT", f"products/{language}", stock=1)
    await node.buy(language)
    worker = await servers.start([Path(program).with_name("consumer")], {"SLUICE_NODES": node.http})
    assert await worker.stdout.readline() == f"sold {language}#1\n".encode()
    worker.terminate()
    await worker.wait()
    group = await node.ask("GET", "groups/orders")
    assert (group["members"], group["cursor"]) == (0, group["last"]), group
    print(f"{language}: the consumer has got its order")


async def check_released_shop(node: servers.Node, name: str, program: str) -> None:
    """The shop of a release sells with today's package, and checks its results."""
    file = f"drop = '{name}'\nneeds_ticket = true\nproducts.{name}.stock = 10"
    await node.ask("POST", "drop-files", file=file)
    await node.ask("PUT", f"sales/{name}/keys/1", secret="0123456789abcdef" * 4)
    await node.command("drop", "start", name)
    environment = {"SLUICE_NODES": node.http, "SLUICE_BINARY": node.sluice, "SHOP": name}
    await servers.output([program], environment)
    product = await node.ask("GET", f"products/{name}")
    assert (product["free"], product["held"], product["sold"]) == ("7", "0", "2"), product
    print(f"{name}: the released shop works with today's package")


def drivers_of(options: list[str]) -> list[Driver]:
    return [Driver(name, [path]) for name, path in (it.split("=", 1) for it in options)]


async def run(options: argparse.Namespace, folder: Path) -> bool:
    drivers = drivers_of(options.driver)
    wrong = [mutants.driver_of(name, folder) for name in mutants.MUTANTS if options.mutants]
    cases = [
        (scenario, driver)
        for name, scenario in SCENARIOS.items()
        for driver in drivers
        if re.search(options.only, f"{scenario.__module__}.{name}")
        if not (scenario.http_only and driver.is_native)
        if driver.has_staff_calls or not scenario.staff
        if driver.has_calls_of(scenario.since)
    ] + [(SCENARIOS[mutants.MUTANTS[driver.name][0]], driver) for driver in wrong]
    assert cases, "no scenario is selected"
    async with asyncio.timeout(SECONDS_MAX):
        single, secure, cluster, *_ = await asyncio.gather(
            servers.start_single(options.sluice, folder / "single"),
            servers.start_secure(options.sluice, folder),
            servers.start_cluster(options.sluice, folder),
            *(driver.start() for driver in drivers + wrong),
        )
    nodes = {"single": [single], "secure": [secure], "cluster": cluster}
    crash = Crash(cluster, sum(scenario.nodes == "cluster" for scenario, _ in cases))
    slots = asyncio.Semaphore(AT_ONCE)
    results = await asyncio.gather(*(passes(case, nodes, crash, slots) for case in cases))
    for driver in drivers:
        own = [result for case, result in zip(cases, results) if case[1] is driver]
        print(f"{driver.name}: {sum(own)} of {len(own)} scenarios have passed")
    async with asyncio.timeout(SECONDS_MAX):
        await check_checkouts(single, options.checkout)
        last = (await single.ask("PUT", "groups/end"))["last"]
        await single.ask("PUT", "groups/orders", kinds=["confirmed"], start_after=last)
        for checkout in options.checkout:
            await check_consumer(single, checkout)
        for shop in options.released_shop:
            await check_released_shop(single, *shop.split("=", 1))
    for program in options.program:
        environment = {
            "SLUICE_NODES": single.http,
            "SLUICE_BINARY": str(Path(options.sluice).resolve()),
        }
        async with asyncio.timeout(SECONDS_MAX):
            print(await servers.output([program], environment), end="")
    return all(results)


async def main() -> bool:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sluice", help="the path of the binary")
    many = {"action": "append", "default": []}
    parser.add_argument("--driver", metavar="NAME=PROGRAM", help="`rust` is native", **many)
    parser.add_argument("--released-shop", metavar="NAME=PROGRAM", **many)
    parser.add_argument("--checkout", metavar="LANGUAGE=PROGRAM", **many)
    parser.add_argument("--program", help="a test with SLUICE_NODES and SLUICE_BINARY", **many)
    parser.add_argument("--only", default="", metavar="REGEX", help="a part of FILE.SCENARIO")
    parser.add_argument("--mutants", action="store_true", help="also find the known mistakes")
    parser.add_argument("--thorough", action="store_true", help="also load thorough_*.py")
    options, began = parser.parse_args(), time.monotonic()
    for file in sorted(Path(__file__).parent.glob("*_*.py")):
        if file.match("scenarios_*") or options.thorough and file.match("thorough_*"):
            importlib.import_module(file.stem)
    asyncio.get_running_loop().add_signal_handler(signal.SIGTERM, asyncio.current_task().cancel)
    with tempfile.TemporaryDirectory() as folder:
        try:
            return await run(options, Path(folder))
        finally:
            await asyncio.gather(*map(servers.kill, servers.started))
            print(f"the suite took {time.monotonic() - began:.0f} s")


if __name__ == "__main__":
    sys.stdout.reconfigure(line_buffering=True)
    _, files_max = resource.getrlimit(resource.RLIMIT_NOFILE)
    resource.setrlimit(resource.RLIMIT_NOFILE, (files_max, files_max))
    sys.exit(not asyncio.run(main()))
