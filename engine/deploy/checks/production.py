"""Follows docs/operate/production.md, with the commands and the files on that page.
Then it changes the cluster as the other pages say, while buyers come through the doors.

The shop is that of the door's tests, and the visitor that of its reference.
"""

import json
import re
import shutil
import ssl
import sys
from functools import partial
from pathlib import Path

from hosts import Host, create_network, query, start_database
from sandbox import DEPLOY, expect_error, isolate, run, spawn, wait_for
from transcripts import Step, steps_under

ROOT = DEPLOY.parent.parent
PAGE = (ROOT / "docs/operate/production.md").read_text()
AUTHORITY = "production/certificates/ca.pem"
SECRETS = {"sluice": "node/cluster.secret", "sluice-door": "door/door.token",
           "sluice-connector": "connector/orders.token", "sluice-backup": "backup/backup.token"}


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


def start_shop() -> None:
    token = Path("production/tokens/shop.token").read_text().strip()
    addresses = re.findall(r"https://db\d:7380", PAGE)
    program = (ROOT / "engine/door/tests/visits/shop.py").read_text()
    program = program.replace('"127.0.0.1", 8000', '"shop", 8000')
    program = program.replace('"http://127.0.0.1:7380"', f"{addresses}, token={token!r}")
    spawn("shop", "env", f"PYTHONPATH={ROOT}/client/python", f"SSL_CERT_FILE={AUTHORITY}",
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
    operate(f"sluice confirm '{buyer}-purchase-1#1' --deadline 60s")
    wait_for(f"the order of {buyer}", partial(
        query, f"SELECT 1 FROM sluice_orders WHERE state = 'sold' AND user_text = '{buyer}'"))


def wait_until_ready() -> None:
    print(wait_for("readiness", partial(operate, ASK_READY)))


def has_voters(count: int) -> bool:
    members = json.loads(operate("sluice node list --json"))["members"]
    return [member["connected"] and member["role"] in ("leader", "voter") for member in members] == [True] * count


def set_up() -> None:
    Path("deploy.sh").write_text(blocks(PAGE, "sh")[0])
    Path("drop.toml").write_text(blocks(PAGE, "toml")[0])
    prepare, install, _, apply, ask_ready = steps_under("Five commands", PAGE)
    follow(prepare)
    start_shop()
    follow(install)
    follow(apply)
    wait_for("readiness", lambda: ask_ready.accepts(operate(ASK_READY)))
    assert operate("sluice digest --wait 60s").count(" agrees") == 2
    assert json.loads(shell(PREPARE.strip() + " --json"))["changed"] == []
    assert "installed" not in shell(INSTALL)


def check_installation(host: Host) -> None:
    for unit in "sluice", "sluice-door", "sluice-connector@orders", "sluice-backup":
        host.run(f"systemd-analyze verify --man=no --recursive-errors=no {unit}.service")
        host.run(f"systemd-analyze security --offline=yes --threshold=25 {unit}.service")
    for user, secret in SECRETS.items():
        readable = host.run(f"/usr/sbin/runuser -u {user} -- find /etc/sluice -mindepth 2 -readable").split()
        assert f"/etc/sluice/{secret}" in readable
        assert len({Path(path).parent for path in readable}) == 1, readable


def check_refusals(host: Host) -> None:
    shell("sluice prepare other --host db1,db2,db3")
    expect_error("another key", host.run, '"$SANDBOX"/other/hosts/db1/install')
    expect_error("another host", host.run, '"$SANDBOX"/production/hosts/db2/install')
    host.run("echo '# Mine' >>/etc/sluice/door/rules.toml")
    assert "kept /etc/sluice/door/rules.toml" in shell(INSTALL)
    shell("echo '# Ours' >>production/shared/door/rules.toml; sluice prepare production")
    expect_error("edited on this host", shell, INSTALL)
    assert "# Mine" in host.run("db1/install --replace && cat /etc/sluice/door/rules.toml.old")
    assert "restart" not in shell(INSTALL)


def lose(host: Host) -> None:
    members = json.loads(operate("sluice node list --json"))["members"]
    [node] = [member["node"] for member in members if f"{host.name}:7401" in member.values()]
    wait_for(f"{host.name} to lead", partial(operate, f"sluice node transfer {node}"))
    host.kill()
    buy("db2", "bob")
    reconcile = "sluice reconcile " + PREPARE.splitlines()[-1]
    assert "2 equal, 0 missing" in wait_for("the comparison", partial(operate, reconcile))
    drill = "".join(commands("backup.md", "Rehearse a restore")).replace("@vault", "@db2")
    wait_for("both sales in the drill", lambda: re.search(r"sold +2 units", operate(drill)))
    wait_for("the secret in a backup", lambda: "needs_apply" not in operate(drill))
    expect_error("status 1", operate, ASK_READY)


def serves(port: int, path: str) -> bool:
    return ssl.get_server_certificate(("db2", port)) == Path(path).read_text()


def renew() -> None:
    old = shutil.copy("production/certificates/db2/node.pem", "old.pem")
    assert "restart" not in shell("".join(commands("security.md", "Renew the certificates")))
    for port, name in (7380, "node"), (443, "door"):
        wait_for(f"the {name}'s certificate", partial(serves, port, f"production/certificates/db2/{name}.pem"))
    assert not serves(7380, old)


def replace_token() -> None:
    steps = commands("security.md", "Replace a token")
    copy, create, _, revoke, *_ = (command.replace("shop", "door") for command in steps)
    shell(copy + create)
    assert shell(INSTALL).count("systemctl restart sluice-door\n") == 3
    shell("for host in db1 db2 db3; do ssh root@$host systemctl restart sluice-door; done")
    shell("accounts=production/shared/node/accounts.toml\n" + revoke + INSTALL)
    wait_for("the end of the old token", lambda: "token_refused" in operate(
        "sluice product list --token-file old.token --json || true"))
    buy("db1", "carol")


def grow() -> None:
    add, *_ = commands("cluster.md", "Add hosts")
    restart, *_ = commands("cluster.md", "Restart the hosts")
    for name in "db4", "db5":
        Host(name)
    shell(add + INSTALL)
    wait_for("five voters", partial(has_voters, 5))
    shell(restart)
    buy("db5", "dan")


def move_backups(old: Host) -> None:
    vault = Host("vault")
    for step in steps_under("Give the backups their own host", PAGE):
        follow(step)
    wait_for("a backup in the vault", partial(vault.run, "ls /var/lib/sluice-backup/*.jsonl"))
    vault.run("test ! -e /etc/sluice/node")
    assert old.run("systemctl is-active sluice-backup") == "inactive\n"


def use_public_certificate() -> None:
    run("sluice", "certificates", "public", "--host", "shop.example")
    for ending in "pem", "key":
        shutil.copy(f"public/node.{ending}", f"production/shared/door/tls.{ending}")
    shell("sluice prepare production\n" + INSTALL)
    wait_for("the public certificate", partial(serves, 443, "public/node.pem"))


def check(binary: str) -> None:
    create_network(binary)
    start_database()
    db1, db2, _ = [Host(name) for name in ("db1", "db2", "db3")]
    # The Debian package has left its sample on one host.
    db2.run(f"cat >/etc/sluice.toml <<'END'\n{(DEPLOY / 'debian/sluice.toml').read_text()}END")
    set_up()
    check_installation(db1)
    check_refusals(db1)
    operate("sluice drop start sneakers --yes")
    buy("db1", "ada")
    lose(db1)
    Host("db1")
    wait_for("three voters", partial(has_voters, 3))
    renew()
    replace_token()
    grow()
    move_backups(db2)
    use_public_certificate()
    wait_until_ready()
    logs = "".join(log.read_text() for log in Path("logs").glob("*-sluice"))
    assert "RecordCatalogue" not in logs, "idle sinks fill the audit log"


isolate(check)
