"""The headers that each request has."""

import re
from collections.abc import Mapping

from ._types import __version__

USER_AGENT = f"sluice-python/{__version__}"
# Without it, a node answers in the forms of release 0cc466a9, and guards no hold with a tag.
PROTOCOL = "7"
# These describe one request, or would change how it or its response is read.
RESERVED = re.compile(
    "content-(length|type|encoding)|(accept|transfer)-encoding|connection|expect|te|upgrade"
    "|idempotency-key|sluice-(lane|protocol)|traceparent"
)


def common_headers(token: str | None, extra: Mapping[str, str]) -> dict[str, str]:
    """The names are in lower case. No error shows a value, which may be a secret."""
    headers = {}
    if token is not None:
        if not re.fullmatch("[!-~]+", token.strip()):
            raise ValueError("token is not a token from `sluice account add`")
        headers["authorization"] = f"Bearer {token.strip()}"
    if not isinstance(extra, Mapping):
        raise TypeError("headers must be a mapping, such as {'X-Api-Key': key}")
    for name, value in extra.items():
        if not isinstance(name, str) or not re.fullmatch("[0-9A-Za-z!#$%&'*+.^_`|~-]+", name):
            raise ValueError("the name of a header is empty, or has an invalid character")
        if RESERVED.fullmatch(name.lower()):
            raise ValueError(f"the header {name} is reserved for the client")
        if name.lower() in headers:
            raise ValueError(f"the header {name} is set twice: check headers and token")
        if not isinstance(value, str) or not re.fullmatch("[ -~]+", value.strip()):
            raise ValueError(f"the header {name} needs a text of printable ASCII characters")
        headers[name.lower()] = value.strip()
    headers["user-agent"] = f"{headers.get('user-agent', '')} {USER_AGENT}".lstrip()
    headers.setdefault("accept", "*/*")
    headers["sluice-protocol"] = PROTOCOL
    return headers
