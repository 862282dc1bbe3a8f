"""Oscar's class loader, with the classes of `overrides` in front of those of the shop."""

from functools import cache
from importlib import import_module

from oscar.core.loading import default_class_loader

EXTENDED = {
    ("partner.strategy", "Selector"),
    ("basket.views", "BasketView"),
    ("checkout.session", "CheckoutSessionMixin"),
    ("order.utils", "OrderCreator"),
}


def class_loader(module: str, names: list[str], prefix: str) -> list[object]:
    found = zip(names, default_class_loader(module, names, prefix), strict=True)
    return [extend(name, it) if (module, name) in EXTENDED else it for name, it in found]


@cache
def extend(name: str, base: type) -> type:
    return type(name, (getattr(import_module("sluice_oscar.overrides"), name), base), {})
