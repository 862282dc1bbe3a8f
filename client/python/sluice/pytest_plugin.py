"""Fixtures that pytest finds once this package is installed. Each test gets its own node."""

from collections.abc import Iterator

import pytest

from . import Client, Shop
from .testing import Server


@pytest.fixture
def sluice_server() -> Iterator[Server]:
    """A node with an empty ledger. `apply` a drop's file, and pass `url` to your code."""
    with Server() as server:
        yield server


@pytest.fixture
def sluice_client(sluice_server: Server) -> Iterator[Client]:
    """A client of `sluice_server`."""
    with Client(sluice_server.url) as client:
        yield client


@pytest.fixture
def sluice_shop(sluice_client: Client) -> Shop:
    """A shop of `sluice_server`."""
    return Shop(sluice_client)
