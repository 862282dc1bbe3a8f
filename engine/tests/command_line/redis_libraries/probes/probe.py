"""Uses the features of redis-py that shops use. `../thorough/features.rs` checks the output."""

import os

import redis

env = os.environ
tls = {"ssl": True, "ssl_ca_certs": env["CA"]} if "CA" in env else {}
client = redis.Redis(
    host="127.0.0.1",
    port=int(env["PORT"]),
    username=env["ACCOUNT"] or None,
    password=env["TOKEN"],
    protocol=int(env["PROTOCOL"]),
    client_name="checkout",
    decode_responses=True,
    socket_timeout=60,
    socket_connect_timeout=60,
    **tls,
)
print("name:", client.client_getname())
print("select:", "OK" if client.select(0) is True else "failed")
pipeline = client.pipeline(transaction=False)
pipeline.execute_command("SLUICE.CART", env["CART"], "HOLD", "ada", "ITEM", "SNK-AIR-42", "1")
pipeline.execute_command("SLUICE.CART", env["CART"], "SHOW")
print("pipeline:", *(reply[0] for reply in pipeline.execute()))
try:
    client.decr("stock")
except redis.ResponseError as error:
    print("decr:", error)
hold = "SLUICE.CART", env["MULTI_CART"], "HOLD", "bob", "ITEM", "SNK-AIR-42", "1"
try:
    client.pipeline().execute_command(*hold).execute()
except redis.ResponseError as error:
    print("multi:", error)
print("json:", client.execute_command("SLUICE.CART", env["CART"], "SHOW", "JSON"))
