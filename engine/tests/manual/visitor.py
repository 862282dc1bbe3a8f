"""Visits a shop of the tutorial as a browser would, and prints the last page that it sees.

At a door, the visitor makes the requests of the waiting page until it is admitted or all is sold.
"""

import argparse
import hashlib
import itertools
import json
import re
import time
from urllib.error import HTTPError
from urllib.parse import urlencode, urljoin
from urllib.request import HTTPCookieProcessor, ProxyHandler, Request, build_opener

browser = build_opener(HTTPCookieProcessor(), ProxyHandler({}))


def load(url, form=None):
    request = Request(url, form and urlencode(form).encode(), {"Accept": "text/html"})
    try:
        response = browser.open(request, timeout=30)
    except HTTPError as error:
        response = error
    with response:
        return response.read().decode()


def ask(url, body=None):
    data = None if body is None else json.dumps(body).encode()
    with browser.open(Request(url, data, {"Content-Type": "application/json"}), timeout=30) as response:
        return json.load(response)


def solve(seed, work):
    def is_right(answer):
        return int.from_bytes(hashlib.sha256(f"{seed}{answer}".encode()).digest()[:4]) < 2**32 / work

    return next(filter(is_right, itertools.count()))


def wait_at_door(room):
    """Returns whether the visitor is admitted."""
    while (me := ask(f"{room}/me", {}))["state"] != "admitted":
        if "puzzle" in me:
            ask(f"{room}/join", {"puzzle": me["puzzle"], "answer": solve(me["seed"], me["work"])})
        elif ask(f"{room}/state")["phase"] == "sold_out":
            return False
        time.sleep(0.3)
    return True


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("url", help="the checkout, behind a door")
    parser.add_argument("name", help="what the visitor types into the form")
    options = parser.parse_args()
    assert "<h1>SNK-AIR-42" not in load(options.url), "the door has let a new visitor pass"
    if not wait_at_door(urljoin(options.url, "/_sluice")):
        print("Sold out")
        return
    page = load(options.url)
    action = urljoin(options.url, re.search(r'action="(.*?)"', page)[1])
    form = {"cart": re.search(r'name="cart" value="(.*?)"', page)[1], "name": options.name}
    answer = load(action, form)
    assert load(action, form) == answer, "a double click has got another answer"
    assert load(options.url) == page, "a reload has got another cart"
    last = load(re.search(r'href="(.*?)"', answer)[1], {"card": "good"})
    assert form["cart"] not in load(urljoin(options.url, "/")), "the form still has a paid cart"
    assert all('name="viewport"' in it for it in (page, answer, last))
    print(re.sub("<meta.*?>", "", last))


main()
