"""Changes the chart while nodes are down, and fails if a node that the majority needs is stopped."""

import contextlib
import json
import re
import signal
import time
from collections.abc import Iterator
from pathlib import Path

from control_plane import (
    api,
    evict,
    is_rolled_out,
    read_stateful_set,
    start_control_plane,
)
from kubelet import Kubelet, Pod
from sandbox import (
    PATIENCE_S,
    RELEASED_CHART,
    Sandbox,
    expect_error,
    has_voters,
    main,
    run,
    unpack_released_chart,
    wait_for,
)

# The last release that has left rollouts to Kubernetes.
RELEASE = "856d6e24"
CHART = "sluice"
WAIT = ("--wait", f"--timeout={PATIENCE_S}s")
SHORT_PAUSE = "nodes.minReadySeconds=2"
ENDLESS_PAUSE = "nodes.minReadySeconds=3600"
WRONG_SETTING = "nodes.settings.stream.retention=soon"
# A wrong step would come within this time: the short pause, and a few looks at the pods.
WATCH_S = 8


def unpack_charts() -> None:
    [package] = Path("packages").glob("*.tgz")
    run("tar", "-xf", package)
    unpack_released_chart(RELEASE)
    # No package has the oldest version that the chart allows, so an even older one stands in for it.
    if int(api("/version")["minor"]) < 27:
        for file in Path(CHART, "Chart.yaml"), Path(RELEASED_CHART, "Chart.yaml"):
            file.write_text(re.sub("kubeVersion:.*", "", file.read_text()))


def upgrade(values: str, *flags: str) -> str:
    return run("helm", "upgrade", "sluice", CHART, "--reuse-values", "--set", values, *flags)


def restart() -> None:
    run("kubectl", "rollout", "restart", "statefulset/sluice")


