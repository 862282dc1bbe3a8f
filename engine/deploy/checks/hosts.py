"""Hosts for `production.py` and the manual. Each has its own network, processes, users, /etc and /var/lib.

Call this only within the namespaces of `sandbox.isolate` or of a page, because it mounts over system folders.
"""

import os
import shutil
import signal
import sys
from functools import partial
from pathlib import Path

from sandbox import DEPLOY, GATEWAY, run, spawn, wait_for

NAMES = "db1", "db2", "db3", "db4", "db5", "vault", "sluice.internal"
ADDRESSES = {name: f"10.77.0.{number}" for number, name in enumerate(NAMES, start=11)}

STAND_INS = {
    "ssh": """pid=$(cat "$SANDBOX/machines/${1#root@}/pid"); shift
        exec env -i PATH=/usr/bin:/usr/sbin SANDBOX="$SANDBOX" \
            nsenter --target "$pid" --mount --net --pid --uts sh -c "cd /home && $*" """,
    "scp": """case $2 in
        root@*) path=${2#*:}; ssh "${2%%:*}" tar -c -C "${path%/*}" "${path##*/}" | tar -x -C "$3" ;;
        *) host=${3#root@}; cp "$1" "$2" "$SANDBOX/machines/${host%:}/home" ;;
        esac""",
    "systemctl": f'exec {os.path.realpath(sys.executable)} -B "$SANDBOX/systemctl.py" "$@"',
}

BOOT = """set -e
    cd "machines/$0"
    hostname "$0"
    mount -t overlay overlay -o lowerdir=/etc,upperdir=etc,workdir=work /etc
    mount --bind ../../names /etc/hosts
    mount --bind lib /var/lib
    mount --bind home /home
    mount -t tmpfs tmpfs /var/log
    mount -t tmpfs tmpfs /run
    cp ../../database/ca.pem /etc/ssl/certs/ca-certificates.crt
    touch booted
    sleep infinity & wait"""


def create_network(binary: str) -> None:
    """This process is the operator's machine, and also has the names `shop` and `orders`."""
    for name in "logs", "machines", "bin":
        Path(name).mkdir()
    run("mount", "-t", "tmpfs", "tmpfs", "machines")
    run("ip", "-batch", "-", text="link set lo up\nlink add lan address 02:00:00:00:00:01 type bridge\n"
        f"address add {GATEWAY}/24 dev lan\nlink set lan up\n")
    names = {"localhost": "127.0.0.1", "shop orders": GATEWAY, **ADDRESSES}
    Path("names").write_text("".join(f"{address} {name}\n" for name, address in names.items()))
    run("mount", "--bind", "names", "/etc/hosts")
    shutil.copy(binary, "bin/sluice")
    shutil.copy(DEPLOY / "checks/systemctl.py", ".")
    for name, script in STAND_INS.items():
        Path("bin", name).write_text(f"#!/bin/sh -e\n{script}\n")
        Path("bin", name).chmod(0o755)
    run("mount", "-t", "overlay", "overlay", "-o", "lowerdir=bin:/usr/bin", "/usr/bin")
    os.environ["PATH"] = "/usr/bin:/usr/sbin"


def start_database() -> None:
    """It accepts only TLS with a password. The hosts get its authority as that of their system."""
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    run("sluice", "certificates", "database", "--host", "orders")
    Path("database/password").write_text("PASSWORD")
    run("chown", "-R", "nobody", "database")
    as_owner = ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"]
    run(*as_owner, programs / "initdb", "--no-sync", "--username=shop", "--pwfile=database/password", "database/data")
    Path("database/data/pg_hba.conf").write_text("hostssl all all all scram-sha-256\n")
    spawn("postgres", *as_owner, programs / "postgres", "-D", "database/data", "-h", "orders", "-k", "",
          "--ssl=on", "--ssl_cert_file=../node.pem", "--ssl_key_file=../node.key",
          "--dynamic_shared_memory_type=mmap")
    wait_for("the database", partial(query, "CREATE DATABASE shop", "postgres"))
    os.environ["SSL_CERT_FILE"] = os.path.abspath("database/ca.pem")


def query(statement: str, database: str = "shop") -> str:
    return run("psql", f"postgres://shop:PASSWORD@orders/{database}", "-Atc", statement).strip()


class Host:
    """Boots with the disk that an earlier host of this name has left."""

    def __init__(self, name: str) -> None:
        self.name = name
        disk = Path("machines", name)
        for folder in "etc", "work", "lib", "home":
            (disk / folder).mkdir(parents=True, exist_ok=True)
        (disk / "booted").unlink(missing_ok=True)
        self.process = spawn(name, "unshare", "--net", "--uts", "--pid", "--mount-proc", "--kill-child",
                             "sh", "-c", BOOT, name)
        wait_for(f"the start of {name}", (disk / "booted").exists)
        self.pid = int(run("pgrep", "--parent", str(self.process.pid)))
        (disk / "pid").write_text(str(self.pid))
        address = ADDRESSES[name]
        run("ip", "-batch", "-", text=f"link add {name} type veth peer eth0 netns {self.pid}\n"
            f"link set {name} master lan up\n")
        run("nsenter", f"--target={self.pid}", "--net", "ip", "-batch", "-",
            text=f"link set lo up\naddress add {address}/24 dev eth0\n"
            f"link set eth0 address 02:00:00:00:00:{address[-2:]} up\n")
        self.run("systemctl default")

    def run(self, command: str) -> str:
        return run("ssh", f"root@{self.name}", command)

    def kill(self) -> None:
        """The network goes first, so that no connection is closed, as in a loss of power."""
        run("ip", "link", "delete", self.name)
        os.kill(self.pid, signal.SIGKILL)
        self.process.wait()
