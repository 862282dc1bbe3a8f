"""Runs pdoc. It would leave out the calls that the clients inherit from private classes."""

import inspect
import runpy
from copy import copy
from types import FunctionType

import sluice


def as_own(call: FunctionType) -> FunctionType:
    """Both clients share a call whose result is generic, and is an answer for the reader."""
    own = FunctionType(call.__code__, call.__globals__, None, call.__defaults__, call.__closure__)
    own.__kwdefaults__, own.__annotations__ = call.__kwdefaults__, copy(call.__annotations__)
    if call.__module__ == "sluice._calls":
        own.__annotations__["return"] = sluice.Answer
    return own


for client in (sluice.Client, sluice.AsyncClient):
    for name, inherited in inspect.getmembers(client, inspect.isfunction):
        if name not in vars(client):
            is_plain = isinstance(inspect.getattr_static(client, name), FunctionType)
            setattr(client, name, as_own(inherited) if is_plain else staticmethod(inherited))

runpy.run_module("pdoc", run_name="__main__")
