"""What an operator and a buyer do, with the commands and the files of docs/operate/production.md.

The shop is that of the door's tests, and the visitor that of its reference.
"""

import json
import re
import sys
from functools import partial
from pathlib import Path
from subprocess import Popen

from hosts import query
from sandbox import DEPLOY, run, spawn, wait_for
from transcripts import Step, steps_under

ROOT = DEPLOY.parent.parent
PAGE = (ROOT / "docs/operate/production.md").read_text()
AUTHORITY = "production/certificates/ca.pem"


def blocks(text: str, language: str) -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.DOTALL | re.MULTILINE)


def commands(page: str, heading: str) -> list[str]:
    """The commands of a section, without the hidden ones."""
    text = re.sub(r"<!-- run: .*", "", (ROOT / "docs/operate" / page).read_text())
    return [step.command + "\n" for step in steps_under(heading, text)]


PREPARE, INSTALL, FIND_CLUSTER, _, ASK_READY = commands("production.md", "Five commands")


def shell(script: str) -> str:
    return run("bash", "-ec", script)


def operate(script: str) -> str:
    return shell(FIND_CLUSTER + script)


def follow(step: Step) -> None:
    printed = operate(step.command) if Path("production").exists() else shell(step.command)
    assert step.accepts(printed), f"{step.command} has printed\n{printed}"


def example(page: str, words: str) -> str:
    return next(block for block in blocks((ROOT / "docs" / page).read_text(), "python") if words in block)


def start_shop() -> Popen[bytes]:
    token = Path("production/tokens/shop.token").read_text().strip()
    addresses = re.findall(r"https://db\d:7380", PAGE)
    program = (ROOT / "engine/door/tests/visits/shop.py").read_text()
    program = program.replace('"127.0.0.1", 8000', '"shop", 8000')
    program = program.replace('"http://127.0.0.1:7380"', f"{addresses}, token={token!r}")
    return spawn("shop", "env", f"PYTHONPATH={ROOT}/client/python", f"SSL_CERT_FILE={AUTHORITY}",
                 sys.executable, "-Bc", program)


def buy(door: str, buyer: str) -> None:
    """Waits at the door, holds a pair, pays, and finds the order in the table."""
    curl = ["curl", "--silent", "--cacert", AUTHORITY, f"https://{door}/checkout?drop=sneakers&account={buyer}"]
    wait_for(f"the door of {door}", lambda: "not_admitted" in run(*curl))
    visitor = example("reference/door.md", "def solve").replace("http://127.0.0.1:7280", f"https://{door}")
    wait_for("a turn", lambda: "admitted" in run("env", f"SSL_CERT_FILE={AUTHORITY}", sys.executable, "-c", visitor))
    # Python has added this ending to a host name without a dot.
    run("sed", "-i", r"s/\.local\t/\t/", "cookies.txt")
    wait_for("a hold", lambda: "reserved" in run(*curl, "--cookie", "cookies.txt"))
    cart = json.loads(operate(f"sluice cart show {buyer}-purchase-1 --json --deadline 60s"))
    operate(f"sluice payment settle {cart['reference']} payment-of-{buyer} --deadline 60s")
    wait_for(f"the order of {buyer}", partial(
        query, f"SELECT 1 FROM sluice_orders WHERE state = 'sold' AND user_text = '{buyer}'"))


def wait_until_ready() -> None:
    wait_for("readiness", partial(operate, "sluice status\n" + ASK_READY))


def has_voters(count: int) -> bool:
    members = json.loads(operate("sluice node list --json"))["members"]
    return [member["connected"] and member["role"] in ("leader", "voter") for member in members] == [True] * count


def set_up() -> Popen[bytes]:
    """Types the five commands, and returns the shop. db1, db2 and db3 must run."""
    Path("deploy.sh").write_text(blocks(PAGE, "sh")[0])
    Path("drop.toml").write_text(blocks(PAGE, "toml")[0])
    prepare, install, _, apply, ask_ready = steps_under("Five commands", PAGE)
    follow(prepare)
    shop = start_shop()
    follow(install)
    follow(apply)
    wait_for("readiness", lambda: ask_ready.accepts(operate(ASK_READY)))
    return shop
