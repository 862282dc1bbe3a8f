"""Buys one pair of SNK-AIR-42 for Ada with redis-py. See docs/start/from-redis.md."""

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


def may_retry(error):
    if isinstance(error, redis.ResponseError):
        return str(error).startswith(("UNAVAILABLE", "OUTCOME_UNKNOWN"))
    return not isinstance(error, redis.AuthenticationError)


def call(*command):
    """Sends a command until it has an outcome, and returns the reply's fields with its `status`.

    A repeated hold or settle has no further effect.
    """
    for attempt in range(1, ATTEMPTS + 1):
        try:
            status, *fields = client.execute_command(*command)
            return dict(zip(fields[::2], fields[1::2], strict=True), status=status)
        except redis.RedisError as error:
            if attempt == ATTEMPTS or not may_retry(error):
                raise
        time.sleep(0.1 * attempt)


cart = uuid.uuid4().hex
hold = call("SLUICE.CART", cart, "HOLD", "ada", "ITEM", "SNK-AIR-42", 1, "TAG", 0)
match hold["status"]:
    case "reserved":
        pass
    case "insufficient" | "sold_out":
        sys.exit("no unit is free")
    case status:
        sys.exit(f"refused: {status}")

# Ada pays here, with the reference as the idempotency key. Your provider names the payment.
payment = f"pay-{cart}"
status = call("SLUICE.PAYMENT", hold["reference"], "SETTLE", payment)["status"]
if status == "refund":
    sys.exit(f"refund the payment {payment}")
if status != "sold":
    sys.exit(f"staff must decide about {payment}: {status}")
print(f"bought the cart {cart}")
