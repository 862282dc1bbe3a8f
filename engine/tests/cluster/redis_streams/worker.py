"""A worker for Redis. It knows nothing of Sluice, and reads only new entries."""

import sys
import time

import redis

KEY, GROUP = "shop:orders", "orderWorkers"
address, name, protocol = sys.argv[1:]
client = redis.Redis.from_url(f"redis://{address}", protocol=int(protocol), decode_responses=True)


def work() -> None:
    try:
        client.xgroup_create(KEY, GROUP, id="0", mkstream=True)
    except redis.ResponseError as error:
        if "BUSYGROUP" not in str(error):
            raise
    assert [group["name"] for group in client.xinfo_groups(KEY)] == [GROUP]
    client.xinfo_stream(KEY, full=True)
    client.xpending(KEY, GROUP)
    while True:
        reply = client.xreadgroup(GROUP, name, {KEY: ">"}, count=3, block=2000)
        if not reply:
            continue
        for entry_id, fields in reply[KEY][0] if isinstance(reply, dict) else reply[0][1]:
            print("order", fields.get("id"), flush=True)
            time.sleep(0.01)
            client.pipeline().xack(KEY, GROUP, entry_id).xdel(KEY, entry_id).execute()


while True:
    try:
        work()
    except redis.RedisError as failure:
        print("error", failure, flush=True)
        time.sleep(0.2)
