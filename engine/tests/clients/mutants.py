"""Copies of the Python package with a known mistake. The stock on the server must show each."""

import shutil
import sys
from pathlib import Path

from driver import Driver

PACKAGE = Path(__file__).resolve().parents[3] / "client/python"
# The scenario that must fail, the file, the right code, and the wrong code.
MUTANTS = {
    "retries with a new id": (
        "each_call_takes_effect_once",
        "_cluster.py",
        "in_doubt |= result.was_sent and not request.route.is_read",
        "request.id = self.ids.new() if request.route.takes_id else request.id",
    ),
    "gives up no attempt": (
        "a_refusal_outlasts_its_leader",
        "_given_up.py",
        "given_up.update(hold.given_up)",
        "pass",
    ),
    "takes a lost batch for unsent": (
        "a_refusal_after_a_lost_batch_stays_true",
        "_lane.py",
        "replace(result, ",
        "replace(result, was_sent=result.was_sent and len(results) == 1, ",
    ),
}


def driver_of(name: str, folder: Path) -> Driver:
    _, file, right, wrong = MUTANTS[name]
    copy = shutil.copytree(PACKAGE / "sluice", folder / name / "sluice")
    text = (copy / file).read_text()
    assert text.count(right) == 1, f"{file} has changed: update the mutant that {name}"
    (copy / file).write_text(text.replace(right, wrong))
    command = [sys.executable, str(PACKAGE / "tests/driver.py")]
    return Driver(name, command, {"PYTHONPATH": str(copy.parent)})
