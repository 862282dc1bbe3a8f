"""A shop for a door with `--protect`. It passes the tickets on, and redirects with `?again`."""

from socketserver import ThreadingMixIn
from urllib.parse import parse_qsl, quote
from wsgiref.simple_server import WSGIServer, make_server

import sluice
from sluice.shop import Held, Paid, Refused

shop = sluice.Shop("http://127.0.0.1:7380")


def checkout(request, respond):
    query = dict(parse_qsl(request["QUERY_STRING"]))
    size = query.get("size", "43")
    # A real shop takes both from its session, and counts on after each purchase.
    account = query.get("account", "ada")
    cart = f"{account}-purchase-{query.get('purchase', 1)}"
    ticket = request.get("HTTP_SLUICE_TICKETS")
    match shop.hold(cart, account, {f"SNK-AIR-{size}": 1}, ticket=ticket):
        case Held():
            status = "reserved"
        case Paid():
            status = "paid already"
        case Refused(reason):
            status = reason
    if status == "bad_ticket":
        here = quote("/checkout?" + request["QUERY_STRING"])
        respond("303 See Other", [("Location", f"/_sluice/wait?again&to={here}")])
    else:
        respond("200 OK", [("Content-Type", "text/plain")])
    return [f"Your pair: {status}\n".encode()]


def pages(request, respond):
    if request["PATH_INFO"] == "/checkout":
        return checkout(request, respond)
    respond("200 OK", [("Content-Type", "text/plain")])
    return [f"Welcome, {request.get('HTTP_SLUICE_VISITOR', 'stranger')}\n".encode()]


class Server(ThreadingMixIn, WSGIServer):
    """Answers several requests at once."""


make_server("127.0.0.1", 8000, pages, Server).serve_forever()
