"""Renders the chart with good and bad values. It needs Helm, but no cluster."""

import base64
import json
import os
import re
import shutil
import tempfile
from pathlib import Path

from sandbox import DEPLOY, RELEASED_CHART, expect_error, run, unpack_released_chart

CHART = DEPLOY / "chart"
OWN_SECRETS = "tlsSecret=tls,credentialsSecret=credentials"
SINK = "connectors[0].name=orders,connectors[0].args={postgres-sink}"
ALL_PARTS = f"front.enabled=true,door.enabled=true,door.args={{--drop=a}},backup.claim=b,{SINK}"


def render(*values: str, chart: str | Path = CHART) -> str:
    return run("helm", "template", "sluice", chart, *(f"--set={it}" for it in ("image.repository=sluice", *values)))


def names_of(kind: str, text: str) -> set[str]:
    return set(re.findall(rf"^kind: {kind}\n(?:type.*\n)?metadata:\n  name: (.*)", text, re.MULTILINE))


def refuse_bad_values() -> None:
    for values, words in [
        ("image.repository=", "set image.repository"),
        ("image.pullPolicy=always", "pullPolicy"),
        ("enabled=false", "condition"),
        ("nodes.replicas=2", "replicas"),
        ("nodes.replica=3", "replica"),
        ("accounts.admin.roles={buy}", "reserved"),
        ("accounts.node.roles={buy}", "reserved"),
        ("accounts.erp.roles={sell}", "roles"),
        ("accounts.erp.roles={consume}", "needs groups"),
        ("accounts.erp.roles={consume},accounts.erp.groups={Orders}", "Orders: the name"),
        ("accounts.Erp.roles={buy}", "Erp: the name"),
        ("accounts.shop.teams={ care}", "teams"),
        (f"{SINK},connectors[0].name={'a' * 23}", "1 to 32"),
        ("door.enabled=true", "set door.args"),
        ("restore.file=x", "needs backup.claim"),
        ("restore.survivor=data-sluice-0", "choose another pod"),
    ]:
        expect_error(words, render, values)


def accept_each_role_of_the_manual() -> None:
    page = (DEPLOY / "../../docs/reference/access.md").read_text()
    table = page.partition("\n| role |")[2].partition("\n\n")[0]
    roles = re.findall(r"^\| `(\w+)`", table, re.MULTILINE)
    assert {"buy", "support"} <= set(roles), roles
    fields = f"roles={{{','.join(roles)}}}", "groups={*}", "people={ada@shop.example}", "teams={customer care}"
    assert "customer care" in render(*(f"accounts.staff\\.eu.{field}" for field in fields))


def give_new_roles_only_to_nodes_that_know_them() -> None:
    for role in '"returns"', '"stock"', '"sign"', 'roles = ["backup"]':
        for values, is_given in ("newRoles=true", True), ("newRoles=false", False), ("", False):
            [accounts] = re.findall(r"accounts\.toml: (.*)", render("secretsJob.enabled=false", values))
            assert (role in base64.b64decode(accounts).decode()) == is_given, (role, values)
    for values, operators in ("", 1), ("restore.catchUp=true", 2), ("accounts.tool.roles={operate}", 3):
        [accounts] = re.findall(r"accounts\.toml: (.*)", render("secretsJob.enabled=false,newRoles=true", values))
        assert base64.b64decode(accounts).count(b'"operate"') == operators, values
    # With the values of a release, admin can still operate through a front node, and catch up in the pod of the
    # backups. `helm template` sees no cluster, so this copy pretends to be a new installation.
    chart = shutil.copytree(CHART, Path("new-installation"))
    template = chart / "templates/_secrets.tpl"
    template.write_text(template.read_text().replace('lookup "v1" "Secret" .Release.Namespace ""', "true"))
    [accounts] = re.findall(r"accounts\.toml: (.*)", render("secretsJob.enabled=false", chart=chart))
    assert base64.b64decode(accounts).count(b'"operate"') == 3, "admin, front and backup"


def give_each_pod_the_pull_policy() -> None:
    for values in ALL_PARTS, "stopped=true,backup.claim=b,restore.file=x":
        text = render(values, "image.pullPolicy=Never")
        assert text.count("imagePullPolicy: Never") == text.count(" image: ") > 0


def work_as_a_subchart() -> None:
    shutil.copytree(CHART, "shop/charts/sluice")
    Path("shop/Chart.yaml").write_text(json.dumps({
        "apiVersion": "v2", "name": "shop", "version": "1.0.0",
        "dependencies": [{"name": "sluice", "version": "*", "condition": "sluice.enabled"}]}))
    for value, expected in ("true", {"sluice"}), ("false", set()):
        text = render(f"sluice.enabled={value},sluice.image.repository=a,global.region=eu", chart="shop")
        assert names_of("StatefulSet", text) == expected


def monitor_each_part_that_has_metrics() -> None:
    monitored = "monitoring.podMonitor=true"
    assert names_of("PodMonitor", render(ALL_PARTS, monitored)) == {
        "sluice-node", "sluice-front", "sluice-door", "sluice-connector-orders"}
    for args, flags, ports in [
        ("relay", 1, ["7410"]),
        ("relay,--metrics-listen=0.0.0.0:9100", 1, ["9100"]),
        ("relay,--metrics-listen,[::]:9100,--json", 1, ["9100"]),
        ("relay,--metrics-listen=127.0.0.1:9100", 1, []),
        ("tail", 0, []),
    ]:
        text = render(monitored, f"connectors[0].name=a,connectors[0].args={{{args}}}")
        assert text.count("--metrics-listen") == flags, args
        assert re.findall(r"name: metrics, containerPort: (\d+)", text) == ports, args
        assert ("sluice-connector-a" in names_of("PodMonitor", text)) == bool(ports), args


def render_the_same_each_time() -> None:
    for values in ALL_PARTS, "tlsSecret=tls", "credentialsSecret=credentials", OWN_SECRETS:
        text = render(values)
        assert text == render(values) and not names_of("Secret", text), values
        assert ("kind: Job" in text) == (values != OWN_SECRETS)
    assert len(names_of("Secret", render("secretsJob.enabled=false"))) == 3


def keep_released_values() -> None:
    """`--reuse-values` replaces the defaults by those of the installed release."""
    unpack_released_chart("eeea3107")
    shutil.copytree(CHART, "reused")
    shutil.copy(f"{RELEASED_CHART}/values.yaml", "reused")
    assert render(ALL_PARTS, chart="reused") == render(ALL_PARTS)
    values = ALL_PARTS, OWN_SECRETS, "image.tag=same,door.enabled=false,rollout.enabled=false"
    assert render(*values, chart=RELEASED_CHART) == render(*values)


with tempfile.TemporaryDirectory() as folder:
    os.chdir(folder)
    for step in [
        refuse_bad_values,
        accept_each_role_of_the_manual,
        give_new_roles_only_to_nodes_that_know_them,
        give_each_pod_the_pull_policy,
        work_as_a_subchart,
        monitor_each_part_that_has_metrics,
        render_the_same_each_time,
        keep_released_values,
    ]:
        print(step.__name__.replace("_", " "), flush=True)
        step()
