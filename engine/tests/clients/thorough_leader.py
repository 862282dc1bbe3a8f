"""The search for the leader after hand-overs, and where it cannot succeed."""

import json
import math
import re
import time

import wire
from proxy import Passage, deliver, stall
from scenarios_leader import call_until_direct
from servers import output, start, start_balancer
from stage import Stage, scenario

DAY_MS = 86_400_000


async def hand_over(stage: Stage, node: int) -> None:
    first = stage.nodes[0]
    flags = [f"--cluster={first.cluster}", "--deadline=60s", "--json"]
    await output([first.sluice, "node", "transfer", str(node), *flags])


async def probes_are_rare(stage: Stage, urls: list[str]) -> int:
    """Makes calls with two addresses that lead to these URLs. Returns the number of probes."""

    async def note_leader(passage: Passage) -> bytes:
        response = await deliver(passage)
        named = re.search(rb"\nsluice-leader: (\d+)", response)
        if named and named[1] not in leaders[-1:]:
            leaders.append(named[1])
        return response

    leaders = []
    stage.proxy.ports[:2] = map(wire.Http, urls)
    stage.proxy.plan("read", [])
    stage.proxy.always("hold", note_leader)
    shop = await stage.client(nodes=stage.proxy.urls[:2])
    began = time.monotonic()
    for _ in range(30):
        await shop.hold("refused:unknown_product", product="none")
    # The pauses double for each leader, however slow the machine is.
    assert stage.proxy.seen["read"] <= len(leaders) * (2 + math.log2(1 + time.monotonic() - began))
    return stage.proxy.seen["read"]


@scenario(http_only=True, nodes="own cluster")
async def calls_follow_each_hand_over_past_a_silent_node(stage: Stage) -> None:
    async def stall_at_follower(passage: Passage) -> bytes:
        response = await deliver(passage)
        return response if b"\nsluice-leader: self" in response else await stall(passage)

    stage.proxy.always("read", stall_at_follower)
    shop = await stage.client(timeout_ms=DAY_MS, attempt_timeout_ms=DAY_MS)
    for node in (1, 2, 3, 2):
        await hand_over(stage, node)
        await call_until_direct(stage, shop)
    assert stage.proxy.seen["read"]


@scenario(http_only=True, nodes="own cluster")
async def a_search_without_a_result_costs_little(stage: Stage) -> None:
    first = stage.nodes[0]
    ports = [f"--{port}-listen=127.0.0.1:0" for port in ("http", "redis", "ops")]
    flags = ["--json", "--log-filter=error", f"--server={first.native}", *ports]
    front = await start([first.sluice, "front", *flags])
    assert not await probes_are_rare(stage, [json.loads(await front.stdout.readline())["http"]] * 2)
    followers = [it.http for it in stage.nodes if not await wire.Native(it.native).is_leader()]
    await probes_are_rare(stage, [followers[0], followers[-1]])
    await probes_are_rare(stage, [await start_balancer(stage.nodes)] * 2)
