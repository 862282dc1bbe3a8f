"""A proxy between the shop and the nodes changes paths, wants headers, and refuses requests."""

import asyncio
import re

import wire
from proxy import Passage, answer, deliver
from servers import nginx
from stage import PATIENT_MS, Client, Stage, expect, scenario


def canned(response: bytes) -> object:
    """The request does not reach a node."""

    async def fault(_: Passage) -> bytes:
        return response

    return fault


async def sell(shop: Client, text: str) -> None:
    """The text is the product, the user and the cart."""
    await shop.put_product("done", product=text, stock=5)
    # With its own timeout, a hold that is alone has its cart in the path.
    await shop.buy(product=text, user=text, cart=text, timeout_ms=PATIENT_MS)
    cart = await shop.shop_show("paid_cart", cart=text)
    assert (cart["order"], cart["items"][0]["product"]) == (f"{text}#1", text), cart
    if shop.driver.has_staff_calls:
        [order] = (await shop.list_user_reservations("", user=text, product=text))["entries"]
        assert order["id"] == cart["order"], order


@scenario(http_only=True)
async def a_text_survives_a_prefix(stage: Stage) -> None:
    async with nginx(f"location /shop/stock/ {{ proxy_pass {stage.nodes[0].http}/; }}") as url:
        shop = await stage.client(nodes=[f"{url}/shop/stock"])
        held = await shop.hold("held", cart=stage.name)
        await shop.cancel("rejected:invalid", id=f"{'x' * 200}/../{held['order']}")
        for text in (f"{stage.name}/2", f"x/../{stage.name}"):
            await sell(shop, text)
    await stage.stock(held=1)


@scenario(http_only=True)
async def interim_responses_are_skipped(stage: Stage) -> None:
    async def with_hints(passage: Passage) -> bytes:
        passage.client.write(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early")
        return b" Hints\r\nContent-Length: 7\r\n\r\n" + await deliver(passage)

    shop = await stage.client()
    # A response without a body also ends with its head.
    stage.proxy.plan("hold", [with_hints, canned(b"HTTP/1.1 204 No Content\r\n\r\n"), with_hints])
    for _ in range(2):
        await shop.hold("held")
    assert stage.proxy.seen["hold"] == 3
    await stage.stock(held=2)


@scenario(http_only=True)
async def a_refusal_is_named_after_one_attempt_for_each_node(stage: Stage) -> None:
    held, shop = await (await stage.client()).hold("held"), await stage.client()
    for status, body, words in [
        (301, "", "HTTP 301"),
        (401, {"code": "expired"}, "HTTP 401"),
        (403, "<title>Blocked</title>a secret", "HTTP 403 (Blocked)"),
    ]:
        refusal = canned(wire.response(status, body))
        for kind in ("hold", "settle", "read"):
            stage.proxy.always(kind, refusal)
        errors = await asyncio.gather(
            shop.hold("outcome_unknown"),
            shop.settle(held, "outcome_unknown"),
            shop.show_product("unavailable", product=stage.name),
        )
        for message in (it["message"] for it in errors):
            assert f"refused the request with {words}" in message and "secret" not in message, message
        assert [stage.proxy.seen[it] for it in ("hold", "settle", "read")] == [3, 3, 3]
    # The third node answers, and a rate limit ends.
    for plan in ([refusal] * 2, [canned(wire.response(429, ""))] * 3):
        stage.proxy.plan("hold", plan)
        await shop.hold("held")
    await stage.stock(held=3)


@scenario(http_only=True)
async def a_refusal_cannot_hide_a_sale(stage: Stage) -> None:
    shop = await stage.client(nodes=stage.proxy.urls[:1])
    held = await shop.hold("held")
    for kind in ("hold", "settle"):
        stage.proxy.always(kind, answer(403, "<html>"))
    await shop.settle(held, "outcome_unknown")
    await shop.hold("outcome_unknown")
    await stage.stock(held=1, sold=1)


@scenario(http_only=True)
async def each_request_has_the_headers(stage: Stage) -> None:
    headers = {"X-Api-Key": "a b\n", "user-Agent": "shop/7", "Host": "localhost"}
    for settings in ({}, {"headers": headers}):
        await (await stage.client(**settings)).hold("held")
    plain, extended = (it.decode("latin1").lower() for it in stage.proxy.messages)
    [agent] = re.findall(r"\nuser-agent: (sluice-(?:python|node|java|go)/\d\S+)\r", plain)
    found = sorted(re.findall(r"\n((?:accept|host|user-agent|x-api-key): .*)\r", extended))
    assert found == ["accept: */*", "host: localhost", f"user-agent: shop/7 {agent}", "x-api-key: a b"]
    for wrong in [
        {"A": "secret\r\nB: c"},
        {"A": "secret\nb"},
        {"A": "secret\u010a"},
        {"A: secret\r\nB": "c"},
        {"A\n": "secret"},
        {"Accept": ""},
        {"A": "secret", "a": "b"},
        {"Content-length": "0"},
        {"Transfer-Encoding": "chunked"},
        {"Idempotency-Key": "secret"},
        {"Authorization": "secret"},
    ]:
        message = expect(await stage.try_open(headers=wrong, token="secret"), "other")["message"]
        assert "header" in message and "secret" not in message, message
