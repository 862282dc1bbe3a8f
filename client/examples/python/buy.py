"""Buys one unit of product 42 for user 7 with redis-py. See docs/start/from-redis.md."""

import os
import sys
import time
import uuid

import redis

ATTEMPTS = 5

client = redis.Redis.from_url(
    os.environ.get("SLUICE_REDIS_URL", "redis://127.0.0.1:7379"),
    password=os.environ.get("SLUICE_TOKEN"),
    socket_timeout=5,
    decode_responses=True,
)


def new_id():
    """Returns a UUIDv7: the time in milliseconds, and then random bits."""
    return f"{time.time_ns() // 1_000_000:012x}7{uuid.uuid4().hex[13:]}"


def may_retry(error):
    if isinstance(error, redis.ResponseError):
        return str(error).startswith(("UNAVAILABLE", "OUTCOME_UNKNOWN"))
    return not isinstance(error, redis.AuthenticationError)


def call(*command):
    """Sends a command until it has an outcome, and returns the status.

    Each attempt has the same id, so the command takes effect only once.
    """
    for attempt in range(1, ATTEMPTS + 1):
        try:
            return client.execute_command(*command)[0]
        except redis.RedisError as error:
            if attempt == ATTEMPTS or not may_retry(error):
                raise
        time.sleep(0.1 * attempt)


product, user = 42, 7
order_id = new_id()
status = call("SLUICE.RESERVE", product, order_id, user, 1)
match status:
    case "reserved":
        pass
    case "insufficient" | "sold_out":
        sys.exit("no unit is free")
    case _:
        sys.exit(f"refused: {status}")

# The user pays here. If the payment fails, send SLUICE.CANCEL instead.
status = call("SLUICE.CONFIRM", product, order_id)
if status != "confirmed":
    sys.exit(f"refund the payment: {status}")
print(f"bought with the id {order_id}")
