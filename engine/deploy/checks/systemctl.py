"""Stands in for systemd on a host of `hosts.py`.

It obeys a unit's command, variables, user, capabilities, state directory, readiness and restarts.
It does not apply the unit's sandbox.
"""

import os
import select
import shlex
import signal
import socket
import subprocess
import sys
import time
from pathlib import Path

UNITS = Path("/etc/systemd/system")
ENABLED = UNITS / "enabled"
# Has a file with the state of each started unit. The unit stops when a file with its name is in STOPS.
STATES = Path("/run/states")
STOPS = Path("/run/stops")


def assignments(text: str) -> dict[str, str]:
    lines = text.replace("\\\n", "").splitlines()
    pairs = (line.split("=", 1) for line in lines if "=" in line and not line.startswith("#"))
    return {name: value.strip('"') for name, value in pairs}


def run_once(name: str, unit: dict[str, str], notices: socket.socket) -> int:
    env = assignments(Path(unit["EnvironmentFile"]).read_text()) if "EnvironmentFile" in unit else {}
    env["NOTIFY_SOCKET"] = notices.getsockname()
    user = unit["User"]
    if "StateDirectory" in unit:
        subprocess.check_call(["install", "-d", "-m", unit["StateDirectoryMode"], "-o", user,
                               f"/var/lib/{unit['StateDirectory']}"])
    capability = unit.get("AmbientCapabilities", "-all").lower().replace("cap_", "+")
    command = shlex.split(unit["ExecStart"].replace("$ARGUMENTS", env.get("ARGUMENTS", "")))
    process = subprocess.Popen(
        ["setpriv", f"--reuid={user}", f"--regid={user}", "--init-groups", "--no-new-privs",
         f"--inh-caps={capability}", f"--ambient-caps={capability}", *command],
        env=env, cwd="/", umask=int(unit["UMask"], 8))
    if unit["Type"] != "notify":
        (STATES / name).write_text("active")
    while process.poll() is None:
        if select.select([notices], [], [], 0.2)[0] and b"READY=1" in notices.recv(4096):
            (STATES / name).write_text("active")
        if (STOPS / name).exists():
            process.send_signal(signal.SIGTERM)
            process.wait()
    return process.returncode


def supervise(name: str) -> None:
    template, at, instance = name.partition("@")
    unit = assignments((UNITS / f"{template}{at}.service").read_text().replace("%i", instance))
    notices = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
    notices.bind(f"/run/notices-{os.getpid()}")
    os.chmod(notices.getsockname(), 0o666)
    final = ["0", *unit.get("RestartPreventExitStatus", "").split()]
    while str(run_once(name, unit, notices)) not in final and not (STOPS / name).exists():
        (STATES / name).write_text("activating")
        time.sleep(int(unit["RestartSec"]))
    (STATES / name).unlink()


def start(name: str, waits: bool) -> None:
    state = STATES / name
    if not state.exists():
        state.write_text("activating")
        log = Path(os.environ["SANDBOX"], "logs", f"{socket.gethostname()}-{name}")
        with log.open("ab") as file:
            subprocess.Popen([sys.executable, __file__, "supervise", name],
                             stdin=subprocess.DEVNULL, stdout=file, stderr=file)
    while waits and state.read_text() != "active":
        time.sleep(0.1)


def stop(name: str) -> None:
    (STOPS / name).touch()
    while (STATES / name).exists():
        time.sleep(0.1)
    (STOPS / name).unlink()


def main() -> None:
    for folder in ENABLED, STATES, STOPS:
        folder.mkdir(exist_ok=True)
    match sys.argv[1:]:
        case ["daemon-reload"]:
            pass
        case ["enable", "--quiet", name]:
            (ENABLED / name).touch()
        case ["disable", "--now", name]:
            (ENABLED / name).unlink()
            stop(name)
        case ["is-active", name]:
            print((STATES / name).read_text() if (STATES / name).exists() else "inactive")
        case ["start", *flags, name]:
            start(name, waits="--no-block" not in flags)
        case ["stop", pattern]:
            for state in sorted(STATES.glob(pattern.removesuffix(".service"))):
                stop(state.name)
        case ["restart", pattern]:
            for state in sorted(STATES.glob(pattern.removesuffix(".service"))):
                stop(state.name)
                start(state.name, waits=True)
        case ["default"]:
            for link in ENABLED.iterdir():
                start(link.name, waits=False)
        case ["supervise", name]:
            supervise(name)
        case words:
            sys.exit(f"this stand-in does not know {words}")


main()
