"""Installs the packed chart, and follows docs/operate/kubernetes.md while a shop sells."""

import contextlib
import http.client
import json
import shlex
import ssl
import sys
import threading
import time
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from control_plane import (
    CORE,
    NAMESPACE,
    api,
    create,
    evict,
    is_rolled_out,
    start_control_plane,
)
from kubelet import DOMAIN, Kubelet, disk, secret
from sandbox import (
    DEPLOY,
    GATEWAY,
    PATIENCE_S,
    Sandbox,
    expect_error,
    has_voters,
    main,
    run,
    spawn,
    wait_for,
)
from transcripts import Step, steps_under

PAGE = (DEPLOY / "../../docs/operate/kubernetes.md").read_text()
DATABASE = f"postgres://shop@{GATEWAY}/postgres"
STOCK = 100_000
VALUES = {
    "newRoles": True,
    "nodes": {"minReadySeconds": 3, "settings": {"cluster": {"records_max": 2_000_000}}},
    "front": {"enabled": True, "autoscaler": {"maxReplicas": 3}},
    "connectors": [{"name": "orders", "args": ["postgres-sink"], "envFrom": [{"secretRef": {"name": "database"}}]}],
    "backup": {"claim": "backups", "follow": False, "schedule": "* * * * *"},
    "monitoring": {"podMonitor": True, "rules": True, "dashboard": True},
}


def helm(command: str, *arguments: str) -> str:
    [chart] = Path("packages").glob("*.tgz")
    return run("helm", command, "sluice", chart, *arguments)


def upgrade(values: str) -> None:
    helm("upgrade", "--reuse-values", "--set", values)


def start_database() -> None:
    programs = max(Path("/usr/lib/postgresql").glob("*/bin"))
    user = ["setpriv", "--reuid=postgres", "--regid=postgres", "--clear-groups"]
    run("install", "-d", "-o", "postgres", "database")
    run(*user, programs / "initdb", "--no-sync", "--username=shop", "--encoding=UTF8", "database")
    Path("database/pg_hba.conf").write_text("host all shop samenet trust\n")
    spawn("postgres", *user, programs / "postgres", "-D", "database", "-h", GATEWAY, "-k", "", "-F",
          "-c", "dynamic_shared_memory_type=mmap")
    create(f"{CORE}/secrets", "database", stringData={"SLUICE_POSTGRES": DATABASE})


