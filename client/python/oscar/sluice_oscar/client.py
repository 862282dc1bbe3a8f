"""The client that all threads of a process share."""

from functools import cache

import sluice
from django.conf import settings


@cache
def client() -> sluice.Client:
    return sluice.Client(settings.SLUICE_NODES, **getattr(settings, "SLUICE_OPTIONS", {}))


def shop() -> sluice.Shop:
    return sluice.Shop(client())
