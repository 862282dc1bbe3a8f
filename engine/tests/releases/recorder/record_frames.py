#!/usr/bin/env python3
"""Prints the frames between the command line of a release and its server.

    engine/tests/releases/recorder/record_frames.py BINARY >engine/tests/releases/data/COMMIT/frames.txt

No request may depend on the date or on a signature, because a test sends it again. REFERENCE stands
for the last reference in an answer.
"""

import asyncio
import json
import subprocess
import sys
import tempfile
from contextlib import chdir, closing, suppress
from pathlib import Path

COMMANDS = """
product put SHOE --stock 9 --max-hold-age 2h
product put KIT --stock 9
product put PAD --stock 9
product draw KIT PAD=2
product show KIT
sale put drop
sale limit drop 5
sale product add drop SHOE
sale open drop
sale show drop
reserve SHOE --user ann --id A-1 --note gift --hold 1h
basket SHOE KIT --user bob --id B-1
change B-1 SHOE=2 KIT --user bob --order-version 2
confirm B-1 --order-version 2 --traceparent 00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
return B-1 KIT --user bob --id R-1
return B-1 --user bob --id R-2 --write-off --keep-limit
cancel A-1 --reason 3
show B-1
reservations --user bob
product count PAD 5 --id C-1
ban add mallory
product put OLD --stock 1 --closes 2020-01-01T00:00Z
product retire OLD
product put OLD --stock 2 --reuse-name
group create packers --pool
group show packers
group accept-exchanges packers
group rebind packers --yes
product returns SHOE --period 30d --unverified forbid
product count PAD 6 --dry-run
sale key-limit drop card 2 --renews 6h
sale key-limits drop
basket SHOE --user guest --id D-1
move D-1 --user guest --to-user cy
confirm D-1 --order-version 2 --key card:0000000a-0000000000000001
exchange D-1 --for PAD --id D-2
transfer D-2 --to-user dan --id D-3
explain SHOE --user cy
forget cy
product set-stock PAD 20 --id S-1
product close OLD
apply weekly.toml --yes
drop start weekly --yes
cart hold first TEE=2 PAD --user eve --revision 1 --note gift
cart confirm first TEE=2 PAD --user eve
drop pause weekly --message Soon
drop show weekly
drop resume weekly
drop results weekly
drop list
drop call-off weekly --yes
apply deal.toml --yes
drop start deal --yes
cart hold bought MUG=2 PAD --deal MUG --user fay --one-purchase --revision 1 --note gift
payment notice REFERENCE --slow
payment settle REFERENCE pay-1 --key card:0000000a-0000000000000002
payment settle REFERENCE pay-2
payment return REFERENCE MUG --id P-1
cart show bought
cart hold waits MUG=3 --user gil --one-purchase --enter --revision 1
cart show waits
drop waiting deal --product MUG
cart hold waits --user gil --one-purchase --revision 2
staff-order MUG --user hal --staff-reason lost --id S-2
exchange S-2 --for PAD --staff-reason size --id S-3
product open MUG
product restock MUG 2 --delivery N-1
cart hold bounced MUG --user ida --one-purchase --revision 1
payment settle REFERENCE pay-3
payment return REFERENCE --failed-payment pay-3
apply turns.toml --yes
room turn turns --user fay
drop remove turns --yes
tail --from beginning --no-follow
"""
DROP_FILES = {
    "weekly": "products.TEE = { stock = 9, quota = 5, limit = 2 }",
    "deal": 'usual_orders = true\nproducts.MUG = { stock = 9, quota = 3 }\nwaiting_list.answer_time = "1h"',
    "turns": 'products.BOOT.stock = 9\nwaiting_room = { turn = "10m", lots_per_address = 2 }',
}


async def read_frame(reader: asyncio.StreamReader) -> bytes:
    header = await reader.readexactly(32)
    return header + await reader.readexactly(int.from_bytes(header[4:8], "little"))


async def record(binary: str, address: str) -> None:
    async def tap(requests: asyncio.StreamReader, client: asyncio.StreamWriter) -> None:
        replies, server = await asyncio.open_connection(*address.split(":"))
        with closing(client), closing(server), suppress(asyncio.IncompleteReadError):
            while request := await read_frame(requests):
                server.write(request)
                reply = await read_frame(replies)
                print(request.hex(), reply.hex())
                client.write(reply)

    async with await asyncio.start_server(tap, "127.0.0.1", 0) as listener:
        server = "--server={}:{}".format(*listener.sockets[0].getsockname())
        reference = ""
        for line in COMMANDS.strip().splitlines():
            print(f"# {line}")
            words = line.replace("REFERENCE", reference).split()
            command = await asyncio.create_subprocess_exec(binary, *words, server, "--json", stdout=subprocess.PIPE)
            output, _ = await command.communicate()
            answer = json.loads(output.splitlines()[-1])
            assert command.returncode == 0 or answer.get("outcome") in ("refund", "waiting"), (line, answer)
            reference = answer.get("reference") or reference


def main(binary: str) -> None:
    ports = [f"--{port}listen=127.0.0.1:0" for port in ("", "http-", "redis-", "ops-")]
    with tempfile.TemporaryDirectory() as folder, chdir(folder):
        for name, text in DROP_FILES.items():
            Path(f"{name}.toml").write_text(f'drop = "{name}"\n{text}\n')
        serve = [binary, "serve", "--json", "--log-filter=error", "--data=data", *ports]
        with subprocess.Popen(serve, stdout=subprocess.PIPE) as server:
            try:
                address = json.loads(server.stdout.readline())["url"].removeprefix("sluice://")
                # A new node answers `Busy` until it commits.
                subprocess.run([binary, "group", "list", f"--server={address}"], stdout=sys.stderr, check=True)
                asyncio.run(record(binary, address))
            finally:
                server.kill()


if __name__ == "__main__":
    main(str(Path(sys.argv[1]).resolve()))