class Scenario:
    """The steps depend on each other, in the order of `check`."""

    def __init__(self, kubelet: Kubelet) -> None:
        self.kubelet = kubelet
        self.sold = self.retries = 0
        self.token = self.authority = self.reference = ""

    def sluice(self, *arguments: str) -> Any:
        return json.loads(self.kubelet.pods["sluice-0"].container.execute("sluice", *arguments, "--json"))

    def follow(self, step: Step, old: str = "", new: str = "") -> None:
        """Runs a command of the page, with one text replaced. `kubectl exec` would need a real kubelet."""
        match shlex.split(step.command.replace(old, new)):
            case ["kubectl", "exec", "-i", "deployment/sluice-backup", "--", *command, "<", "payments.csv"]:
                [pod] = wait_for("the pod of the backups", lambda: self.kubelet.ready("backup"))
                printed = run(*pod.container.prefix, *command, text="payment,state,time,reference\n")
            case ["kubectl", "exec", name, "--", *command]:
                printed = wait_for(step.command, lambda: self.kubelet.pods[name].container.execute(*command))
            case ["helm", verb, "sluice", "engine/deploy/chart", *flags]:
                printed = helm(verb, *flags, f"--timeout={PATIENCE_S}s")
            case words:
                printed = run(*words)
        assert step.accepts(printed), f"{step.command} has printed\n{printed}"

    def settle(self, count: int = 3) -> set[int]:
        wait_for("the rollout", lambda: is_rolled_out(count))
        return wait_for(f"{count} voters", lambda: has_voters(self.kubelet.pods["sluice-0"].container, count))

    def send(self, service: str, method: str, path: str, body: object) -> Any:
        request = urllib.request.Request(
            f"https://{service}.{DOMAIN}:7380/v1/{path}", json.dumps(body).encode(),
            {"Authorization": f"Bearer {self.token}", "Content-Type": "application/json"}, method=method)
        context = ssl.create_default_context(cadata=self.authority)
        with urllib.request.urlopen(request, timeout=5, context=context) as reply:
            return json.load(reply)

    def buy(self) -> None:
        """Buys one unit, through the two services in turns."""
        service, cart = ("sluice", "sluice-front")[self.sold % 2], f"cart-{self.sold}"
        # After a lost answer, only the settle is repeated, because a paid cart refuses a hold.
        if not self.reference:
            body = {"user": cart, "items": [{"product": "phone", "quantity": 1}]}
            self.reference = self.send(service, "PUT", f"carts/{cart}", body)["reference"]
        payment = {"reference": self.reference, "payment": f"payment-{self.sold}"}
        assert self.send(service, "POST", "payments/settle", payment)["status"] == "sold"
        self.reference = ""
        self.sold += 1

    @contextlib.contextmanager
    def selling(self) -> Iterator[None]:
        """Sells during the block and after it. Then the ledger and the table must have each sale."""
        goal, self.retries = STOCK, 0

        def sell() -> None:
            while self.sold < goal:
                try:
                    self.buy()
                except (OSError, http.client.HTTPException) as error:
                    self.retries += 1
                    print(f"  the shop repeats a request: {error}")
                    time.sleep(1)
                time.sleep(0.2)

        shop = threading.Thread(target=sell, daemon=True)
        shop.start()
        yield
        goal = self.sold + 6
        wait_for("further sales", lambda: not shop.is_alive())
        product = wait_for("the product", lambda: self.sluice("product", "show", "phone"))
        assert (int(product["sold"]), int(product["free"])) == (self.sold, STOCK - self.sold), product
        query = "select count(*) from sluice_orders where state = 'sold'"
        wait_for(f"{self.sold} orders in PostgreSQL, after {self.retries} retries",
                 lambda: int(run("psql", DATABASE, "-Atc", query)) == self.sold)

    def enforce_pod_security(self) -> None:
        expect_error("violates PodSecurity", run, "kubectl", "run", "root", "--image=none", "--dry-run=server")

    def install(self) -> None:
        create(f"{CORE}/persistentvolumeclaims", "backups",
               spec={"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}})
        Path("values.json").write_text(json.dumps(VALUES))
        Path("values.yaml").write_text(PAGE.split("```yaml\n")[1].split("```")[0])
        restoring = ["--values=values.json", "--set=stopped=true,restore.file=x"]
        for values in [], ["--values=values.yaml"], ["--values=values.json"], restoring:
            run("kubectl", "create", "--dry-run=server", "--validate=strict", "--warnings-as-errors", "-f-",
                text=helm("template", *values))
        install, ask_status = steps_under("Install", PAGE)
        self.follow(install, "values.yaml", "values.json")
        self.settle()
        # The shop keeps both, so an upgrade must not change them.
        self.token, self.authority = secret("sluice-credentials")["shop.token"], secret("sluice-tls")["ca.crt"]
        nodes = [self.kubelet.pods[f"sluice-{number}"] for number in range(3)]
        assert sorted(pod.spec["nodeName"][0] for pod in nodes) == ["a", "b", "c"]
        wait_for("liveness", lambda: all(pod.passes("livenessProbe") for pod in nodes + self.kubelet.ready("front")))
        self.follow(ask_status)
        self.sluice("product", "put", "phone", "--stock", str(STOCK), "--hold", "1h")
        Path("ca.crt").write_text(self.authority)
        for service in "sluice", "sluice-front":
            assert run("redis-cli", "--tls", "--cacert", "ca.crt", "-h", f"{service}.{DOMAIN}", "-p", "7379",
                       "-a", self.token, "ping") == "PONG\n"

    def monitor(self) -> None:
        group = f"/apis/monitoring.coreos.com/v1/namespaces/{NAMESPACE}"
        for component in "node", "front":
            spec = api(f"{group}/podmonitors/sluice-{component}")["spec"]
            [endpoint], pod = spec["podMetricsEndpoints"], self.kubelet.ready(component)[0]
            assert spec["selector"]["matchLabels"].items() <= pod.metadata["labels"].items()
            tls, address = endpoint["tlsConfig"], f"{pod.container.address}:{pod.port(endpoint['port'])}"
            token, authority = (secret(source["name"])[source["key"]]
                                for source in (endpoint["authorization"]["credentials"], tls["ca"]["secret"]))
            Path("monitor.crt").write_text(authority)
            assert "sluice_port_requests_total" in run(
                "curl", "--fail", "--cacert", "monitor.crt", "--oauth2-bearer", token, "--connect-to", f"::{address}",
                "--header", f"Host: {address}", f"{endpoint['scheme']}://{tls['serverName']}{endpoint['path']}")
        rules = json.dumps(api(f"{group}/prometheusrules/sluice")["spec"])
        assert "SluiceNoLeader" in rules
        run("promtool", "check", "rules", "/dev/stdin", text=rules)
        assert json.loads(api(f"{CORE}/configmaps/sluice-dashboard")["data"]["sluice.json"])["panels"]

    def evict_pods(self) -> None:
        # No machine takes the evicted pod, so the budget stays used up.
        run("kubectl", "cordon", "--selector=kubernetes.io/hostname")
        with self.selling():
            wait_for("an eviction", lambda: evict("sluice-1"))
            wait_for("its end", lambda: not self.kubelet.pods["sluice-1"].is_ready)
            expect_error("disruption budget", evict, "sluice-2")
        run("kubectl", "uncordon", "--selector=kubernetes.io/hostname")
        self.settle()

    def roll_out_a_setting(self) -> None:
        with self.selling():
            [change] = steps_under("Change a setting or the version", PAGE)
            self.follow(change, "--set ", "--set front.settings.adapters.deadline=3s,")
            self.settle()
        assert "47h" in json.dumps(self.sluice("check-config"))

    def change_all_addresses(self) -> None:
        before = self.settle()
        with self.selling():
            self.kubelet.crash("sluice-0", "sluice-1", "sluice-2")
            assert self.settle() == before

    def lose_a_volume(self) -> None:
        before = self.settle()
        with self.selling():
            run("kubectl", "delete", "pvc", "data-sluice-0", "--wait=false")
            self.kubelet.crash("sluice-0")
            assert len(self.settle() - before) == 1

    def scale_the_front(self) -> None:
        with self.selling():
            self.kubelet.front_cpu = "1"
            wait_for("three front nodes", lambda: len(self.kubelet.ready("front")) == 3)
        with self.selling():
            self.kubelet.front_cpu = "10m"
            wait_for("two front nodes", lambda: len(self.kubelet.ready("front")) == 2)

    def open_a_door(self) -> None:
        self.sluice("door", "capacity", "room", "--visitors", "5", "--rate", "10/s")
        spawn("shop", "python3", "-m", "http.server", "--bind", GATEWAY, "8000")
        upgrade(f"door.enabled=true,door.args={{--drop=room,--protect=/,--upstream=http://{GATEWAY}:8000}}")
        for pod in self.kubelet.pods.copy().values():
            pod.refresh_secrets()
        wait_for("two doors", lambda: len(self.kubelet.ready("door")) == 2)
        wait_for("their liveness", lambda: all(pod.passes("livenessProbe") for pod in self.kubelet.ready("door")))
        visit = "curl", "--fail", "--location", "--cookie-jar", "cookies", f"http://sluice-door.{DOMAIN}:7280/"
        assert "Directory listing" in run(*visit)
        shown = self.sluice("door", "show", "room")
        assert (int(shown["doors"]), int(shown["visitors"])) == (2, 1), shown
        upgrade("door.autoscaler.minReplicas=3")
        wait_for("three doors", lambda: int(self.sluice("door", "show", "room")["doors"]) == 3)
        upgrade("door.enabled=false")

    def replace_a_token(self) -> None:
        api(f"{CORE}/secrets/sluice-credentials", "PATCH", {"data": {"shop.token": None}})
        helm("upgrade", "--reuse-values")
        token = secret("sluice-credentials")["shop.token"]
        assert token != self.token
        self.token = token
        for pod in self.kubelet.pods.copy().values():
            pod.refresh_secrets()
        with self.selling():
            wait_for("the new certificate", lambda: ssl.get_server_certificate((f"sluice.{DOMAIN}", 7380))
                     == secret("sluice-tls")["tls.crt"])

    def start_again(self, values: str, *lost: str, survivor: str = "") -> None:
        stop, delete, restore, start, _ = steps_under("Restore", PAGE)
        expect_error("needs stopped", upgrade, values)
        self.follow(stop)
        expect_error("exists", upgrade, values)
        self.follow(delete, "data-sluice-0 data-sluice-1 data-sluice-2", " ".join(lost))
        self.follow(restore, "restore.file=FILE", values)
        assert api(f"/apis/batch/v1/namespaces/{NAMESPACE}/jobs/sluice-restore")["status"]["succeeded"]
        if survivor:
            run("kubectl", "delete", "job", "sluice-restore")
            run("kubectl", "delete", "pvc", survivor)
        self.follow(start)
        self.settle()

    def catch_up_and_resume(self) -> None:
        self.sluice("reconcile", "--catch-up", "--postgres", DATABASE)
        resume = "resume", "--accept-risk", "--accept-catalogue"
        with self.selling():
            try:
                self.sluice(*resume)
            except OSError as error:
                refusal = json.loads(str(error).splitlines()[1])
                assert refusal["outcome"] == "old_nodes_not_reached", refusal
                self.sluice(*resume, "--gone", ",".join(node["address"] for node in refusal["old_nodes"]))
        upgrade("restore.catchUp=false")

    def restore_a_scheduled_backup(self) -> None:
        old = set(disk("backups").glob("*.backup"))
        file = max(wait_for("a backup", lambda: set(disk("backups").glob("*.backup")) - old))
        with self.selling():
            print("  selling after", file.name)
        self.start_again(f"restore.file={file.name}", "data-sluice-0", "data-sluice-1", "data-sluice-2")
        self.catch_up_and_resume()

    def lose_all_volumes(self) -> None:
        """The empty nodes must wait for a restore."""
        upgrade("stopped=true")
        run("kubectl", "delete", "pvc", "data-sluice-0", "data-sluice-1", "data-sluice-2")
        upgrade("stopped=false")
        wait_for("nodes that wait", lambda: "peers.founded_mark" in Path("logs/sluice-0").read_text())

    def restore_a_followed_backup(self) -> None:
        upgrade("backup.follow=true,backup.every=1h")
        wait_for("a log", lambda: list(disk("backups").glob("*.log")))
        with self.selling():
            file = max(disk("backups").glob("*.log")).with_suffix(".backup")
        Path("backup.key").write_text(secret("sluice-credentials")["backup.key"])
        drill = sys.argv[1], "drill", file, "--backup-key-file=backup.key", "--json"
        wait_for("a drill that has each sale", lambda: int(json.loads(run(*drill))["sold"]) == self.sold)
        self.lose_all_volumes()
        self.start_again(f"restore.file={file.name}", "data-sluice-0", "data-sluice-1", "data-sluice-2")
        self.follow(steps_under("Restore", PAGE)[-1])
        assert int(self.sluice("product", "show", "phone")["sold"]) == self.sold
        self.catch_up_and_resume()

    def recover_from_one_volume(self) -> None:
        self.start_again("restore.survivor=data-sluice-0,restore.pod=2", "data-sluice-1", "data-sluice-2",
                         survivor="data-sluice-0")
        self.catch_up_and_resume()

    def grow_with_secrets_of_the_operator(self) -> None:
        for name in "tls", "credentials":
            create(f"{CORE}/secrets", name, stringData=secret(f"sluice-{name}"))
        with self.selling():
            upgrade("nodes.replicas=5,tlsSecret=tls,credentialsSecret=credentials")
            self.settle(5)


def check(sandbox: Sandbox) -> None:
    start_control_plane()
    start_database()
    scenario = Scenario(Kubelet(sandbox))
    for step in [
        scenario.enforce_pod_security,
        scenario.install,
        scenario.monitor,
        scenario.evict_pods,
        scenario.roll_out_a_setting,
        scenario.change_all_addresses,
        scenario.lose_a_volume,
        scenario.scale_the_front,
        scenario.replace_a_token,
        scenario.restore_a_scheduled_backup,
        scenario.recover_from_one_volume,
        scenario.restore_a_followed_backup,
        scenario.open_a_door,
        scenario.grow_with_secrets_of_the_operator,
    ]:
        print(step.__name__.replace("_", " "), flush=True)
        step()


main(check)
