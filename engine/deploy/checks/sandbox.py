"""Runs the image as processes, each with its own root, address and process ids.

Everything happens in new namespaces without a route to the outside. When the check ends, the kernel
ends its processes, and removes its mounts and networks.
"""

import contextlib
import itertools
import json
import os
import signal
import subprocess
import sys
import tempfile
import threading
import time
import traceback
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any

DEPLOY = Path(__file__).resolve().parent.parent
RELEASED_CHART = "released/engine/deploy/chart"
GATEWAY = "10.77.0.1"
# Only a failing check waits this long.
PATIENCE_S = 400


class CommandError(OSError):
    """A program has ended with an error."""


def run(*command: str | Path, text: str = "") -> str:
    done = subprocess.run(
        command, input=text, capture_output=True, text=True, check=False, timeout=2 * PATIENCE_S
    )
    if done.returncode:
        raise CommandError(f"{command[0]} has the status {done.returncode}:\n{done.stdout}{done.stderr}")
    return done.stdout


def spawn(log: str, *command: str | Path) -> subprocess.Popen[bytes]:
    with open(f"logs/{log}", "ab") as file:
        return subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=file, stderr=file)


def wait_for[T](what: str, condition: Callable[[], T | None]) -> T:
    began, last_error = time.monotonic(), None
    while time.monotonic() < began + PATIENCE_S:
        try:
            if result := condition():
                print(f"  {what}: {time.monotonic() - began:.0f} s", flush=True)
                return result
        except OSError as error:
            last_error = error
        time.sleep(1)
    raise AssertionError(f"waited in vain for {what}. The last error: {last_error}")


def expect_error(words: str, action: Callable[..., object], *arguments: object) -> None:
    try:
        action(*arguments)
    except OSError as error:
        assert words in str(error), error
    else:
        raise AssertionError(f"no error with {words!r}")


def unpack_released_chart(release: str) -> None:
    """Writes the chart of a commit to RELEASED_CHART."""
    root = DEPLOY.parent.parent
    run("git", "-c", f"safe.directory={root}", "-C", root, "archive", "--prefix=released/",
        f"--output={Path('released.tar').absolute()}", release, "engine/deploy/chart", "docs/monitoring")
    run("tar", "-xf", "released.tar")


class Sandbox:
    """The packages, a bridge and a name server. The working directory is a temporary one."""

    def __init__(self, binary: str) -> None:
        self.numbers = itertools.count(2)
        self.folder = Path.cwd()
        for name in "logs", "hosts":
            Path(name).mkdir()
        # /etc/resolv.conf can be a link into /run, so only the folder of `ip netns` is replaced.
        Path("/run/netns").mkdir(exist_ok=True)
        run("mount", "-t", "tmpfs", "tmpfs", "/run/netns")
        run("ip", "-batch", "-", text="link set lo up\nlink add pods address 02:00:00:00:00:01 type bridge\n"
            f"address add {GATEWAY}/16 dev pods\nlink set pods up\n")
        Path("resolv.conf").write_text(f"nameserver {GATEWAY}\n")
        run("mount", "--bind", "resolv.conf", "/etc/resolv.conf")
        self.hosts = Path("hosts/all")
        self.hosts.touch()
        self.dns = spawn("dnsmasq", "dnsmasq", "--keep-in-foreground", "--conf-file=/dev/null", "--pid-file=",
                         "--no-resolv", "--no-hosts", "--local=/#/", "--log-facility=-",
                         f"--addn-hosts={self.hosts.absolute()}")
        Path("storage.conf").write_text(
            f'[storage]\ndriver = "vfs"\ngraphroot = "{self.folder}/images"\nrunroot = "{self.folder}/run"\n')
        os.environ.update(CONTAINERS_STORAGE_CONF=f"{self.folder}/storage.conf", BUILDAH_ISOLATION="chroot",
                          IMAGE="localhost/sluice", DPKG_DEB_COMPRESSOR_TYPE="none")
        run(DEPLOY / "package", "all", binary, "packages")
        [archive] = Path("packages").glob("*-image.tar")
        container = run("buildah", "from", "--quiet", f"docker-archive:{archive}").strip()
        image = json.loads(run("buildah", "inspect", container))
        self.image_name = "localhost/sluice:" + archive.name.removeprefix("sluice-").removesuffix("-image.tar")
        self.image_config: Any = image["OCIv1"]["config"]
        self.image_root = Path(run("buildah", "mount", container).strip())
        run("cp", "resolv.conf", self.image_root / "etc")

    def publish(self, records: Sequence[tuple[str, str]]) -> None:
        """Replaces all pairs of a name and an address."""
        text = "".join(f"{address} {name}\n" for name, address in sorted(records))
        if text != self.hosts.read_text():
            self.hosts.write_text(text)
            self.dns.send_signal(signal.SIGHUP)


