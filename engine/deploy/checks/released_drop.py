"""Follows docs/operate/upgrade.md in the middle of a drop, on hosts that run a release.

Buyers pass its doors all the time, and the shop uses its packages for Python, Node and Java. No call
of theirs may fail, and its sink must record each order. Its backups must restore them all.
"""

import json
import re
from functools import partial
from http.server import ThreadingHTTPServer
from pathlib import Path
from threading import Thread

from hosts import query, with_hosts
from operator_steps import FIND_CLUSTER, INSTALL, PREPARE, commands, operate, shell
from released_hosts import as_released, install_program, prepare_released_hosts
from released_shops import PRODUCT, ReleasedShop, TicketEcho
from sandbox import wait_for

POSTGRES = PREPARE.splitlines()[-1]


def start_drop() -> None:
    Path("drop.toml").write_text(f"""drop = "sneakers"
limit = 1
waiting_room = {{ rate = "20/s", wave = "2s", ticket_time = "1h", turn = "1h" }}
products.{PRODUCT} = {{ stock = 10000, hold = "1h" }}
""")
    as_released(FIND_CLUSTER + "sluice apply drop.toml --deadline 60s; sluice drop start sneakers --yes")


def check_backups(folder: str, sold: int) -> None:
    printed = operate(f"sluice drill {folder} --backup-key-file production/shared/node/backup.key {POSTGRES}")
    assert re.search(rf"^  sold +{sold} units$", printed, re.MULTILINE) and "no findings" in printed, printed


def sold_in_table() -> list[str]:
    return sorted(query("SELECT user_text FROM sluice_orders WHERE state = 'sold'").split())


def await_orders(shops: list[ReleasedShop], when: str) -> None:
    """The third payment from now on is that of a buyer who has not joined yet."""
    numbers = {shop: len(shop.paid) + 2 for shop in shops}
    wait_for(f"new orders {when}", lambda: all(
        len(shop.paid) > number and shop.paid[number] in sold_in_table() for shop, number in numbers.items()))


def check() -> None:
    Thread(target=ThreadingHTTPServer(("shop", 8000), TicketEcho).serve_forever, daemon=True).start()
    hosts = prepare_released_hosts(door_flags="--work 100")
    start_drop()
    shops = [ReleasedShop(name, host.name) for name, host in zip(("python", "node", "java"), hosts)]
    for shop in shops:
        shop.start()
    await_orders(shops, "before the upgrade")

    back_up, check_config, restart_nodes, restart_services, ask_status = commands("upgrade.md", "The procedure")
    as_released(FIND_CLUSTER + back_up)
    for host in hosts:
        install_program(host, "common/usr/bin/sluice")
    shell(check_config)
    for host in hosts:
        shell(restart_nodes.replace("db1 db2 db3", host.name).replace("break", "exit"))
        await_orders(shops, f"after the node of {host.name}")
    # Only the new format of the ledger can store the name of a delivery.
    operate("sluice product put SOCKS --stock 1")
    wait_for("the new format", partial(operate, "sluice product restock SOCKS 1 --delivery DN-1"))
    await_orders(shops, "through the released doors and sinks")
    shell("scp -rp root@db1:/var/lib/sluice-backup released-backups")
    shell(restart_services)
    wait_for("a healthy cluster", lambda: "All is well" in operate(ask_status))
    shell(INSTALL)
    for host in hosts:
        host.run("systemctl restart sluice-backup")
    await_orders(shops, "after the upgrade")

    for shop in shops:
        shop.must_stop.set()
    wait_for("the slow buyers", lambda: not any(shop.is_alive() for shop in shops))
    paid = sorted(user for shop in shops for user in shop.paid)
    wait_for(f"exactly {len(paid)} orders in the table", lambda: sold_in_table() == paid)
    results = json.loads(operate("sluice drop results sneakers --json"))
    assert (results["held"], results["sold"]) == (0, len(paid)), results
    assert operate("sluice digest --wait 60s").count(" agrees") == 2
    wait_for("the comparison", partial(operate, "sluice reconcile " + POSTGRES))
    assert query("SELECT count(*) FROM sluice_orders WHERE payment = 'payment-of-' || user_text") == str(len(paid))
    shell("scp -rp root@db1:/var/lib/sluice-backup new-backups")
    for folder in "released-backups", "new-backups":
        check_backups(folder, len(paid))


with_hosts(check, "RELEASE", "RELEASED_SLUICE", "RELEASED_PACKAGES", "DRIVER_PATH")
