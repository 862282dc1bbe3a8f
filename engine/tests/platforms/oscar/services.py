"""What the shop's own code and jobs do. A test calls each function as `/services/NAME`."""

import io
import json
import logging
import tempfile
from contextlib import suppress
from typing import Any

import payment
from django.contrib.auth import get_user_model
from django.core.management import CommandError, call_command
from django.http import HttpRequest, JsonResponse
from oscar.apps.order.exceptions import UnableToPlaceOrder
from oscar.apps.partner.exceptions import InvalidStockAdjustment
from oscar.core.loading import get_class, get_model

records = get_model("partner", "StockRecord").objects
lines = get_model("order", "Line").objects


def view(request: HttpRequest, name: str) -> JsonResponse:
    try:
        result = globals()[name](**json.loads(request.GET["arguments"]))
    except (InvalidStockAdjustment, UnableToPlaceOrder, records.model.DoesNotExist) as error:
        result = str(error)
    return JsonResponse(result, safe=False)


def repair() -> str:
    """It spares the start of a process."""
    report = io.StringIO()
    with suppress(CommandError):
        call_command("sluice_repair", stdout=report)
    return report.getvalue()


def import_file(sku: str, units: int) -> int:
    """Each product has a class of its own. Returns its id."""
    with tempfile.NamedTemporaryFile("w") as file:
        print(f"{sku},Shoes,{sku},Twin,,Warehouse,{sku},10,{units}", file=file, flush=True)
        get_class("partner.importers", "CatalogueImporter")(logging.getLogger()).handle(file.name)
    return records.get(partner_sku=sku).product_id


def edit(sku: str, part: str = "record", **fields: Any) -> None:
    record = records.get(partner_sku=sku)
    edited = {"record": record, "product": record.product, "class": record.product.product_class}
    vars(edited[part]).update(fields)
    edited[part].save()


def update_in_bulk(sku: str, units: int) -> None:
    records.filter(partner_sku=sku).update(num_in_stock=units)


def recreate(sku: str, units: int) -> None:
    record = records.get(partner_sku=sku)
    record.delete()
    record.num_in_stock = units
    record.num_allocated = 0
    record.save()


def sell_at_till(sku: str, quantity: int) -> str:
    product = records.get(partner_sku=sku).product
    basket = get_model("basket", "Basket")()
    basket.strategy = get_class("partner.strategy", "Selector")().strategy()
    policy = basket.strategy.fetch_for_product(product).availability
    is_permitted, reason = policy.is_purchase_permitted(quantity)
    if is_permitted:
        basket.add_product(product, quantity)
        payment.order_of(basket)
    return str(reason)


def sell_during_an_edit(sku: str) -> None:
    record = records.get(partner_sku=sku)
    sell_at_till(sku, 1)
    record.save()


def change_allocation(line: int, method: str, units: int) -> None:
    for it in lines.filter(pk=line).exclude(stockrecord=None):
        getattr(get_class("order.processing", "EventHandler")(), method)(it.order, [it], [units])


def may_capture(line: int) -> bool:
    # The shop also runs without the plug-in.
    from sluice_oscar import orders

    return orders.may_capture(lines.get(pk=line).order)


def note_failed_payment(line: int) -> None:
    from sluice_oscar import orders

    orders.note_failed_payment(lines.get(pk=line).order)


def offer_discount() -> None:
    """Each order then changes the row of this offer."""
    goods = get_model("offer", "Range").objects.create(name="All", includes_all_products=True)
    condition = get_model("offer", "Condition").objects.create(range=goods, type="Count", value=1)
    benefit = get_model("offer", "Benefit").objects.create(range=goods, type="Percentage", value=10)
    offers = get_model("offer", "ConditionalOffer").objects
    offers.create(name="Ten", offer_type="Site", condition=condition, benefit=benefit)


def offer_deals(sku: str, drops: list[str]) -> None:
    group, _ = get_model("catalogue", "AttributeOptionGroup").objects.get_or_create(name="Deals")
    options = get_model("catalogue", "Option").objects
    option, _ = options.get_or_create(name="Deal", type="select", option_group=group)
    records.get(partner_sku=sku).product.product_options.add(option)
    for drop in drops:
        group.options.get_or_create(option=drop)


def newest_round(app: str) -> Any:
    from sluice_oscar import deals

    return deals.round_of(get_model(app, "Line").objects.latest("pk"))


def edit_newest_cart(**fields: Any) -> tuple[str, int]:
    """Returns its name in Sluice, and its basket."""
    cart = get_model("sluice_oscar", "Cart").objects.latest("pk")
    vars(cart).update(fields)
    cart.save()
    return cart.key, cart.basket_id


def add_customer(email: str) -> None:
    get_user_model().objects.create_user(email, email, "secret")


def delete_order(line: int) -> None:
    lines.get(pk=line).order.delete()
