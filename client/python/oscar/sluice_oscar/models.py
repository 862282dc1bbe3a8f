"""What the shop's database knows about Sluice. It changes in the transactions of the orders."""

from django.db import models

# Deleting an order changes no stock in Oscar, so its rows here stay as they are.
_OUTLIVES = {
    "on_delete": models.DO_NOTHING,
    "db_constraint": False,
    "null": True,
    "related_name": "+",
}


class Drop(models.Model):
    """A stock record whose units Sluice owns while it `is_active`."""

    # A drop outlives its record, because Sluice keeps its sales.
    stockrecord = models.OneToOneField(
        "partner.StockRecord", models.SET_NULL, null=True, related_name="+"
    )
    # The name of the product in Sluice. It stays if the partner's SKU changes.
    sku = models.CharField(max_length=128, unique=True)
    is_active = models.BooleanField(default=True)
    # That release has changed Oscar's allocation with a status, and its shops may rely on this.
    is_from_eeea3107 = models.BooleanField(default=False, db_default=True)


class Cart(models.Model):
    """The name of a basket in Sluice, and its last known hold. Two baskets can share a name."""

    basket = models.OneToOneField("basket.Basket", models.CASCADE, related_name="+")
    key = models.CharField(max_length=64)
    hold = models.CharField(max_length=128, default="", db_default="")
    items = models.JSONField(default=dict, db_default={})
    # 0 once Sluice has heard that its payment may be slow.
    deadline_ms = models.BigIntegerField(default=0, db_default=0)
    reference = models.CharField(max_length=64, default="", db_default="")
    # What the reference buys. A row of an earlier release can have other `items`.
    reference_items = models.JSONField(default=dict, db_default={})
    # The drop and the slot of those among them that have a deal.
    rounds = models.JSONField(default=dict, db_default={})
    # As last heard: a pause of the drop makes a turn longer. 0 if the name has never had one.
    turn_ends_ms = models.BigIntegerField(default=0, db_default=0)


class Sale(models.Model):
    """Says who has a hold: its order, or the repair job if there is none. The primary key lets only
    one of them have it."""

    hold = models.CharField(max_length=128, primary_key=True)
    order = models.ForeignKey("order.Order", **_OUTLIVES)
    # The buyer, until Sluice has confirmed the order. Meanwhile `hold` is the name of the cart.
    pending_user = models.CharField(max_length=128, default="", db_default="")
    # What a pending sale settles. One of an earlier release has neither.
    reference = models.CharField(max_length=64, default="", db_default="")
    payment = models.CharField(max_length=64, default="", db_default="")
    # The shop has said that it will get no money for this order.
    has_failed = models.BooleanField(default=False, db_default=False)


class SoldLine(models.Model):
    """A line of an order that Sluice has sold. A cancelled part of it has no `line`."""

    class State(models.TextChoices):
        SOLD = "sold"
        # Sluice must take the units back, and sell them again.
        CANCELLED = "cancelled"
        # Sluice must write them off. They come back when Oscar's stock rises.
        RETURNED = "returned"
        SETTLED = "settled"
        # Sluice could not take them back, and still counts them as sold.
        KEPT = "kept"

    sale = models.ForeignKey(Sale, models.CASCADE)
    drop = models.ForeignKey(Drop, models.CASCADE)
    line = models.OneToOneField("order.Line", **_OUTLIVES)
    quantity = models.PositiveIntegerField()
    # The drop that the line has asked for, and the drop and the slot that it has got.
    deal = models.TextField(default="", db_default="")
    round = models.JSONField(null=True)
    state = models.CharField(max_length=16, choices=State, default=State.SOLD)
    # Whether the line or its order was last seen with a cancelled or a returned status.
    has_ended = models.BooleanField(db_default=False)


class Refund(models.Model):
    """A payment that has got no units. The repair job reports it until it `is_done`."""

    # Such as "order 100012".
    paid = models.CharField(max_length=160)
    # This basket never gets an order, because staff may have refunded it.
    basket = models.BigIntegerField(null=True, unique=True)
    is_done = models.BooleanField(default=False)
