"""Sends commands through Sentinel with redis-py."""

import os
import sys

from redis import RedisError, Sentinel

nodes = [(host, int(port)) for host, port in (node.split(":") for node in sys.argv[1:])]
options: dict[str, object] = {"password": os.getenv("SLUICE_TOKEN"), "socket_timeout": 3}
if "SLUICE_TRUST" in os.environ:
    options |= {"ssl": True, "ssl_ca_certs": os.environ["SLUICE_TRUST"]}
sentinel = Sentinel(
    nodes, sentinel_kwargs=options | {"socket_timeout": 1}, decode_responses=True, **options
)
master, replica = sentinel.master_for("mymaster"), sentinel.slave_for("mymaster")

for line in sys.stdin:
    words = line.split()
    try:
        if words[0] == "GET":
            reply = replica.get(words[1])
        else:
            reply = " ".join(master.execute_command(*words))
    except RedisError as error:
        reply = repr(error)
    print(reply, flush=True)
