"""Gets and renews the certificates of three doors with certbot, as docs/operate/security.md says.

The authority is Pebble. It looks the public name up, and fetches each challenge from port 80.
"""

import json
import shutil
import ssl
from functools import partial
from pathlib import Path

from hosts import ADDRESSES, Host, boot, with_hosts
from operator_steps import ROOT, blocks, set_up, shell, wait_until_ready
from sandbox import expect_error, run, spawn, wait_for

NAME = "shop.example"
[ASK_CERTBOT] = [block for block in blocks((ROOT / "docs/operate/security.md").read_text(), "sh") if "certbot" in block]
curl = partial(run, "curl", "--silent", "--show-error", "--fail")


def start_authority(hosts: list[Host]) -> None:
    spawn("dns", "pebble-challtestsrv", "-http01=", "-https01=", "-tlsalpn01=", "-defaultIPv6=")
    settings = {"listenAddress": "acme:14000", "managementListenAddress": "acme:15000", "httpPort": 80,
                "certificate": "database/node.pem", "privateKey": "database/node.key"}
    Path("pebble.json").write_text(json.dumps({"pebble": settings}))
    spawn("pebble", "env", "PEBBLE_VA_NOSLEEP=1", "PEBBLE_AUTHZREUSE=0", "PEBBLE_WFE_NONCEREJECT=0",
          "pebble", "-config", "pebble.json", "-dnsserver", "127.0.0.1:8053")
    Path("public-ca.pem").write_text(wait_for("the authority", partial(curl, "https://acme:15000/roots/0")))
    for host in hosts:
        host.run("cat >>/etc/letsencrypt/cli.ini", "\nserver = https://acme:14000/dir\n")
        # The check starts the timer's service itself, and two runs would collide.
        host.run("systemctl is-enabled certbot.timer && systemctl disable --now certbot.timer certbot.service")


def point_name_at(host: Host) -> None:
    curl("--data", json.dumps({"ip": ADDRESSES[host.name]}), "http://127.0.0.1:8055/set-default-ipv4")


def issued(host: Host) -> str:
    return host.run(f"cat /etc/letsencrypt/live/{NAME}/cert.pem")


def serves(host: Host, certificate: str) -> bool:
    return ssl.get_server_certificate((host.name, 443)) == certificate


def visit(host: Host) -> None:
    """A buyer types the name without https, and trusts only the public authority."""
    wait_for(f"the newest certificate of {host.name}", partial(serves, host, issued(host)))
    page = curl("--location", "--cacert", "public-ca.pem", "--connect-to", f"::{host.name}:",
                "--write-out", "%{url_effective}", f"http://{NAME}/shoes?size=43")
    assert page.startswith("Welcome") and page.endswith(f"https://{NAME}/shoes?size=43"), page


def renew(host: Host) -> None:
    old = issued(host)
    host.run(f"sed -i 's/^# renew_before_expiry.*/renew_before_expiry = 20 years/' /etc/letsencrypt/renewal/{NAME}.conf")
    host.run("systemctl start certbot.service")
    assert issued(host) != old


def deploy_bought_certificate(folder: str) -> str:
    run("sluice", "certificates", folder, "--host", NAME)
    for ending in "pem", "key":
        shutil.copy(f"{folder}/node.{ending}", f"production/shared/door/tls.{ending}")
    shell("sh deploy.sh")
    return Path(folder, "node.pem").read_text()


def check() -> None:
    db1, db2, db3 = hosts = boot("db1", "db2", "db3")
    start_authority(hosts)
    set_up()
    wait_for("a bought certificate", partial(serves, db2, deploy_bought_certificate("first")))

    point_name_at(db1)
    db1.run("systemctl stop sluice-door")
    expect_error("connection refused", shell, ASK_CERTBOT)
    db1.run("systemctl start sluice-door")
    shell(ASK_CERTBOT)
    for host in hosts:
        visit(host)

    db1.switch_off()
    for host, door in (db2, db3), (db3, db2):
        point_name_at(door)
        renew(host)
        visit(host)
    boot("db1")
    renew(db1)

    bought = deploy_bought_certificate("second")
    shell("sluice prepare production --renew; sh deploy.sh --replace --replace-history")
    for host in hosts:
        host.run("systemctl restart sluice-door")
        visit(host)
    wait_until_ready()

    db3.run(f"certbot delete -n --cert-name {NAME} && rm /etc/sluice/door/certbot.pem")
    shell("sh deploy.sh")
    wait_for("the way back to a bought certificate", partial(serves, db3, bought))


with_hosts(check)
