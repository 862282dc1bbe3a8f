"""Runs the examples of the manual, and compares what they print with what the pages show.

Each page gets one shell, an empty folder, a network of its own and a node with the default ports.
Python, Node and Java find Sluice's packages.

    ```console                 A line with `$ ` is a command, and the next lines are its output.
    <!-- file: NAME -->        Before a block: writes it into this file.
    <!-- run: COMMAND -->      Runs a command that readers need not see: see functions.sh.
    <!-- no node -->           The page starts its servers itself.
    <!-- repeat -->            Before a block: repeats each command until it prints what is shown.
    <!-- repeat: COMMAND -->   The same, with this hidden command before each try.
    <!-- checked by FILE -->   This script runs the page instead.

A command without output on the page must succeed. In an output, `…` stands for any text in a line,
or alone for any lines. Times and random ids may differ, and so may the spaces between words.
"""

import argparse
import os
import re
import shlex
import subprocess
import sys
import tempfile
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from transcripts import steps_of

HERE = Path(__file__).resolve().parent
ROOT = HERE.parents[2]
FOR_A_TERMINAL = re.compile(r"sluice (door|ban) (?!.*--(json|csv))")
# A URL must not be broken, and an error is one line.
TOO_WIDE = re.compile(r"^(?! *https://|sluice: ).{81}", re.MULTILINE)
PAGE_SECONDS = 480
PAGE_WITH_HOSTS_SECONDS = 1200


def command_of(step):
    if not step.repeats:
        return step.command
    line = step.command
    if step.before_each_try:
        line = f"{step.before_each_try} >/dev/null && {line}"
    if step.must_succeed:
        return shlex.join(["await", "eval", line])
    return shlex.join(["await_transcript", step.shown, line])


def needs_hosts(page):
    return "<!-- run: start_production" in page


def run(steps, page, options, folder):
    """Leaves the output and the exit code of each step in the folder."""
    has_node = "<!-- no node -->" not in page
    script = [f"source {shlex.quote(str(HERE / 'functions.sh'))}", "start_node" * has_node]
    for nth, step in enumerate(steps):
        script.append(f"{{ {command_of(step)}\n}} >$results/{nth} 2>&1; echo $? >$results/{nth}.code")
        if step.must_succeed and needs_hosts(page):
            # Each later step would wait in vain for minutes.
            script.append(f"grep -qx 0 $results/{nth}.code || exit")
    (folder / "script").write_text("\n".join(script))
    (folder / "work").mkdir()
    packages = options.packages.resolve()
    (folder / "node_modules").symlink_to(packages / "node/node_modules")
    # The user postgres must reach its data.
    folder.chmod(0o755)
    user = ["--map-current-user", "--keep-caps"] if os.geteuid() else []
    # All processes of the page end with its shell.
    alone = ["unshare", *user, "--net", "--pid", "--mount-proc", "--kill-child"]
    wrapper = [ROOT / "engine/deploy/checks/in_cgroup"] if needs_hosts(page) else []
    seconds = PAGE_WITH_HOSTS_SECONDS if needs_hosts(page) else PAGE_SECONDS
    inherited = {name: it for name, it in os.environ.items() if not name.startswith("SLUICE_")}
    own = {
        "PATH": f"{options.programs.resolve()}:{packages}/python/venv/bin:{os.environ['PATH']}:/usr/sbin",
        "CLASSPATH": f"{packages}/java/*",
        "PYTHONDONTWRITEBYTECODE": "1",
        "HOST_SYSTEM": str(options.libraries.resolve() / "host-system/root"),
        "TZ": "UTC",
        "RUST_BACKTRACE": "0",
        "packages": str(packages),
        "results": str(folder),
        "repository": str(ROOT),
        "libraries": str(options.libraries.resolve()),
    }
    subprocess.run(
        [*wrapper, "timeout", "--signal=KILL", str(seconds), *alone, "bash", folder / "script"],
        cwd=folder / "work",
        env=inherited | own,
        stdin=subprocess.DEVNULL,
        check=False,
    )


def check(page, options):
    """Returns the number of commands, and what is wrong."""
    steps, complaints = list(steps_of(page)), []
    with tempfile.TemporaryDirectory(ignore_cleanup_errors=True) as name:
        folder = Path(name)
        run(steps, page, options, folder)
        for nth, step in enumerate(steps):
            output, code = folder / str(nth), folder / f"{nth}.code"
            printed = output.read_text(errors="replace") if output.exists() else ""
            if not code.exists():
                complaints.append(f"{step.line}: `{step.command}` has not ended\n{printed}")
                break
            exit_code = int(code.read_text())
            if options.show:
                print(f"$ {step.command}\n{printed}")
            if not step.accepts(printed):
                complaints.append(f"{step.line}: `{step.command}` has printed\n{printed}")
            elif exit_code and step.must_succeed:
                complaints.append(f"{step.line}: `{step.command}` has failed\n{printed}")
            elif FOR_A_TERMINAL.match(step.command) and TOO_WIDE.search(printed):
                complaints.append(f"{step.line}: `{step.command}` needs over 80 columns\n{printed}")
    return len(steps), complaints


def main():
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawTextHelpFormatter)
    parser.add_argument("programs", type=Path, help="the folder with the program sluice")
    parser.add_argument("packages", type=Path, help="the folder of `clients/check install`")
    parser.add_argument("pages", type=Path, nargs="*", help="default: all that need only one host")
    parser.add_argument("--libraries", type=Path, default=ROOT / "target/libraries")
    parser.add_argument("--show", action="store_true", help="print each command with its output")
    parser.add_argument("--hosts", action="store_true", help="choose the pages with several hosts, which need root")
    options = parser.parse_args()
    for wrong in ("$ echo 1\n2", "$ echo 1; echo 2\n1", "$ false", "$ false\n…", "$ exit"):
        _, complaints = check(f"<!-- no node -->\n```console\n{wrong}\n```", options)
        assert complaints, f"this example should have failed: {wrong}"

    paths = options.pages or [ROOT / "README.md", *sorted((ROOT / "docs").rglob("*.md"))]
    paths = [path for path in paths if any(steps_of(path.read_text()))]
    paths = [path for path in paths if "<!-- checked by " not in path.read_text()]
    if not options.pages:
        paths = [path for path in paths if needs_hosts(path.read_text()) == options.hosts]
    assert paths, "no page has an example"
    failed = False
    with ThreadPoolExecutor(2) as threads:
        results = threads.map(lambda path: check(path.read_text(), options), paths)
        for path, (commands, complaints) in zip(paths, results, strict=True):
            name = os.path.relpath(path, ROOT)
            print(f"{name}: {commands} steps", *(f"{name}:{it}" for it in complaints), sep="\n", flush=True)
            failed |= bool(complaints)
    sys.exit(failed)


main()
