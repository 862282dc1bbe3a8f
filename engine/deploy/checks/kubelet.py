"""Stands in for the kubelets, the DNS and the metrics server. It knows only what the chart uses.

It enforces no resources and no seccomp profile. The name of a service has the addresses of its ready
pods, because there is no proxy.
"""

import base64
import contextlib
import json
import os
import re
import signal
import socket
import ssl
import threading
import time
import urllib.request
from collections.abc import Callable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import Any

from control_plane import CORE, NAMESPACE, PORT, api, create
from sandbox import GATEWAY, Container, Sandbox, run, wait_for

DOMAIN = f"{NAMESPACE}.svc.cluster.local"
# As with a cache, a name is missing or has its old address for up to this time.
DNS_DELAY_S = 2
# The pause before a container that has ended starts again.
BACK_OFF_S = 3


def now() -> str:
    return time.strftime("%Y-%m-%dT%H:%M:%SZ", time.gmtime())


def secret(name: str) -> dict[str, str]:
    return {key: base64.b64decode(value).decode() for key, value in api(f"{CORE}/secrets/{name}")["data"].items()}


def disk(claim: str) -> Path:
    return Path(api(f"{CORE}/persistentvolumeclaims/{claim}")["spec"]["volumeName"])


class Pod:
    def __init__(self, kubelet: Kubelet, pod: Any) -> None:
        self.kubelet = kubelet
        self.metadata, self.spec = pod["metadata"], pod["spec"]
        self.name: str = self.metadata["name"]
        self.component: str = self.metadata["labels"]["app.kubernetes.io/component"]
        [self.wanted] = self.spec["containers"]
        env = {"KUBERNETES_SERVICE_HOST": GATEWAY, "KUBERNETES_SERVICE_PORT": str(PORT)}
        for source in self.wanted.get("envFrom", []):
            env |= secret(source["secretRef"]["name"])
        for entry in self.wanted.get("env", []):
            value = self.field(entry["valueFrom"]) if "valueFrom" in entry else entry["value"]
            env[entry["name"]] = re.sub(r"\$\((\w+)\)", lambda match: env[match[1]], value)
        volumes = {volume["name"]: self.prepare(volume) for volume in self.spec["volumes"]}
        mounts = {mount["mountPath"]: volumes[mount["name"]] for mount in self.wanted["volumeMounts"]}
        user = "{runAsUser}:{runAsGroup}".format(**self.spec["securityContext"])
        self.container = Container(kubelet.sandbox, self.name, user, env, mounts)
        self.is_deleted = self.is_killed = self.is_ready = self.has_been_ready = self.has_started = False
        # Its machine is lost, and Kubernetes has not noticed that yet.
        self.is_frozen = False
        self.started = now()

    def field(self, source: Any) -> str:
        annotations = self.metadata.get("annotations", {})
        fields = {f"metadata.annotations['{key}']": value for key, value in annotations.items()}
        fields |= {"metadata.name": self.name, "metadata.namespace": NAMESPACE}
        return str(fields[source["fieldRef"]["fieldPath"]])

    def files(self, kind: str, source: Any) -> dict[str, str]:
        """The files of one source of a projected volume. One read gives a key with its own certificate."""
        if kind == "serviceAccountToken":
            path = f"{CORE}/serviceaccounts/{self.spec['serviceAccountName']}/token"
            return {source["path"]: api(path, "POST", {"spec": {}})["status"]["token"]}
        if kind == "downwardAPI":
            return {item["path"]: self.field(item) for item in source["items"]}
        name = source["name"]
        if source.get("optional") and not api(f"{CORE}/configmaps?fieldSelector=metadata.name={name}")["items"]:
            return {}
        data = secret(name) if kind == "secret" else api(f"{CORE}/configmaps/{name}")["data"]
        return {item["path"]: data[item["key"]] for item in source["items"]}

    def prepare(self, volume: Any) -> Path:
        """Root owns each volume, and the pod gets access through its fsGroup."""
        group = self.spec["securityContext"]["fsGroup"]
        if "persistentVolumeClaim" in volume:
            folder = disk(volume["persistentVolumeClaim"]["claimName"])
            run("chgrp", "-R", str(group), folder)
            run("chmod", "-R", "g+rwX", folder)
            return folder
        folder = Path(self.metadata["uid"], volume["name"])
        version = folder / f"..{time.time_ns()}"
        version.mkdir(parents=True)
        for source in volume["projected"]["sources"]:
            [(kind, details)] = source.items()
            for path, text in self.files(kind, details).items():
                file = version / path
                file.write_text(text)
                file.chmod(volume["projected"]["defaultMode"])
                os.chown(file, 0, group)
                with contextlib.suppress(FileExistsError):
                    (folder / file.name).symlink_to(f"..data/{file.name}")
        (folder / "..new").symlink_to(version.name)
        (folder / "..new").replace(folder / "..data")
        return folder

    def refresh_secrets(self) -> None:
        for volume in self.spec["volumes"]:
            if "projected" in volume:
                self.prepare(volume)

    def port(self, name: str) -> int:
        return int({port["name"]: port["containerPort"] for port in self.wanted["ports"]}[name])

    def passes(self, probe: str) -> bool:
        if probe not in self.wanted:
            return True
        if "tcpSocket" in self.wanted[probe]:
            port = self.port(self.wanted[probe]["tcpSocket"]["port"])
            with socket.socket() as client:
                return not client.connect_ex((self.container.address, port))
        get = self.wanted[probe]["httpGet"]
        # Like a kubelet, a probe verifies no certificate.
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
        url = f"{get['scheme']}://{self.container.address}:{self.port(get['port'])}{get['path']}"
        try:
            urllib.request.urlopen(url, timeout=self.wanted[probe]["timeoutSeconds"], context=context).close()
        except OSError:
            return False
        return True

    def report(self, phase: str, is_ready: bool) -> None:
        self.is_ready, address = is_ready, self.container.address
        self.has_been_ready |= is_ready
        api(f"{CORE}/pods/{self.name}/status", "PATCH", {"status": {
            "phase": phase, "podIP": address, "podIPs": [{"ip": address}], "startTime": self.started,
            "containerStatuses": [{"name": self.wanted["name"], "started": self.has_started, "ready": is_ready}],
            "conditions": [{"type": "Ready", "status": str(is_ready), "lastTransitionTime": now()}]}})

    def supervise(self) -> None:
        """Returns when the pod has ended. No other image than that of the sandbox can be pulled."""
        while self.name in self.kubelet.held or self.wanted["image"] != self.kubelet.sandbox.image_name:
            if self.is_deleted:
                return self.container.remove()
            time.sleep(0.5)
        self.container.start(self.wanted["args"])
        self.report("Running", False)
        self.watch()
        self.kubelet.before_stop(self)
        self.container.send(signal.SIGTERM)
        status = self.container.process.wait(self.spec["terminationGracePeriodSeconds"])
        may_fail = self.is_killed or self.kubelet.expects_crashes or self.component not in ("node", "front")
        assert status == 0 or may_fail, (self.name, status)
        self.container.remove()
        self.has_started = False
        self.report("Failed" if status else "Succeeded", False)

    def watch(self) -> None:
        """Probes the container until the pod is deleted or complete."""
        failures = 0
        while not self.is_deleted:
            time.sleep(1)
            status = self.container.process.poll()
            if self.is_frozen or self.is_killed:
                continue
            if status is not None and self.spec["restartPolicy"] == "Never":
                return
            if status is not None:
                self.restart(status)
            elif not self.has_started:
                self.has_started = self.passes("startupProbe")
                self.report("Running", False)
            elif self.passes("readinessProbe"):
                failures = 0
                if not self.is_ready:
                    self.report("Running", True)
            else:
                failures += 1
                if self.is_ready and failures >= self.wanted["readinessProbe"]["failureThreshold"]:
                    self.report("Running", False)

    def restart(self, status: int) -> None:
        # These end if no node answers at their start, and before a catch-up.
        is_normal = self.component.startswith(("connector", "backup")) and status in (2, 3)
        assert is_normal or self.kubelet.expects_crashes, (self.name, status)
        self.has_started = False
        self.report("Running", False)
        time.sleep(BACK_OFF_S)
        self.container.start(self.wanted["args"])


