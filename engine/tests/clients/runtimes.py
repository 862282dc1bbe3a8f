"""runtimes.py SLUICE DIR: uses the packages in DIR under gevent, and in bundles of esbuild."""

import asyncio
import sys
import tempfile
from pathlib import Path

import servers
import wire

BUYERS = 40


async def check_gevent(sluice: str, package: Path, folder: Path) -> None:
    """With `--preload`, the client exists before gevent patches the standard library."""
    node = await servers.start_secure(sluice, folder)
    environment = {"NODES": node.http, "CA_FILE": node.ca_file, "TOKEN": node.tokens["operate"]}
    for product, flags in [("preloaded", ["--preload"]), ("loaded", [])]:
        address = servers.free_address()
        bind = "{}:{}".format(*address)
        command = [package / "venv/bin/gunicorn", "-k", "gevent", "--workers=2", f"--bind={bind}"]
        command += ["--log-level=error", "--timeout=0", f"--chdir={package}", *flags, "wsgi_shop"]
        gunicorn = await servers.start(command, environment | {"PRODUCT": product})
        try:
            await servers.await_port(gunicorn, address)
            ask = wire.Http(bind).exchange
            sales = await asyncio.gather(*(ask(wire.request("POST", "", {})) for _ in range(BUYERS)))
            assert all(it.endswith(b"Sold") for it in sales), sales
            events = await ask(wire.request("GET", f"?{BUYERS}", {}))
            assert events.endswith(b"consumed"), events
        finally:
            # A kill would leave the workers running.
            gunicorn.terminate()
            await gunicorn.wait()
        print(f"python: the {product} shop sells under gevent with TLS")


async def check_bundles(sluice: str, package: Path, folder: Path) -> None:
    """The bundles are in a folder without `node_modules`."""
    programs = [package / "bundled_shop.mjs"]
    for format, name in [("esm", "shop.mjs"), ("cjs", "shop.cjs")]:
        flags = ["--bundle", "--platform=node", "--minify", f"--format={format}", "--log-level=warning"]
        esbuild = package / "node_modules/.bin/esbuild"
        await servers.output([esbuild, programs[0], *flags, f"--outfile={folder / name}"])
        programs.append(folder / name)
    for program in programs:
        assert await servers.output(["node", program], {"SLUICE_BINARY": sluice}) == "consumed\n"
        print(f"node: {program.name} sells")


async def main(sluice: Path, packages: Path) -> None:
    with tempfile.TemporaryDirectory() as folder:
        try:
            async with asyncio.timeout(300):
                await check_gevent(str(sluice), packages / "python", Path(folder))
                await check_bundles(str(sluice), packages / "node", Path(folder))
        finally:
            await asyncio.gather(*map(servers.kill, servers.started))


if __name__ == "__main__":
    asyncio.run(main(*(Path(it).resolve() for it in sys.argv[1:])))
