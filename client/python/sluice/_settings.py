"""The constructor of both clients."""

import math
import os
from collections.abc import Callable, Iterable, Mapping
from typing import Any, TypedDict

from ._headers import common_headers
from ._ids import Ids
from ._node import Node
from ._tls import Tls
from ._trace import of_current_span


class Options(TypedDict, total=False):
    """The options of `Settings`, which a shop passes on."""

    token: str | None
    ca_file: str | os.PathLike[str] | None
    cert_file: str | os.PathLike[str] | None
    key_file: str | os.PathLike[str] | None
    headers: Mapping[str, str] | None
    timeout: float
    attempt_timeout: float
    calls_max: int
    trace: Callable[[], str | None]


class Settings[State]:
    def __init__(
        self,
        nodes: str | Iterable[str],
        *,
        token: str | None = None,
        ca_file: str | os.PathLike[str] | None = None,
        cert_file: str | os.PathLike[str] | None = None,
        key_file: str | os.PathLike[str] | None = None,
        headers: Mapping[str, str] | None = None,
        timeout: float = 5,
        attempt_timeout: float = 2.5,
        calls_max: int = 100_000,
        trace: Callable[[], str | None] = of_current_span,
    ) -> None:
        """Creates a client, which connects with its first call.

        :param nodes: The URLs of the HTTP ports, as a list or with commas.
        :param token: The token of an account.
        :param ca_file: The authorities to trust, in PEM. Default: those of the system.
        :param cert_file: The certificate of this client and its chain, in PEM.
        :param key_file: The key of this certificate, in PEM. Default: it is in `cert_file`.
        :param headers: Further headers for each request, such as the key of a gateway.
        :param timeout: The seconds for all attempts of a call.
        :param attempt_timeout: The seconds after which a call moves to the next node.
        :param calls_max: How many calls of one kind may wait. Further ones raise `Unavailable`.
        :param trace: Returns the `traceparent` of a call. Default: that of OpenTelemetry.
        """
        common = common_headers(token, headers or {})
        urls = nodes.split(",") if isinstance(nodes, str) else nodes or ()
        self._nodes = [Node(url, common) for url in urls]
        if not self._nodes:
            raise ValueError("nodes is empty")
        if not calls_max >= 1:
            raise ValueError("calls_max must be at least 1")
        if not all(0 < time < math.inf for time in (timeout, attempt_timeout)):
            raise ValueError("a timeout must be a positive number of seconds")
        has_tls = any(node.has_tls for node in self._nodes)
        if key_file and not cert_file:
            raise ValueError("key_file needs cert_file")
        if (has_tls or ca_file or cert_file) and not all(node.has_tls for node in self._nodes):
            raise ValueError("with ca_file, cert_file or an https:// node, all nodes need https://")
        try:
            self._tls = Tls(ca_file, cert_file, key_file) if has_tls else None
        except OSError as error:
            raise ValueError(str(error)) from error
        self._timeout, self._attempt_timeout = timeout, attempt_timeout
        self._calls_max = calls_max
        self._trace = trace
        self._ids = Ids()
        # What belongs to one process, or to one event loop.
        self._states: dict[Any, State] = {}

    def new_id(self) -> str:
        """Makes an id that you can store before the call that uses it. Use it within seconds."""
        return self._ids.new()