class Rollouts:
    """Each step starts and ends with a whole cluster."""

    def __init__(self, kubelet: Kubelet) -> None:
        self.kubelet = kubelet
        self.count = 3
        self.sold = 0
        kubelet.before_stop = self.check_stop

    def nodes(self) -> list[Pod]:
        pods = self.kubelet.pods
        return [pods[name] for number in range(self.count) if (name := f"sluice-{number}") in pods]

    def working_nodes(self) -> list[Pod]:
        return [pod for pod in self.nodes()
                if pod.has_been_ready and not (pod.is_deleted or pod.is_killed or pod.is_frozen)]

    def check_stop(self, pod: Pod) -> None:
        """A node that works may be stopped only while all others work."""
        if pod in self.nodes() and pod.has_been_ready and not pod.is_killed:
            others = [other.name for other in self.working_nodes()]
            assert len(others) == self.count - 1, f"{pod.name} is stopped, and only {others} are left"

    def sluice(self, *arguments: str) -> str:
        return self.working_nodes()[0].container.execute("sluice", *arguments, "--json")

    def sell(self) -> None:
        cart = f"cart-{self.sold}"
        wait_for("a hold", lambda: self.sluice("cart", "hold", cart, "phone", "--user", cart))
        self.sold += 1

    def settle(self) -> None:
        wait_for("the rollout", lambda: is_rolled_out(self.count))
        wait_for(f"{self.count} voters", lambda: has_voters(self.nodes()[0].container, self.count))

    def expect_no_restart(self, reason: str) -> None:
        """The rollout names this reason, stops no working node, and the cluster sells."""
        def last_line() -> str:
            pods = self.kubelet.pods.copy().values()
            logs = [Path("logs", pod.name) for pod in pods if pod.component == "rollout" and not pod.is_deleted]
            return logs[-1].read_text().strip().rpartition("\n")[2] if logs else ""

        wait_for(f"the words {reason!r}", lambda: reason in last_line())
        before = self.working_nodes()
        time.sleep(WATCH_S)
        self.sell()
        assert self.working_nodes() == before

    @contextlib.contextmanager
    def down(self, name: str) -> Iterator[None]:
        self.kubelet.held.add(name)
        self.kubelet.crash(name)
        yield
        self.kubelet.held.remove(name)

    def upgrade_the_released_chart_while_a_node_is_down(self) -> None:
        repository, tag = self.kubelet.sandbox.image_name.split(":")
        run("helm", "install", "sluice", RELEASED_CHART, *WAIT,
            "--set", f"image.repository={repository},image.tag={tag},{SHORT_PAUSE}")
        self.settle()
        self.sluice("product", "put", "phone", "--stock", "1000", "--hold", "1h")
        with self.down("sluice-0"):
            upgrade("nodes.settings.stream.retention=47h")
            self.expect_no_restart("sluice-0 is not ready")
        self.settle()

    def wait_with_helm(self) -> None:
        before = self.nodes()
        upgrade("nodes.settings.stream.retention=46h", *WAIT)
        assert all(pod.has_been_ready and pod not in before for pod in self.nodes())

    def restart_while_each_node_is_down(self) -> None:
        # The endless pause spares the time of a whole rollout for each node. It must be kept, too.
        upgrade(ENDLESS_PAUSE)
        for name in [pod.name for pod in self.nodes()]:
            with self.down(name):
                restart()
                upgrade(SHORT_PAUSE)
                self.expect_no_restart(f"{name} is not ready")
                upgrade(ENDLESS_PAUSE)
            wait_for("its return", lambda: len(self.kubelet.ready("node")) == self.count)
        self.expect_no_restart("is next: all nodes are well")
        upgrade(SHORT_PAUSE)
        self.settle()

    def restart_while_a_lost_node_seems_ready(self) -> None:
        pod = self.nodes()[0]
        pod.is_frozen = True
        pod.container.send(signal.SIGSTOP)
        restart()
        self.expect_no_restart("is away or has not caught up")
        pod.is_frozen = False
        pod.container.send(signal.SIGCONT)
        self.settle()

    def evict_during_a_rollout(self) -> None:
        names = [pod.name for pod in self.nodes()]
        self.kubelet.held.update(names)
        restart()
        wait_for("the first restart", lambda: len(self.working_nodes()) < self.count)
        for pod in self.working_nodes():
            expect_error("disruption budget", evict, pod.name)
        self.kubelet.held.clear()
        # A drain takes its turn as soon as the budget allows it.
        wait_for("an eviction", lambda: evict(next(name for name in names if self.kubelet.pods[name].is_ready)))
        self.settle()

    def lose_a_volume_during_a_rollout(self) -> None:
        with self.down("sluice-1"):
            run("kubectl", "delete", "pvc", "data-sluice-1", "--wait=false")
            restart()
            self.expect_no_restart("sluice-1 is not ready")
        self.settle()

    def roll_back_a_missing_image(self) -> None:
        before = self.nodes()
        expect_error("UPGRADE FAILED", upgrade, "image.tag=missing", "--wait", f"--timeout={2 * WATCH_S}s")
        self.sell()
        run("helm", "rollback", "sluice", *WAIT)
        assert self.working_nodes() == before

    def roll_back_a_wrong_setting(self) -> None:
        self.kubelet.expects_crashes = True
        upgrade(WRONG_SETTING)
        self.expect_no_restart("is not ready")
        run("helm", "rollback", "sluice", *WAIT)
        self.settle()
        self.kubelet.expects_crashes = False

    def correct_a_setting_with_which_no_node_starts(self) -> None:
        self.kubelet.expects_crashes = True
        upgrade(f"{WRONG_SETTING},{ENDLESS_PAUSE}")
        self.kubelet.crash(*(pod.name for pod in self.nodes()))
        upgrade(f"nodes.settings.stream.retention=45h,{SHORT_PAUSE}", *WAIT)
        self.settle()
        self.kubelet.expects_crashes = False

    def grow(self) -> None:
        upgrade("nodes.replicas=5")
        self.count = 5
        self.settle()

    def shrink(self) -> None:
        expect_error("sluice-3 still votes", upgrade, "nodes.replicas=3")
        self.kubelet.expects_crashes = True
        members = json.loads(self.sluice("node", "list"))["members"]
        ids = {member["peer_address"].split(".")[0]: str(member["node"]) for member in members}
        self.sluice("node", "transfer", ids["sluice-0"])
        for name in "sluice-4", "sluice-3":
            self.sluice("node", "remove", ids[name], "--yes")
        self.count = 3
        wait_for("the smaller release", lambda: upgrade("nodes.replicas=3"))
        self.settle()
        self.kubelet.expects_crashes = False

    def leave_rollouts_to_kubernetes(self) -> None:
        assert "STOPS THE SALE" in upgrade("rollout.enabled=false")
        assert read_stateful_set()["spec"]["updateStrategy"]["type"] == "RollingUpdate"
        upgrade("rollout.enabled=true", *WAIT)
        assert read_stateful_set()["spec"]["updateStrategy"] == {"type": "OnDelete"}

    def count_the_sales(self) -> None:
        assert int(json.loads(self.sluice("product", "show", "phone"))["free"]) == 1000 - self.sold


def check(sandbox: Sandbox) -> None:
    start_control_plane()
    unpack_charts()
    rollouts = Rollouts(Kubelet(sandbox))
    for step in [
        rollouts.upgrade_the_released_chart_while_a_node_is_down,
        rollouts.wait_with_helm,
        rollouts.restart_while_each_node_is_down,
        rollouts.restart_while_a_lost_node_seems_ready,
        rollouts.evict_during_a_rollout,
        rollouts.lose_a_volume_during_a_rollout,
        rollouts.roll_back_a_missing_image,
        rollouts.roll_back_a_wrong_setting,
        rollouts.correct_a_setting_with_which_no_node_starts,
        rollouts.grow,
        rollouts.restart_while_each_node_is_down,
        rollouts.shrink,
        rollouts.leave_rollouts_to_kubernetes,
        rollouts.count_the_sales,
    ]:
        print(step.__name__.replace("_", " "), flush=True)
        step()


main(check)
