"""Deploys what the hosts must refuse: wrong files, old and foreign folders, and a second cluster."""

import json
from functools import partial
from pathlib import Path

from hosts import Host, boot, with_hosts
from operator_steps import has_voters, operate, set_up, shell, wait_until_ready
from sandbox import expect_error, wait_for

# A file, an edit for sed, and words of the error.
MISTAKES = [
    ("shared/sluice.toml", "s/memory_max/memory/", "limits.memory"),
    ("shared/sluice.toml", "s/backup.key/lost.key/", "lost.key"),
    ("shared/sluice.toml", "s|/var/lib/|/srv/|", "move the data first"),
    ("shared/hosts.toml", "s/^node/nodes/", "hosts.toml: nodes"),
    ("shared/node/accounts.toml", "s/observe/watch/", "accounts.toml"),
    ("shared/node/cluster.secret", "$a short", "cluster.secret"),
    ("shared/door/rules.toml", "s/turn/tunr/", "rules.toml"),
    ("shared/door/door.env", "s/--rules/--rule/", "sluice-door would not start with /etc/sluice/door/door.env"),
    ("shared/door/door.env", "s|--rules|--logo /etc/sluice/door/logo.png &|", "logo.png"),
    ("shared/door/door.env", "s|door/tls.key|node/tls.key|", "Permission denied"),
    ("shared/backup/backup.env", "s/1h/hourly/", "hourly"),
    ("shared/connector/orders.env", "/SLUICE_POSTGRES/d", "--postgres"),
    ("shared/connector/orders.env", "s|=system|=/etc/sluice/connector/lost.pem|", "lost.pem"),
    ("certificates/db1/node.pem", "3d", "node.pem"),
    ("certificates/db1/door.key", "3d", "door.key"),
]


def deploy(words: str = "", place: str = ".") -> str:
    return shell(f'cd {place} && sh "$OLDPWD"/deploy.sh {words}')


def installed_files() -> str:
    command = "find /etc -path '/etc/sluice*' -type f -exec cksum {} +"
    return "".join(Host(name).run(command) for name in ("db1", "db2", "db3"))


def refuse(error: str, words: str = "", place: str = ".") -> None:
    before = installed_files()
    expect_error(error, deploy, words, place)
    assert installed_files() == before, error
    print(f"  refused: {error}", flush=True)


def check_defaults(host: Host) -> None:
    assert host.run("systemctl show --value -p MemoryMax sluice").strip().isdigit()
    wait_for("the sink's consent", lambda: json.loads(
        operate("sluice group show postgres-sink --json")).get("accepts_exchanges"))


def make_mistakes() -> None:
    for name, edit, error in MISTAKES:
        path = Path("production", name)
        good = path.read_text()
        shell(f"sed -i '{edit}' {path}")
        refuse(error, "db1")
        path.write_text(good)
    shell("echo 'backup = [\"vault\"]' >>production/shared/hosts.toml")
    refuse("no host of backup/backup.env answers")
    shell("sed -i '$d' production/shared/hosts.toml")
    assert "installed" not in deploy()


def edit_on(host: Host) -> None:
    host.run("echo '# Mine' >>/etc/sluice/door/rules.toml")
    assert "kept /etc/sluice/door/rules.toml" in deploy()
    shell("echo '# Ours' >>production/shared/door/rules.toml")
    refuse("edited on this host")
    assert "restart" not in deploy("--replace")
    assert "# Mine" in host.run("cat /etc/sluice/door/rules.toml.old")
    shell(f"scp -rp production/hosts/db1 root@{host.name}:")
    expect_error("another host", host.run, "db1/install")


def use_other_copies() -> None:
    shell("mkdir colleague; cp -a production colleague; sluice prepare production --new-token shop")
    deploy("db3")
    refuse("which this folder lacks", place="colleague")
    shell("sluice prepare colleague/production --new-token monitor")
    refuse("which this folder lacks", "--replace db1", "colleague")
    deploy("--replace-history", "colleague")
    refuse("which this folder lacks")
    shell("rm -r production; mv colleague/production .; sluice prepare other/production --host db1,db2,db3")
    refuse("another cluster", place="other")
    refuse("another key", "--replace-history", "other")


def interrupt(host: Host, absent: Host) -> None:
    """One host is off, and the other cannot write the last of the new files."""
    shell("sluice prepare production --new-token door --renew")
    absent.switch_off()
    token = host.run("cat /etc/sluice/door/door.token")
    obstacle = "/etc/sluice/node/tls.pem.new"
    host.run(f"touch {obstacle} && mount --bind {obstacle} {obstacle}")
    expect_error(f"incomplete on {absent.name} {host.name}", deploy)
    assert host.run(f"umount {obstacle} && cat /etc/sluice/door/door.token") == token
    boot(absent.name)
    absent.run("systemctl start sluice-door")
    assert deploy().count("systemctl restart sluice-door\n") == 3
    shell("for host in db1 db2 db3; do ssh root@$host \"systemctl restart 'sluice*.service'\"; done")
    assert "restart" not in deploy()
    wait_until_ready()


def lose_all(hosts: list[Host]) -> None:
    """First only the data is lost, and the nodes start without a deployment."""
    refuse("leave out --new-cluster", "--new-cluster")
    for command in "systemctl stop sluice && rm -r /var/lib/sluice/*", "systemctl start --no-block sluice":
        for host in hosts:
            host.run(command)
    wait_for("the advice of the nodes", lambda: "sluice restore" in " ".join(
        operate("sluice status 2>&1 || true").split()))
    for host in hosts:
        host.destroy()
    boot("db1", "db2", "db3")
    refuse("sluice restore")
    deploy("--new-cluster db1")
    deploy()
    wait_for("a new cluster", partial(has_voters, 3))


def check() -> None:
    db1, db2, db3 = hosts = boot("db1", "db2", "db3")
    set_up()
    check_defaults(db1)
    make_mistakes()
    edit_on(db3)
    use_other_copies()
    interrupt(db2, db3)
    lose_all(hosts)


with_hosts(check)
