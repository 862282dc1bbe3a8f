"""A package finds the leader among its addresses."""

import asyncio

import wire
from proxy import Passage, deliver
from stage import Client, Stage, scenario


async def call_until_direct(stage: Stage, shop: Client) -> None:
    """Ends when a call has gone directly to the leader."""

    async def note_port(passage: Passage) -> bytes:
        ports.append(passage.port.address)
        return await deliver(passage)

    ports = []
    stage.proxy.always("hold", note_port)
    while True:
        await shop.hold("refused:unknown_product", product="none")
        [node] = [it for it in stage.nodes if wire.Http(it.http).address == ports[-1]]
        if await wire.Native(node.native).is_leader():
            return
        await asyncio.sleep(0.02)


@scenario(http_only=True, nodes="cluster")
async def calls_go_to_the_leader_and_to_its_successor(stage: Stage) -> None:
    # Each client begins with a random address.
    shops = [await stage.client(nodes=[stage.proxy.dead_url, *stage.proxy.urls]) for _ in range(2)]
    for shop in shops:
        await call_until_direct(stage, shop)
    await stage.crash_leader()
    for shop in shops:
        await call_until_direct(stage, shop)
