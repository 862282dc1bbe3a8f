"""Applies the rendered chart in the order of Argo CD, and fails if a secret changes unasked."""

import base64
import json
from pathlib import Path
from typing import Any

from control_plane import CORE, NAMESPACE, api, start_control_plane
from kubelet import DOMAIN, Kubelet, secret
from sandbox import (
    GATEWAY,
    RELEASED_CHART,
    CommandError,
    Sandbox,
    main,
    run,
    unpack_released_chart,
    wait_for,
)

SECRETS = "sluice-credentials", "sluice-authority", "sluice-tls"
STOPPED = "stopped=true"
STAFF = "accounts.helpdesk.roles={support,merchandise},accounts.helpdesk.teams={care}"
DROP = 'drop = "shoes"\nopens = "2097-01-15T10:00Z"\nwaiting_room.rate = "5/s"\nproducts.A.stock = 5\n'


def packed_chart() -> Path:
    [chart] = Path("packages").glob("*.tgz")
    return chart


def read_secrets() -> list[dict[str, str]]:
    return [secret(name) for name in SECRETS]


def has_job_succeeded() -> bool:
    [job] = api(f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs")["items"]
    assert not job["status"].get("failed"), job["status"]
    return bool(job["status"].get("succeeded"))


def sync(*values: str) -> None:
    """Runs the hooks, applies the rest, and prunes the secrets that belong to the release."""
    objects = run("helm", "template", "sluice", packed_chart(), "--set", ",".join(values)).split("\n---\n")
    hooks = "\n---\n".join(it for it in objects if "PreSync" in it)
    run("kubectl", "apply", "--validate=strict", "--warnings-as-errors", "-f-", text=hooks)
    wait_for("the job", has_job_succeeded)
    run("kubectl", "apply", "-f-", text="\n---\n".join(it for it in objects if "PreSync" not in it))
    run("kubectl", "delete", "secret", "--selector=app.kubernetes.io/instance=sluice")
    run("kubectl", "delete", "-f-", text=hooks)


def verify_certificate(host: str) -> None:
    tls = secret("sluice-tls")
    Path("ca.crt").write_text(tls["ca.crt"])
    for purpose in "sslserver", "sslclient":
        run("openssl", "verify", "-x509_strict", "-CAfile", "ca.crt", "-purpose", purpose, "-verify_hostname", host,
            text=tls["tls.crt"])


def upgrade_a_release_of_helm() -> None:
    run("helm", "install", "sluice", RELEASED_CHART, "--set", f"image.repository=none,{STOPPED}")
    before = read_secrets()
    run("helm", "upgrade", "sluice", packed_chart(), "--reuse-values")
    assert read_secrets()[:2] == before[:2]
    run("helm", "uninstall", "sluice")
    run("kubectl", "delete", "secret", "--all")


def install_with_helm_into_a_new_namespace() -> None:
    run("helm", "install", "sluice", packed_chart(), "--create-namespace", "-n", "new", "--set", f"{STOPPED},{STAFF}")
    run("helm", "upgrade", "sluice", packed_chart(), "-n", "new", "--reuse-values")
    credentials = api("/api/v1/namespaces/new/secrets/sluice-credentials")["data"]
    assert "helpdesk.token" in credentials
    assert b'"returns"' in base64.b64decode(credentials["accounts.toml"])
    assert not api("/apis/batch/v1/namespaces/new/jobs")["items"]


def create_the_secrets_once() -> None:
    sync(STOPPED)
    verify_certificate(f"sluice-0.sluice-nodes.{DOMAIN}")
    before = read_secrets()
    sync(STOPPED)
    assert read_secrets() == before


def change_only_what_was_asked() -> None:
    credentials, authority, _ = read_secrets()
    api(f"{CORE}/secrets/sluice-credentials", "PATCH", {"data": {"monitor.token": None}})
    sync(STOPPED, STAFF, "accounts.shop=null,hostNames={stock.shop.example}")
    changed = {key for key, _ in secret("sluice-credentials").items() ^ credentials.items()}
    assert changed == {"accounts.toml", "helpdesk.token", "monitor.token", "shop.token"}, changed
    assert secret("sluice-authority") == authority
    verify_certificate("stock.shop.example")


def renew_a_certificate_that_ends_soon() -> None:
    sync(STOPPED)
    Path("tls.key").write_text(secret("sluice-tls")["tls.key"])
    short = run("openssl", "req", "-x509", "-key", "tls.key", "-subj", "/CN=short", "-days", "30")
    api(f"{CORE}/secrets/sluice-tls", "PATCH", {"stringData": {"tls.crt": short}})
    sync(STOPPED)
    run("openssl", "x509", "-checkend", str(700 * 86400), text=secret("sluice-tls")["tls.crt"])


def keep_the_secrets_of_a_released_chart() -> None:
    run("kubectl", "delete", "secret", "--all")
    run("kubectl", "apply", "-f-",
        text=run("helm", "template", "sluice", RELEASED_CHART, "--set", f"image.repository=none,{STOPPED}"))
    credentials, authority, _ = read_secrets()
    sync(STOPPED)
    del credentials["accounts.toml"]
    assert credentials.items() < secret("sluice-credentials").items()
    assert secret("sluice-authority") == authority
    verify_certificate(f"sluice.{DOMAIN}")


def scrape(kubelet: Kubelet, component: str, metric: str) -> None:
    spec = api(f"/apis/monitoring.coreos.com/v1/namespaces/{NAMESPACE}/podmonitors/sluice-{component}")["spec"]
    [endpoint] = spec["podMetricsEndpoints"]
    pod = wait_for(f"a {component}", lambda: kubelet.ready(component))[0]
    assert spec["selector"]["matchLabels"].items() <= pod.metadata["labels"].items()
    url = f"{endpoint['scheme']}://{pod.container.address}:{pod.port(endpoint['port'])}{endpoint['path']}"
    wait_for("its metrics", lambda: metric in run("curl", "--fail", url))


def prepare_a_drop(kubelet: Kubelet) -> None:
    sync(STAFF, "monitoring.podMonitor=true,door.enabled=true,door.autoscaler.minReplicas=1",
         f"door.args={{--drop=shoes,--protect=/,--upstream=http://{GATEWAY}:8000,--shop-health=off}}",
         f"connectors[0].name=orders,connectors[0].args={{postgres-sink,--postgres=postgres://shop@{GATEWAY}/shop}}")
    wait_for("three nodes", lambda: len(kubelet.ready("node")) == 3)
    wait_for("the rollout", lambda: kubelet.ready("rollout"))
    node = kubelet.pods["sluice-0"].container
    (node.root / "var/lib/sluice/drop.toml").write_text(DROP)
    wait_for("the drop", lambda: node.execute("sluice", "apply", "/var/lib/sluice/drop.toml"))
    scrape(kubelet, "door", "sluice_door_")
    scrape(kubelet, "connector-orders", "sluice_connector_")

    def read_status() -> Any:
        try:
            return json.loads(node.execute("sluice", "status", "--drop=shoes", "--json"))
        except CommandError as error:
            return json.loads(str(error).splitlines()[1])

    # The sink has no database.
    wait_for("a status that misses only these", lambda: {
        it["check"] for it in read_status()["findings"] if it["result"] not in ("ok", "hint")} == {"sink", "backup"})


def check(sandbox: Sandbox) -> None:
    start_control_plane()
    unpack_released_chart("eeea3107")
    kubelet = Kubelet(sandbox)
    for step in [
        upgrade_a_release_of_helm,
        install_with_helm_into_a_new_namespace,
        create_the_secrets_once,
        change_only_what_was_asked,
        renew_a_certificate_that_ends_soon,
        keep_the_secrets_of_a_released_chart,
    ]:
        print(step.__name__.replace("_", " "), flush=True)
        step()
    print("prepare a drop", flush=True)
    prepare_a_drop(kubelet)


main(check)
