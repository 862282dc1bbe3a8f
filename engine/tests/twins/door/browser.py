"""A browser without JavaScript, with cookies and a loopback address of its own."""

import asyncio
import json as jsonlib
import re
from collections.abc import Mapping
from contextlib import closing
from dataclasses import dataclass
from email.message import Message
from http.client import HTTPConnection, HTTPResponse
from http.cookiejar import CookieJar
from io import BytesIO
from typing import Any, cast
from urllib.parse import urlencode, urljoin, urlsplit
from urllib.request import Request
from urllib.response import addinfourl

from programs import DEADLINE_S

FAULT_HEADER = "Twin-Fault"
REDIRECTS_MAX = 10
WAITING_PAGE = r"/_sluice/(rooms/[^/]+/)?wait"


class SentToRoom(Exception):
    """The door or the shop leads her to this waiting page."""

    def __init__(self, link: str) -> None:
        super().__init__(link)
        self.link = link


class ShopError(Exception):
    """She sees the error that the test has caused."""


@dataclass
class Page:
    path: str
    status: int
    headers: Message
    text: str

    def json(self) -> Any:
        return jsonlib.loads(self.text)


class Browser:
    def __init__(self, site: str, address: str) -> None:
        self.site = site
        self.address = address
        self.jar = CookieJar()
        self.history: list[str] = []
        # How the shop fails at each of her next requests: see `faults`.
        self.faults: list[str] = []

    def cookie(self, name: str) -> str | None:
        return next((it.value for it in self.jar if it.name == name), None)

    def set_cookie(self, name: str, value: str) -> None:
        header = Message()
        header["Set-Cookie"] = f"{name}={value}; Path=/"
        response = addinfourl(BytesIO(), header, self.site)
        self.jar.extract_cookies(cast(HTTPResponse, response), Request(self.site))

    async def send(
        self,
        method: str,
        path: str,
        *,
        form: Mapping[str, object] | None = None,
        json: object = None,
        headers: Mapping[str, str] | None = None,
    ) -> Page:
        """Follows redirects. With `json`, it is the request of a script, and else of a click."""
        fields = {"Accept": "text/html" if json is None else "application/json", **(headers or {})}
        body = None
        if form is not None:
            body = urlencode(form).encode()
            fields["Content-Type"] = "application/x-www-form-urlencoded"
        elif json is not None:
            body = jsonlib.dumps(json).encode()
            fields["Content-Type"] = "application/json"
        url = urljoin(self.site, path)
        for _ in range(REDIRECTS_MAX):
            page = await asyncio.to_thread(self.exchange, Request(url, body, fields, method=method))
            if FAULT_HEADER in page.headers:
                raise ShopError
            if page.status == 403 and (link := re.search(WAITING_PAGE, page.text)):
                raise SentToRoom(link[0])
            if "Location" not in page.headers:
                assert page.status < 500 and page.status != 429, f"she reads {page}"
                return page
            url = urljoin(url, page.headers["Location"])
            if re.fullmatch(WAITING_PAGE, urlsplit(url).path):
                raise SentToRoom(url)
            if page.status not in (307, 308):
                method, body = "GET", None
        raise AssertionError("she loops through redirects")

    def exchange(self, request: Request) -> Page:
        self.jar.add_cookie_header(request)
        if self.faults and not request.selector.startswith("/_sluice/"):
            request.add_header(FAULT_HEADER, self.faults.pop(0))
        method = request.get_method()
        source = (self.address, 0)
        with closing(HTTPConnection(request.host, None, DEADLINE_S, source)) as connection:
            connection.request(method, request.selector, request.data, dict(request.header_items()))
            response = connection.getresponse()
            text = response.read().decode()
        self.jar.extract_cookies(response, request)
        self.history.append(f"  {method} {request.selector}: {response.status} {text[:160]!r}")
        return Page(urlsplit(request.full_url).path, response.status, response.headers, text)
