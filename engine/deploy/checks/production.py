"""Follows docs/operate/production.md. Then it changes the cluster as the other pages say, while buyers come."""

import json
import re
import shutil
import ssl
from functools import partial
from pathlib import Path

from hosts import Host, boot, with_hosts
from operator_steps import (
    ASK_READY,
    INSTALL,
    PAGE,
    PREPARE,
    buy,
    commands,
    follow,
    has_voters,
    operate,
    set_up,
    shell,
    wait_until_ready,
)
from sandbox import DEPLOY, expect_error, wait_for
from transcripts import steps_under

SECRETS = {"sluice": "node/cluster.secret", "sluice-door": "door/door.token",
           "sluice-connector": "connector/orders.token", "sluice-backup": "backup/backup.token"}


def check_repetition() -> None:
    assert operate("sluice digest --wait 60s").count(" agrees") == 2
    assert json.loads(shell(PREPARE.strip() + " --json"))["changed"] == []
    assert "installed" not in shell(INSTALL)


def check_installation(host: Host) -> None:
    for unit in "sluice", "sluice-door", "sluice-connector@orders", "sluice-backup":
        host.run(f"systemd-analyze verify --man=no --recursive-errors=no {unit}.service")
        host.run(f"systemd-analyze security --threshold=25 {unit}.service")
    for user, secret in SECRETS.items():
        readable = host.run(f"/usr/sbin/runuser -u {user} -- find /etc/sluice -mindepth 2 -readable").split()
        assert f"/etc/sluice/{secret}" in readable
        assert len({Path(path).parent for path in readable}) == 1, readable


def lose(host: Host) -> None:
    members = json.loads(operate("sluice node list --json"))["members"]
    [node] = [member["node"] for member in members if f"{host.name}:7401" in member.values()]
    wait_for(f"{host.name} to lead", partial(operate, f"sluice node transfer {node}"))
    host.switch_off()
    buy("db2", "bob")
    reconcile = "sluice reconcile " + PREPARE.splitlines()[-1]
    assert "2 equal, 0 missing" in wait_for("the comparison", partial(operate, reconcile))
    drill = "".join(commands("backup.md", "Rehearse a restore")).replace("@vault", "@db2")
    drill = drill.replace('--postgres "$SLUICE_POSTGRES"', PREPARE.splitlines()[-1])
    Path("payments.csv").write_text("payment,state,time,reference\n")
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
    boot("db4", "db5")
    shell(add + INSTALL)
    wait_for("five voters", partial(has_voters, 5))
    shell(restart)
    buy("db5", "dan")


def move_backups(old: Host) -> None:
    [vault] = boot("vault")
    for step in steps_under("Give the backups their own host", PAGE):
        follow(step)
    wait_for("a backup in the vault", partial(vault.run, "ls /var/lib/sluice-backup/*.log"))
    vault.run("test ! -e /etc/sluice/node")
    assert old.run("systemctl is-active sluice-backup || true") == "inactive\n"


def check() -> None:
    db1, db2, _ = boot("db1", "db2", "db3")
    # The Debian package has left its sample on one host.
    db2.run(f"cat >/etc/sluice.toml <<'END'\n{(DEPLOY / 'debian/sluice.toml').read_text()}END")
    set_up()
    check_repetition()
    check_installation(db1)
    operate("sluice drop start sneakers --yes")
    buy("db1", "ada")
    lose(db1)
    boot("db1")
    wait_for("three voters", partial(has_voters, 3))
    renew()
    replace_token()
    grow()
    move_backups(db2)
    wait_until_ready()
    logs = "".join(log.read_text() for log in Path("logs").glob("db?"))
    assert "RecordCatalogue" not in logs, "idle sinks fill the audit log"


with_hosts(check)
