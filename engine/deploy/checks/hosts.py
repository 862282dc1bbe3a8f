"""Hosts for the checks of production and for the manual. systemd-nspawn boots each, with systemd and sshd.

HOST_SYSTEM names their root folder, which `.ci/run thorough production` installs. No host writes to it.
Call this only below `in_cgroup` and in new namespaces, because it mounts over system folders.
"""

import os
import shutil
import sys
import tempfile
from collections.abc import Callable
from functools import partial
from pathlib import Path

from sandbox import DEPLOY, GATEWAY, isolate, run, spawn, wait_for

NAMES = "db1", "db2", "db3", "db4", "db5", "vault", "sluice.internal"
ADDRESSES = {name: f"10.77.0.{number}" for number, name in enumerate(NAMES, start=11)}


def with_hosts(check: Callable[[], None], *variables: str) -> None:
    """Runs a check that can boot hosts, and that inherits these variables. The script's argument is the program."""
    def set_up(binary: str) -> None:
        create_network(binary)
        check()

    system = os.path.abspath(os.environ.get("HOST_SYSTEM", DEPLOY / "../../target/libraries/host-system/root"))
    inherited = [f"{name}={os.environ[name]}" for name in variables]
    isolate(set_up, DEPLOY / "checks/in_cgroup", "env", f"HOST_SYSTEM={system}", *inherited)


def create_network(binary: str) -> None:
    """This process is the operator's machine, and also has the names `shop`, `orders` and `acme`."""
    if not Path(os.environ["HOST_SYSTEM"]).is_dir():
        sys.exit(f"{os.environ['HOST_SYSTEM']} is missing: `.ci/run thorough production` installs it")
    for name in "logs", "machines", "common/usr/bin", "common/etc/ssl/certs", "common/root/.ssh":
        Path(name).mkdir(parents=True)
    for name in "machines", "/run":
        run("mount", "-t", "tmpfs", "-o", "mode=755", "tmpfs", name)
    run("umount", "--lazy", "/sys/fs/cgroup")
    run("mount", "-t", "cgroup2", "cgroup2", "/sys/fs/cgroup")
    run("ip", "-batch", "-", text="link set lo up\nlink add lan address 02:00:00:00:00:01 type bridge\n"
        f"address add {GATEWAY}/24 dev lan\nlink set lan up\n")
    names = {"localhost": "127.0.0.1", "shop orders acme": GATEWAY, **ADDRESSES}
    Path("names").write_text("".join(f"{address} {name}\n" for name, address in names.items()))
    run("mount", "--bind", "names", "/etc/hosts")
    shutil.copy("names", "common/etc/hosts")
    shutil.copy(binary, "common/usr/bin/sluice")
    os.environ["PATH"] = f"{Path.cwd()}/common/usr/bin:/usr/bin:/usr/sbin"
    set_up_ssh()
    start_database()
    shutil.copy("database/ca.pem", "common/etc/ssl/certs/ca-certificates.crt")


def set_up_ssh() -> None:
    """ssh gets a new key, and sees none of the caller's keys and settings."""
    if (own := Path("~root/.ssh").expanduser()).exists():
        run("mount", "-t", "tmpfs", "tmpfs", own)
    run("ssh-keygen", "-t", "ed25519", "-N", "", "-f", "ssh_key")
    shutil.copy("ssh_key.pub", "common/root/.ssh/authorized_keys")
    host_key = Path(os.environ["HOST_SYSTEM"], "etc/ssh/ssh_host_ed25519_key.pub").read_text()
    Path("known_hosts").write_text(f"* {host_key}")
    Path("ssh_config").write_text(f"IdentityFile {Path.cwd()}/ssh_key\nUserKnownHostsFile {Path.cwd()}/known_hosts\n"
                                  "IdentityAgent none\nBatchMode yes\nConnectTimeout 30\n"
                                  # The default takes ten times as long.
                                  "KexAlgorithms curve25519-sha256\n")
    run("mount", "--bind", "ssh_config", "/etc/ssh/ssh_config")