class Kubelet:
    def __init__(self, sandbox: Sandbox) -> None:
        self.sandbox = sandbox
        self.pods: dict[str, Pod] = {}
        # What the autoscaler is told about each front node.
        self.front_cpu = "0"
        # New pods with these names stay pending, as if their volumes could not be attached.
        self.held: set[str] = set()
        # Otherwise a server that ends by itself fails the check.
        self.expects_crashes = False
        self.before_stop: Callable[[Pod], None] = lambda _: None
        for task in self.run_pods, self.publish_names, self.serve_metrics:
            threading.Thread(target=task, daemon=True).start()

    def ready(self, component: str) -> list[Pod]:
        pods = self.pods.copy().values()
        return [pod for pod in pods if pod.component == component and pod.is_ready and not pod.is_deleted]

    def crash(self, *names: str) -> None:
        """Kills these pods, and returns when they have successors."""
        pods = [self.pods[name] for name in names]
        for pod in pods:
            pod.is_killed = True
            pod.container.send(signal.SIGKILL)
        run("kubectl", "delete", "pod", "--wait=false", *names)
        wait_for("new pods", lambda: all(self.pods[pod.name] is not pod for pod in pods))

    def run_pods(self) -> None:
        threads: dict[str, threading.Thread] = {}
        while True:
            for item in api(f"{CORE}/pods?fieldSelector=spec.nodeName!=")["items"]:
                uid, name = item["metadata"]["uid"], item["metadata"]["name"]
                if "deletionTimestamp" not in item["metadata"]:
                    if uid not in threads:
                        self.pods[name] = Pod(self, item)
                        threads[uid] = threading.Thread(target=self.pods[name].supervise, daemon=True)
                        threads[uid].start()
                elif uid in threads and threads[uid].is_alive():
                    self.pods[name].is_deleted = True
                else:
                    # A controller may have been faster.
                    with contextlib.suppress(OSError):
                        api(f"{CORE}/pods/{name}", "DELETE", {"gracePeriodSeconds": 0, "preconditions": {"uid": uid}})
            time.sleep(0.5)

    def publish_names(self) -> None:
        while True:
            records = []
            for item in api(f"/apis/discovery.k8s.io/v1/namespaces/{NAMESPACE}/endpointslices")["items"]:
                service = f"{item['metadata']['labels']['kubernetes.io/service-name']}.{DOMAIN}"
                for endpoint in item["endpoints"] or []:
                    name = f"{endpoint['hostname']}.{service}" if "hostname" in endpoint else service
                    if endpoint["conditions"]["ready"]:
                        records.append((name, endpoint["addresses"][0]))
            self.sandbox.publish(records)
            time.sleep(DNS_DELAY_S)

    def metrics(self, path: str) -> object:
        version = "metrics.k8s.io/v1beta1"
        if "/pods" not in path:
            return {"kind": "APIResourceList", "apiVersion": "v1", "groupVersion": version,
                    "resources": [{"name": "pods", "namespaced": True, "kind": "PodMetrics", "verbs": ["list"]}]}
        return {"kind": "PodMetricsList", "apiVersion": version, "items": [
            {"metadata": {"name": pod.name}, "timestamp": now(), "window": "1s",
             "containers": [{"name": "sluice", "usage": {"cpu": self.front_cpu}}]} for pod in self.ready("front")]}

    def serve_metrics(self) -> None:
        metrics = self.metrics

        class Handler(BaseHTTPRequestHandler):
            def do_GET(self) -> None:
                body = json.dumps(metrics(self.path)).encode()
                self.send_response_only(200 if self.path.startswith("/apis/metrics") else 404)
                self.send_header("Content-Type", "application/json")
                self.send_header("Content-Length", str(len(body)))
                self.end_headers()
                self.wfile.write(body)

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain("api.crt", "api.key")
        server = ThreadingHTTPServer(("127.0.0.1", 4443), Handler)
        server.socket = context.wrap_socket(server.socket, server_side=True)
        create(f"{CORE}/services", "metrics", spec={"type": "ExternalName", "externalName": "localhost"})
        create("/apis/apiregistration.k8s.io/v1/apiservices", "v1beta1.metrics.k8s.io", spec={
            "group": "metrics.k8s.io", "version": "v1beta1", "groupPriorityMinimum": 100, "versionPriority": 100,
            "insecureSkipTLSVerify": True, "service": {"namespace": NAMESPACE, "name": "metrics", "port": 4443}})
        server.serve_forever()
