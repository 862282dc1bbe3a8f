"""Starts the services of the compose file, as `docker-compose config` has understood them."""

import json
import secrets
import signal
from functools import partial
from pathlib import Path
from typing import Any

from sandbox import (
    PATIENCE_S,
    Container,
    Sandbox,
    expect_error,
    has_voters,
    main,
    run,
    wait_for,
)


def start(sandbox: Sandbox, project: Any, name: str) -> Container:
    service = project["services"][name]
    assert service["image"] == sandbox.image_name
    assert all(port["host_ip"] == "127.0.0.1" for port in service["ports"])
    [volume], [secret] = service["volumes"], service["secrets"]
    if not Path(volume["source"]).exists():
        # Docker fills a new volume from the image.
        run("cp", "-a", f"{sandbox.image_root}{volume['target']}", volume["source"])
    mounts = {volume["target"]: Path(volume["source"]),
              f"/run/secrets/{secret['source']}": Path(project["secrets"][secret["source"]]["file"])}
    container = Container(sandbox, name, sandbox.image_config["User"], service["environment"], mounts)
    container.start([])
    return container


def check(sandbox: Sandbox) -> None:
    Path("packages/cluster.secret").write_text(secrets.token_hex(32))
    project = json.loads(run("docker-compose", "--file", "packages/compose.yaml", "config", "--format", "json"))
    health = project["services"]["node1"]["healthcheck"]["test"][1:]
    for turn in 1, 2:
        nodes = [start(sandbox, project, name) for name in project["services"]]
        expect_error("status 3", nodes[0].execute, *health)
        sandbox.publish([(node.name, node.address) for node in nodes])
        wait_for("three voters", partial(has_voters, nodes[0], 3))
        if turn == 1:
            nodes[0].execute("sluice", "product", "put", "phone", "--stock", "9")
        for node in nodes:
            wait_for(f"the health of {node.name}", partial(node.execute, *health))
            cart = {"user": node.address, "items": [{"product": "phone", "quantity": 1}]}
            wait_for("a hold", partial(
                run, "curl", "--fail-with-body", "--request", "PUT", "--json", json.dumps(cart),
                f"http://{node.name}:7380/v1/carts/cart-{turn}-{node.name}"))
        product = json.loads(nodes[0].execute("sluice", "product", "show", "phone", "--json"))
        assert int(product["held"]) == 3 * turn, product
        for node in nodes:
            node.send(signal.SIGTERM)
        for node in nodes:
            assert node.process.wait(PATIENCE_S) == 0
            node.remove()


main(check)
