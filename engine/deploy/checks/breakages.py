"""Breaks each service of a prepared cluster in turn, and each file that it reads on its host.

The cause must be named, and all must be well again after the repair.
"""

import re
from functools import partial
from pathlib import Path

from hosts import Host, boot, resume_database, stop_database, with_hosts
from operator_steps import (
    ASK_READY,
    buy,
    operate,
    set_up,
    shell,
    start_shop,
    wait_until_ready,
)
from sandbox import run, wait_for

# The files below /etc without which a service cannot work.
FILES = {
    "sluice": ["sluice.toml", "sluice/ca.pem", "sluice/node/accounts.toml", "sluice/node/cluster.secret",
               "sluice/node/backup.key", "sluice/node/tls.pem", "sluice/node/tls.key"],
    "sluice-door": ["sluice/door/door.env", "sluice/door/door.token", "sluice/door/rules.toml",
                    "sluice/door/tls.pem", "sluice/door/tls.key"],
    "sluice-connector@orders": ["sluice/connector/orders.env", "sluice/connector/orders.token"],
    "sluice-backup": ["sluice/backup/backup.env", "sluice/backup/backup.token"],
}
# The journal names a damaged file, or says this about a file with this ending.
CAUSES = {".env": "unexpected argument '--oops'", ".token": "no account has this token"}


def prints(script: str, pattern: str) -> bool:
    printed = operate(script)
    if not re.search(pattern, " ".join(printed.split())):
        raise OSError(f"{script} has printed\n{printed}")
    return True


def expect_finding(pattern: str) -> None:
    """Both forms of `sluice status` fail, and name the cause."""
    for command in "sluice status", ASK_READY:
        wait_for(pattern, partial(prints, f"! {command}", pattern))


def stop_services(hosts: list[Host]) -> None:
    for unit, kind in ("sluice-door", "door"), ("sluice-connector@orders", "sink"), ("sluice-backup", "backup"):
        hosts[0].run(f"systemctl kill --signal=STOP {unit}")
        expect_finding(rf"The {kind} [^.]*db1[^.]* has stopped reporting")
        # systemd starts it again.
        hosts[0].run(f"systemctl kill --signal=KILL {unit}")
        wait_until_ready()

        for host in hosts:
            host.run(f"systemctl stop {unit}")
        expect_finding(rf"The {kind} [^.]* was stopped")
        for host in hosts:
            host.run(f"systemctl start {unit}")
        wait_until_ready()


def stop_node(host: Host) -> None:
    host.run("systemctl stop sluice")
    expect_finding(f"is not connected: {host.name}:7401")
    host.run("systemctl start sluice")
    wait_until_ready()


def lose_database() -> None:
    stop_database()
    expect_finding("cannot write to its database")
    resume_database()
    wait_until_ready()


def fill_disk_of_backups(host: Host) -> None:
    folder = "/var/lib/sluice-backup"
    host.run(f"systemctl stop sluice-backup && mount -t tmpfs -o size=4k tmpfs {folder} && echo >{folder}/other")
    host.run("systemctl start --no-block sluice-backup")
    expect_finding(f"The backup on {host.name} has (failed|ended with an error)")
    host.run("journalctl -u sluice-backup | grep 'No space left'")
    host.run(f"mount -o remount,size=1g {folder}")
    wait_until_ready()


def let_certificate_expire(host: Host) -> None:
    run("faketime", "100 days ago", "openssl", "req", "-x509", "-days", "90", "-subj", "/CN=shop.example",
        "-key", f"production/certificates/{host.name}/door.key", "-out", "expired.pem")
    damage_running_door(host, "tls.pem", Path("expired.pem").read_text(), "has an expired certificate")


def damage_running_door(host: Host, file: str, text: str, finding: str) -> None:
    host.run(f"cat >/etc/sluice/door/{file}", text)
    expect_finding(f"The door on {host.name}:443 {finding}")
    shell(f"sh deploy.sh --replace {host.name}")
    wait_until_ready()


def damage_files(host: Host) -> None:
    for unit, files in FILES.items():
        for file in files:
            cause = f"{file}|{CAUSES.get(Path(file).suffix, file)}"
            host.run(f"systemctl stop {unit} && cp /etc/{file} intact && echo ARGUMENTS=--oops >/etc/{file}")
            since = host.run("date +@%s.%6N").strip()
            host.run(f"systemctl start --no-block {unit}")
            journal = f"ssh root@{host.name} journalctl --output cat --unit {unit} --since {since}"
            wait_for(f"a word about {file}", partial(prints, journal, cause))
            host.run(f"cp intact /etc/{file}")
        host.run(f"systemctl restart {unit}")
    wait_until_ready()


def cut_all_power(hosts: list[Host]) -> None:
    for host in hosts:
        host.switch_off()
    boot(*(host.name for host in hosts))
    wait_until_ready()


def check() -> None:
    db1, db2, db3 = hosts = boot("db1", "db2", "db3")
    shop = set_up()
    shop.kill()
    expect_finding("cannot reach the shop")
    start_shop()
    wait_until_ready()
    lose_database()
    let_certificate_expire(db2)
    damage_running_door(db2, "tls.pem", "oops", "cannot use its changed certificate")
    damage_running_door(db2, "rules.toml", "oops", "cannot use its changed rules")
    stop_services(hosts)
    stop_node(db3)
    damage_files(db1)
    fill_disk_of_backups(db3)
    cut_all_power(hosts)
    operate("sluice drop start sneakers --yes")
    buy("db1", "ada")


with_hosts(check)
