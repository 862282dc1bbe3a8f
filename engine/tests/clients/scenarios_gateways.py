"""A proxy between the shop and the nodes changes paths, wants headers, and refuses requests."""

import asyncio
import re

import wire
from proxy import Passage, answer, deliver
from servers import nginx
from stage import Client, Stage, expect, scenario


def canned(response: bytes) -> object:
    """The request does not reach a node."""

    async def fault(_: Passage) -> bytes:
        return response

    return fault


async def sell(shop: Client, text: str) -> None:
    """The text is the product, the user and the id."""
    await shop.put_product("done", product=text, stock=5)
    await shop.reserve("reserved", product=text, user=text, id=text)
    await shop.confirm("confirmed", id=text)
    [order] = (await shop.list_user_reservations("", user=text, product=text))["entries"]
    assert (order["id"], order["product"]) == (text, text), order


@scenario(http_only=True)
async def a_text_survives_a_prefix(stage: Stage) -> None:
    async with nginx(f"location /shop/stock/ {{ proxy_pass {stage.nodes[0].http}/; }}") as url:
        shop = await stage.client(nodes=[f"{url}/shop/stock"])
        await shop.reserve("reserved", id=stage.name)
        # A text that is too long must not make the client take the node for an older one.
        await shop.confirm("rejected:invalid", id=f"{'x' * 200}/../{stage.name}")
        for text in (f"{stage.name}/2", f"x/../{stage.name}"):
            await sell(shop, text)
    await stage.stock(held=1)


@scenario(http_only=True)
async def a_released_server_gets_each_text_in_the_path(stage: Stage) -> None:
    shop, id = await stage.client(nodes=stage.proxy.urls[:1]), f"{stage.name}/2"
    unknown = {"status": 400, "code": "invalid", "field": "path_id"}
    stage.proxy.plan("confirm", [canned(wire.response(400, unknown))])
    await shop.reserve("reserved", id=id)
    await shop.confirm("confirmed", id=id)
    await shop.confirm("unknown_reservation", id="..")
    segments = [it.split(b"/")[3].decode().lower() for it in stage.proxy.messages[1:]]
    assert segments == [",query", f"{stage.name}%2f2", ",.."], segments


@scenario(http_only=True)
async def interim_responses_are_skipped(stage: Stage) -> None:
    async def with_hints(passage: Passage) -> bytes:
        passage.client.write(b"HTTP/1.1 100 Continue\r\n\r\nHTTP/1.1 103 Early")
        return b" Hints\r\nContent-Length: 7\r\n\r\n" + await deliver(passage)

    shop = await stage.client()
    # A response without a body also ends with its head.
    stage.proxy.plan("take", [with_hints, canned(b"HTTP/1.1 204 No Content\r\n\r\n"), with_hints])
    for _ in range(2):
        await shop.reserve("reserved")
    assert (stage.proxy.seen["take"], stage.proxy.seen["resolve"]) == (3, 0)
    await stage.stock(held=2)


@scenario(http_only=True)
async def a_refusal_is_named_after_one_attempt_for_each_node(stage: Stage) -> None:
    shop = await stage.client()
    for status, body, words in [
        (301, "", "HTTP 301"),
        (401, {"code": "expired"}, "HTTP 401"),
        (403, "<title>Blocked</title>a secret", "HTTP 403 (Blocked)"),
    ]:
        refusal = canned(wire.response(status, body))
        for kind in ("take", "confirm", "read"):
            stage.proxy.always(kind, refusal)
        # Its resolve could share a batch with the confirm, and the proxy sees only the first call.
        errors = [await shop.reserve("aborted")]
        errors += await asyncio.gather(
            shop.confirm("outcome_unknown", id=stage.name),
            shop.show_product("unavailable", product=stage.name),
        )
        for message in (it["message"] for it in errors):
            assert f"refused the request with {words}" in message and "secret" not in message, message
        assert [stage.proxy.seen[it] for it in ("take", "confirm", "read")] == [3, 3, 3]
    # The third node answers, and a rate limit ends.
    for plan in ([refusal] * 2, [canned(wire.response(429, ""))] * 3):
        stage.proxy.plan("take", plan)
        await shop.reserve("reserved")
    await stage.stock(held=2)


@scenario(http_only=True)
async def a_refusal_cannot_hide_a_sale(stage: Stage) -> None:
    shop = await stage.client(nodes=stage.proxy.urls[:1])
    for kind in ("take", "confirm"):
        stage.proxy.always(kind, answer(403, "<html>"))
    hold = await shop.reserve("reserved")
    await shop.confirm("outcome_unknown", id=hold["id"])
    stage.proxy.always("resolve", answer(404, ""))
    await shop.reserve("outcome_unknown")
    await stage.stock(held=1, sold=1)


@scenario(http_only=True)
async def each_request_has_the_headers(stage: Stage) -> None:
    headers = {"X-Api-Key": "a b\n", "user-Agent": "shop/7", "Host": "localhost"}
    for settings in ({}, {"headers": headers}):
        await (await stage.client(**settings)).reserve("reserved")
    plain, extended = (it.decode().lower() for it in stage.proxy.messages)
    [agent] = re.findall(r"\nuser-agent: (sluice-(?:python|node|java)/\d\S+)\r", plain)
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
