"""A real node for the tests of a shop. With pytest, use the fixtures in `sluice.pytest_plugin`."""

import json
import os
import subprocess
import tempfile
import tomllib
from importlib import metadata
from pathlib import Path
from typing import Self

FLAGS = [
    *(f"--{port}listen=127.0.0.1:0" for port in ("", "http-", "redis-", "ops-")),
    *("--json", "--log-filter=error", "--disk-free-min=0", "--clock-sync-wait=0s"),
]


def _installed_server() -> str | None:
    """The program of the package sluice-server. Its environment need not be activated."""
    try:
        files = metadata.files("sluice-server") or []
    except metadata.PackageNotFoundError:
        return None
    programs = (str(file.locate()) for file in files if file.name == "sluice")
    return next(filter(os.path.isfile, programs), None)


class Server:
    """Runs `sluice serve` on free ports and with an empty ledger, until `stop`."""

    def __init__(self, binary: str | os.PathLike[str] | None = None) -> None:
        """
        :param binary: The program. Default: `SLUICE_BINARY`, or else that of the package
            sluice-server, or else `sluice` on the path.
        """
        binary = binary or os.environ.get("SLUICE_BINARY") or _installed_server() or "sluice"
        # The settings of a developer's own node must not reach this one.
        self._environment = {
            name: it for name, it in os.environ.items() if not name.startswith("SLUICE_")
        }
        self._binary = binary
        self._data = tempfile.TemporaryDirectory(prefix="sluice-")
        command = [binary, "serve", f"--data={self._data.name}", *FLAGS]
        try:
            self._process = subprocess.Popen(command, env=self._environment, stdout=subprocess.PIPE)
        except OSError as error:
            self._data.cleanup()
            raise RuntimeError(
                f"cannot start {binary}: put it on the path, install the wheel of sluice-server, "
                "or set SLUICE_BINARY"
            ) from error
        assert self._process.stdout
        line = b""
        try:
            line = self._process.stdout.readline()
            self._native_url: str = json.loads(line)["url"]
            self.url: str = json.loads(line)["http"]
            """The URL of the HTTP port."""
        except (ValueError, KeyError):
            raise RuntimeError(f"{binary} serve has not started: {line.decode()}") from None
        finally:
            if not hasattr(self, "url"):
                self.stop()

    def apply(self, file: str | os.PathLike[str], *, start: bool = False) -> None:
        """Applies the file of a drop, as `sluice apply` does.

        :param start: Whether the drop opens now, whatever time the file has.
        """
        self._run("apply", os.path.abspath(file))
        if start:
            self._run("drop", "start", tomllib.loads(Path(file).read_text("utf-8"))["drop"])

    def stop(self) -> None:
        """Ends the node, and deletes its data."""
        with self._process:
            self._process.kill()
        self._data.cleanup()

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.stop()

    def _run(self, *words: str) -> None:
        command = [self._binary, *words, "--yes", f"--server={self._native_url}"]
        end = subprocess.run(
            command, env=self._environment, input="", capture_output=True, text=True, check=False
        )
        if end.returncode:
            raise RuntimeError(f"sluice {' '.join(words)} has failed:\n{end.stdout}{end.stderr}")
