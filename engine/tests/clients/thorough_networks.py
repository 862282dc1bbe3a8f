"""Calls and consumers behind nginx, with client certificates, and with several addresses."""

import asyncio
import socket
import tempfile
from contextlib import ExitStack, closing, suppress
from functools import partial
from pathlib import Path

import wire
from driver import Driver
from proxy import CLOSED
from scenarios_batches import holds, tally
from scenarios_events import consume, finish, handled, prepare
from scenarios_gateways import canned, sell
from servers import await_port, free_address, kill, nginx, output, start
from stage import Client, Stage, expect, scenario

TEXTS = [".", "..", ",.", ",..", ",query", "/", "//", "a/", "/a", "a/items", "../..", "%2F", "%00"]
TEXTS += ["{id}", "$&", "a&limit=0", "ü😀", " a\r\nHost: b ", "/" * 120]
TEXTS += [f"a{chr(code)}b" for code in range(1, 128) if not chr(code).isalnum()]
# Each client certificate is its own authority.
CERTIFICATES = """
    cd "$1"
    new() { openssl req -x509 -nodes -subj /CN=$1 -keyout $1.key -out $1.pem -newkey "${@:2}" 2>log; }
    new rsa rsa:2048
    new ed ed25519
    for name in ec stranger proxy; do
        new $name ec -pkeyopt ec_paramgen_curve:P-256 -addext subjectAltName=IP:$2
    done
    new signed rsa:2048 -CA rsa.pem -CAkey rsa.key -addext subjectAltName=IP:$2 -addext basicConstraints=CA:FALSE
    for name in rsa ec; do openssl pkey -in $name.key -traditional -out $name.traditional; done
    openssl pkey -in ec.key -aes128 -passout pass:secret -out ec.locked
    cat ec.key ec.pem >both.pem
    cat rsa.pem ec.pem ed.pem >clients.pem
"""


async def buy_and_consume(stage: Stage, shop: Client) -> None:
    await prepare(stage, 0)
    assert tally(await shop.together(holds(stage, 9))) == {"held": 9}
    last = await shop.hold("held")
    await finish(stage, shop, consume(stage, shop), last["order"])
    assert len(handled(shop)) == 10


async def use_text(stage: Stage, url: str, text: str) -> None:
    # A shared client would make batches, which have no text in their path.
    shop = await stage.client(nodes=[url])
    await sell(shop, text)
    await shop.shop_show("paid_cart", cart=text)
    await shop.show_order("confirmed", id=f"{text}#1")
    await shop.set_stock("done", product=text, stock=7)
    found = await shop.show_product(product=text)
    assert (found["product"], int(found["free"])) == (text, 6), found


async def use_all_texts(stage: Stage, location: str) -> None:
    async with nginx(location.replace("NODE", stage.nodes[0].http)) as url:
        await buy_and_consume(stage, await stage.client(nodes=[f"{url}/stock"]))
        await asyncio.gather(*(use_text(stage, f"{url}/stock", text) for text in TEXTS))


@scenario(nodes="own")
async def nginx_decodes_a_path_and_encodes_it_again(stage: Stage) -> None:
    await use_all_texts(stage, "location /stock/ { proxy_pass NODE/; }")


@scenario(nodes="own")
async def nginx_only_decodes_a_path(stage: Stage) -> None:
    await use_all_texts(stage, "location ~ ^/stock/(.*) { proxy_pass NODE/$1$is_args$args; }")


@scenario()
async def a_proxy_that_drops_the_query_is_named(stage: Stage) -> None:
    async with nginx(f"location ~ ^/stock/(.*) {{ proxy_pass {stage.nodes[0].http}/$1; }}") as url:
        shop = await stage.client(nodes=[f"{url}/stock"])
        assert "pass on the query" in (await shop.cancel("rejected:invalid", id="a/b"))["message"]


@scenario()
async def a_consumer_outlasts_refusals(stage: Stage) -> None:
    for kind in ("poll", "ack"):
        stage.proxy.plan(kind, [canned(b"HTTP/1.1 103 Hints\r\n\r\n" + wire.response(403, ""))] * 4)
    await buy_and_consume(stage, await stage.client())


@scenario()
async def an_authority_with_the_defaults_of_openssl_is_trusted(stage: Stage) -> None:
    with tempfile.TemporaryDirectory() as folder:
        address = free_address()
        await output(["bash", "-ec", CERTIFICATES, "-", folder, address[0]])
        directives = f"""
            ssl_certificate {folder}/signed.pem; ssl_certificate_key {folder}/signed.key;
            location / {{ proxy_pass {stage.nodes[0].http}; }}"""
        async with nginx(directives, "https", address) as url:
            await buy_and_consume(stage, await stage.client(nodes=[url], ca_file=f"{folder}/rsa.pem"))


