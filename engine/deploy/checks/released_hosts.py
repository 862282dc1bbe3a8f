"""Hosts that a release has prepared. RELEASE has its commit, and RELEASED_SLUICE the path of its program."""

import os
import shutil
from functools import partial
from pathlib import Path

from hosts import Host, boot
from operator_steps import INSTALL, PAGE, PREPARE, blocks, has_voters, shell
from sandbox import wait_for

SCRIPT_OF_93E47DEF = """sluice prepare production || exit
for host in ${*:-$(ls production/hosts)}; do
    scp -rp production/hosts/$host root@$host: && ssh root@$host $host/install || failed=1
done
exit ${failed:-0}
"""


def is_release(commit: str) -> bool:
    return os.environ["RELEASE"] == commit


def as_released(script: str) -> str:
    return shell(f"PATH=$PWD/released:$PATH\n{script}")


def install_program(host: Host, path: str) -> None:
    shell(f"scp -p {path} root@{host.name}:/usr/bin/sluice.new")
    host.run("mv /usr/bin/sluice.new /usr/bin/sluice")


def prepare_released_hosts(door_flags: str = "") -> list[Host]:
    hosts = boot("db1", "db2", "db3")
    Path("deploy.sh").write_text(SCRIPT_OF_93E47DEF if is_release("93e47def") else blocks(PAGE, "sh")[0])
    Path("released").mkdir()
    shutil.copy(os.environ["RELEASED_SLUICE"], "released/sluice")
    for host in hosts:
        install_program(host, "released/sluice")
    as_released(PREPARE.replace("--drop", "--protect /checkout --sale" if is_release("93e47def") else "--drop"))
    shell(f"sed -i 's/--upstream/{door_flags} &/' production/shared/door/door.env")
    as_released(INSTALL)
    wait_for("the released cluster", partial(has_voters, 3))
    return hosts