class Container:
    """Has a read-only root, and an address that no earlier container had."""

    def __init__(self, sandbox: Sandbox, name: str, user: str, env: dict[str, str],
                 mounts: dict[str, Path]) -> None:
        number = next(sandbox.numbers)
        self.name, self.network = name, f"pod{number}"
        self.address = f"10.77.{number // 256}.{number % 256}"
        self.config = sandbox.image_config
        run("ip", "-batch", "-", text=f"netns add {self.network}\n"
            f"link add {self.network} type veth peer eth0 netns {self.network}\n"
            f"link set {self.network} master pods up\n")
        run("ip", "-netns", self.network, "-batch", "-",
            text=f"link set lo up\naddress add {self.address}/16 dev eth0\nlink set eth0 up\n")
        self.root = sandbox.folder / self.network
        self.root.mkdir()
        run("mount", "--bind", "--read-only", sandbox.image_root, self.root)
        for target, source in {"/dev/null": Path("/dev/null"), "/proc": Path("/proc"), **mounts}.items():
            point = Path(f"{sandbox.image_root}{target}")
            (point if source.is_dir() else point.parent).mkdir(parents=True, exist_ok=True)
            point.touch()
            run("mount", "--bind", source, f"{self.root}{target}")
        uid, gid = user.split(":")
        self.prefix = [
            "nsenter", f"--net=/run/netns/{self.network}", "setpriv", "--no-new-privs",
            "env", "-i", *self.config["Env"], *(f"{key}={value}" for key, value in env.items()),
            "unshare", "--pid", "--fork", "--mount-proc", f"--root={self.root}",
            f"--wd={self.config['WorkingDir']}", f"--setuid={uid}", f"--setgid={gid}",
        ]

    def start(self, args: Sequence[str]) -> None:
        command = [*self.config["Entrypoint"], *(args or self.config["Cmd"])]
        self.process = spawn(self.name, *self.prefix, *command)

    def execute(self, *command: str) -> str:
        return run(*self.prefix, *command)

    def pid(self) -> int:
        """The process that has the id 1 in the container."""
        return int(run("pgrep", "--parent", str(self.process.pid)))

    def send(self, number: signal.Signals) -> None:
        while self.process.poll() is None:
            with contextlib.suppress(OSError):
                return os.kill(self.pid(), number)

    def remove(self) -> None:
        run("ip", "-batch", "-", text=f"link delete {self.network}\nnetns delete {self.network}\n")
        run("umount", "--lazy", self.root)


def has_voters(container: Container, count: int) -> set[int]:
    """The ids of the members if these are exactly `count` connected voters. Otherwise it is empty."""
    members = json.loads(container.execute("sluice", "node", "list", "--json"))["members"]
    roles = sorted(member["role"] if member["connected"] else "away" for member in members)
    return {member["node"] for member in members} if roles == ["leader"] + ["voter"] * (count - 1) else set()


def abort(failure: threading.ExceptHookArgs) -> None:
    traceback.print_exception(failure.exc_value)
    os._exit(1)


def main(check: Callable[[Sandbox], None]) -> None:
    isolate(lambda binary: check(Sandbox(binary)))


def isolate(check: Callable[[str], None], *wrapper: str | Path) -> None:
    """Starts the script again in new namespaces, and runs the check there with the binary."""
    if len(sys.argv) != 2 or os.geteuid() != 0:
        sys.exit(f"usage, as root: {sys.argv[0]} BINARY")
    if os.environ.get("SANDBOX") == os.getcwd():
        threading.excepthook = abort
        return check(sys.argv[1])
    with tempfile.TemporaryDirectory() as name:
        folder = Path(name).resolve()
        folder.chmod(0o755)
        # No proxy, token or cluster of the caller is inherited.
        env = {"PATH": os.environ["PATH"] + ":/usr/sbin", "HOME": name, "SANDBOX": str(folder)}
        status = subprocess.call(
            [*wrapper, "unshare", "--net", "--ipc", "--pid", "--mount-proc", "--kill-child", sys.executable, "-Bu",
             *map(os.path.abspath, sys.argv)], cwd=folder, env=env)
        for log in sorted(folder.glob("logs/*")) if status else []:
            print(f"--- {log.name}", *log.read_text(errors="replace").splitlines()[-20:], sep="\n")
    sys.exit(status)