def start_database() -> None:
    """It accepts only TLS with a password. The hosts get its authority as that of their system."""
    run("sluice", "certificates", "database", "--host", "orders,acme")
    Path("database/password").write_text("PASSWORD")
    run("chown", "-R", "nobody", "database")
    run(*postgres("initdb"), "--no-sync", "--username=shop", "--pwfile=database/password", "database/data")
    Path("database/data/pg_hba.conf").write_text("hostssl all all all scram-sha-256\n")
    resume_database()
    query("CREATE DATABASE shop", "postgres")
    os.environ["SSL_CERT_FILE"] = os.path.abspath("database/ca.pem")


def stop_database() -> None:
    run(*postgres("pg_ctl"), "stop", "-D", "database/data")


def resume_database() -> None:
    spawn("postgres", *postgres("postgres"), "-D", "database/data", "-h", "orders", "-k", "",
          "--ssl=on", "--ssl_cert_file=../node.pem", "--ssl_key_file=../node.key",
          "--dynamic_shared_memory_type=mmap")
    wait_for("the database", partial(query, "SELECT 1", "postgres"))


def postgres(program: str) -> list[str | Path]:
    path = max(Path("/usr/lib/postgresql").glob("*/bin")) / program
    return ["setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups", path]


def query(statement: str, database: str = "shop") -> str:
    return run("psql", f"postgres://shop:PASSWORD@orders/{database}", "-Atc", statement).strip()


class Host:
    """Its whole state is in its folder, so that another process can go on with it."""

    def __init__(self, name: str) -> None:
        self.name = name
        self.folder = Path("machines", name).absolute()

    def run(self, command: str, text: str = "") -> str:
        return run("ssh", f"root@{self.name}", command, text=text)

    def switch_on(self) -> None:
        if not self.folder.exists():
            self.create_disks()
        name, address = self.name, ADDRESSES[self.name]
        run("ip", "-batch", "-", text=f"netns add {name}\nlink add {name} type veth peer eth0 netns {name}\n"
            f"link set {name} master lan up\n")
        run("ip", "-netns", name, "-batch", "-", text=f"link set lo up\naddress add {address}/24 dev eth0\n"
            f"link set eth0 address 02:00:00:00:00:{address[-2:]} up\n")
        group = tempfile.mkdtemp(dir="/sys/fs/cgroup")
        (self.folder / "group").symlink_to(group)
        spawn(name, "sh", "-c", 'echo 0 >"$0"/cgroup.procs && exec "$@"', group,
              "systemd-nspawn", "--boot", "--register=no", "--keep-unit", "--link-journal=no", "--resolv-conf=off",
              f"--machine={name}", f"--directory={self.folder}/root", f"--bind={self.folder}/data:/var/lib/sluice",
              f"--network-namespace-path=/run/netns/{name}", "--console=read-only",
              "systemd.mask=console-getty.service", "systemd.journald.forward_to_console=1")

    def create_disks(self) -> None:
        """The node's data has a disk of its own, with `lost+found`. Only its used part takes memory."""
        folder = self.folder
        for name in "root", "changes/etc", "work", "data":
            (folder / name).mkdir(parents=True)
        (folder / "changes/etc/hostname").write_text(f"{self.name}\n")
        layers = f"lowerdir=common:{os.environ['HOST_SYSTEM']},upperdir={folder}/changes,workdir={folder}/work"
        run("mount", "-t", "overlay", "-o", layers, "overlay", folder / "root")
        run("mkfs.ext4", "-q", folder / "disk", "16G")
        run("mount", "-o", "loop,noinit_itable", folder / "disk", folder / "data")

    def switch_off(self) -> None:
        """The network goes first, so that no connection is closed, as in a loss of power."""
        run("ip", "-batch", "-", text=f"link delete {self.name}\nnetns delete {self.name}\n")
        group = self.folder / "group"
        (group / "cgroup.kill").write_text("1")
        wait_for(f"the end of {self.name}", lambda: "populated 0" in (group / "cgroup.events").read_text())
        group.unlink()

    def destroy(self) -> None:
        self.switch_off()
        run("umount", self.folder / "data", self.folder / "root")
        shutil.rmtree(self.folder)


def boot(*names: str) -> list[Host]:
    """Each host has the disks that it had when it was switched off, or empty ones."""
    hosts = [Host(name) for name in names]
    for host in hosts:
        host.switch_on()
    for host in hosts:
        wait_for(f"the start of {host.name}", partial(host.run, "hostname"))
    return hosts
