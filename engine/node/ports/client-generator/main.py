"""Writes the types of the packages from the OpenAPI description of a `sluice` binary."""

import argparse
import http.client
import json
import subprocess
import sys
import tempfile
from pathlib import Path

import go
import java
import model
import node
import python

BACK_ENDS = [python.files, node.files, java.files, go.files]
CLIENT = Path(__file__).resolve().parents[4] / "client"


def describe(sluice: str) -> model.Schema:
    ports = [f"--{port}listen=127.0.0.1:0" for port in ("", "http-", "redis-", "ops-")]
    with tempfile.TemporaryDirectory() as data:
        command = [sluice, "serve", "--json", "--log-filter=error", f"--data={data}", *ports]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as server:
            try:
                assert server.stdout
                address = json.loads(server.stdout.readline())["http"].removeprefix("http://")
                connection = http.client.HTTPConnection(address, timeout=60)
                connection.request("GET", "/openapi.json")
                description: model.Schema = json.load(connection.getresponse())
                return description
            finally:
                server.kill()


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("sluice", help="the path of the binary")
    parser.add_argument("--check", action="store_true", help="fail if a file would change")
    arguments = parser.parse_args()
    types = model.read(describe(arguments.sluice))
    for back_end in BACK_ENDS:
        for name, text in back_end(types).items():
            path = CLIENT / name
            if path.exists() and path.read_bytes() == text.encode():
                continue
            if arguments.check:
                sys.exit(f"{path} is out of date: run python3 -B {sys.argv[0]} {arguments.sluice}")
            path.write_bytes(text.encode())
            print(f"wrote {path}")


if __name__ == "__main__":
    main()
