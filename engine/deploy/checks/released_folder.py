"""Upgrades hosts that release 93e47def has prepared, with the deploy.sh that its users have saved."""

from functools import partial

from hosts import Host, boot, with_hosts
from operator_steps import INSTALL, PREPARE, has_voters, shell, start_shop
from released_hosts import as_released, install_program, prepare_released_hosts
from sandbox import expect_error, wait_for


def convert(old_backup_host: Host) -> None:
    """Only the operator has the new program."""
    tokens = partial(old_backup_host.run, "find /etc /root -name 'backup.token*'")
    as_released("echo 'backup = [\"db3\"]' >>production/shared/hosts.toml\n" + INSTALL)
    assert len(tokens().split()) == 2
    shell("mkdir colleague; cp -a production deploy.sh colleague; sluice prepare production --new-token shop")
    shell(INSTALL)
    assert not tokens()
    old_backup_host.run("systemctl restart 'sluice*.service'")
    expect_error("Nothing was changed", as_released, "cd colleague\n" + INSTALL)
    expect_error("which this folder lacks", shell, "cd colleague\n" + INSTALL)


def upgrade(hosts: list[Host]) -> None:
    shell("sed -i 's/postgres-sink/& --accept-exchanges/' production/shared/connector/orders.env")
    expect_error("orders.env and sluice 0.1.1", shell, INSTALL)
    for host in hosts:
        install_program(host, "common/usr/bin/sluice")
    shell("sed -i 's/--sale/--drop/' production/shared/door/door.env")
    shell(INSTALL)
    for host in hosts:
        host.run("systemctl stop sluice")
    for host in hosts:
        host.run("systemctl start --no-block sluice")
    for host in hosts:
        host.run("systemctl restart 'sluice-*.service'")
    wait_for("the upgraded cluster", partial(has_voters, 3))


def replace(hosts: list[Host]) -> None:
    for host in hosts:
        host.destroy()
    boot(*(host.name for host in hosts))


def check() -> None:
    hosts = prepare_released_hosts()
    start_shop()
    convert(hosts[0])
    upgrade(hosts)

    replace(hosts)
    assert "sluice restore" in shell(INSTALL)
    wait_for("the refusal to found", partial(hosts[0].run, "journalctl -u sluice | grep 'no listed peer has data'"))
    replace(hosts)
    shell("rm -r production\n" + PREPARE + INSTALL)
    wait_for("the cluster of a new folder", partial(has_voters, 3))


with_hosts(check, "RELEASE", "RELEASED_SLUICE")