@scenario()
async def nginx_wants_a_certificate_and_a_key(stage: Stage) -> None:
    with tempfile.TemporaryDirectory() as folder:
        address = free_address()
        await output(["bash", "-ec", CERTIFICATES, "-", folder, address[0]])
        directives = f"""
            ssl_certificate {folder}/proxy.pem; ssl_certificate_key {folder}/proxy.key;
            ssl_client_certificate {folder}/clients.pem; ssl_verify_client on;
            location / {{ if ($http_x_key != open) {{ return 401; }} proxy_pass {stage.nodes[0].http}; }}"""
        async with nginx(directives, "https", address) as url:

            def settings(**files: str) -> dict:
                paths = {f"{it}_file": f"{folder}/{file}" for it, file in files.items()}
                return {"nodes": [url], "ca_file": f"{folder}/proxy.pem", **paths}

            with_key = partial(stage.client, headers={"X-Key": "open"})
            await buy_and_consume(stage, await with_key(**settings(cert="both.pem")))
            for key in ("rsa.key", "rsa.traditional", "ec.key", "ec.traditional", "ed.key"):
                shop = await with_key(**settings(cert=f"{Path(key).stem}.pem", key=key))
                await shop.hold("refused:insufficient")
            for shop, words in [
                (await with_key(**settings()), "No required SSL certificate"),
                (await stage.client(**settings(cert="both.pem")), "HTTP 401"),
            ]:
                for reply in await shop.together(holds(stage, 5)):
                    assert words in expect(reply, "outcome_unknown")["message"], reply
            wrong_keys = ("stranger.key", "rsa.key", "ec.pem", "missing.key")
            for wrong, words in [
                *((settings(cert="ec.pem", key=key), key) for key in wrong_keys),
                (settings(cert="ec.pem", key="ec.locked"), "encrypted"),
                (settings(key="ec.key"), "needs cert"),
                ({"cert_file": f"{folder}/both.pem"}, "https://"),
            ]:
                message = expect(await stage.try_open(**wrong), "other")["message"]
                assert words in message, message


@scenario()
async def haproxy_refuses_a_handshake_without_a_certificate(stage: Stage) -> None:
    with tempfile.TemporaryDirectory() as folder:
        host, port = free_address()
        await output(["bash", "-ec", CERTIFICATES + "cp proxy.key proxy.pem.key", "-", folder, host])
        Path(folder, "config").write_text(f"""listen sluice
            bind {host}:{port} ssl crt {folder}/proxy.pem verify required ca-file {folder}/clients.pem
            server node {stage.nodes[0].http.removeprefix("http://")}\n""")
        haproxy = await start(["/usr/sbin/haproxy", "-q", "-db", "-f", f"{folder}/config"])
        await await_port(haproxy, (host, port))
        # With a day for retries, only a refusal can end the call.
        settings = {"nodes": [f"https://{host}:{port}"], "timeout_ms": 86_400_000}
        client = partial(stage.client, ca_file=f"{folder}/proxy.pem", **settings)
        await (await client(cert_file=f"{folder}/both.pem")).hold("held")
        refused = await (await client()).hold("unavailable", "outcome_unknown")
        assert "check the client certificate" in refused["message"], refused
        await kill(haproxy)


async def use_hosts(stage: Stage, addresses: list[str], file: str) -> None:
    """Starts another driver, for which alone the name `nodes.test` has these addresses."""
    Path(file).write_text("".join(f"{it} nodes.test\n" for it in addresses))
    command = ["unshare", "-rm", "sh", "-ec", 'mount --bind "$0" /etc/hosts; exec "$@"', file]
    driver = Driver(stage.driver.name, command + stage.driver.command, {"RESOLV_MULTI": "on"})
    stage.driver = await driver.start()


@scenario()
async def a_name_has_several_addresses(stage: Stage) -> None:
    async def serve(host: str, reader: asyncio.StreamReader, writer: asyncio.StreamWriter) -> None:
        with closing(writer), suppress(*CLOSED, asyncio.CancelledError):
            while request := await node.read(reader):
                if host == healthy:
                    writer.write(await node.exchange(request))
                elif host == failing:
                    writer.write(wire.response(502, ""))

    node, (base, port) = wire.Http(stage.nodes[0].http), free_address()
    hosts = [f"{base}{digit}" for digit in range(5)]
    _refusing, hanging, silent, failing, healthy = hosts
    with ExitStack() as stack:
        # Linux ignores a further connect while the queue of a port is full.
        stack.enter_context(socket.create_server((hanging, port), backlog=0))
        stack.enter_context(socket.create_connection((hanging, port)))
        for host in (silent, failing, healthy):
            stack.callback((await asyncio.start_server(partial(serve, host), host, port)).close)
        await use_hosts(stage, hosts, stack.enter_context(tempfile.NamedTemporaryFile()).name)
        settings = {"nodes": [f"http://nodes.test:{port}"], "headers": {"Host": "localhost"}}
        shop = await stage.client(attempt_timeout_ms=2500, **settings)
        await buy_and_consume(stage, shop)
        # The address with the open connections falls silent, and another one recovers.
        healthy = silent
        await shop.cancel("cancelled", id=handled(shop)[0])
    await stage.stock(held=9)
