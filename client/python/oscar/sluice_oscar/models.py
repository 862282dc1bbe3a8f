"""What the shop's database knows about Sluice. It changes in the transactions of the orders."""

from django.db import models


class Drop(models.Model):
    """A stock record whose units Sluice owns while it `is_active`."""

    # A drop outlives its record, because Sluice keeps its sales.
    stockrecord = models.OneToOneField(
        "partner.StockRecord", models.SET_NULL, null=True, related_name="+"
    )
    # The name of the product in Sluice. It stays if the partner's SKU changes.
    sku = models.CharField(max_length=128, unique=True)
    is_active = models.BooleanField(default=True)


class Cart(models.Model):
    """A basket that has taken over the hold of a guest's basket."""

    basket = models.OneToOneField("basket.Basket", models.CASCADE, related_name="+")
    key = models.CharField(max_length=64)


class Sale(models.Model):
    """Says who has a hold: its order, or the repair job if there is none. The primary key lets only
    one of them have it."""

    hold = models.CharField(max_length=128, primary_key=True)
    order = models.ForeignKey("order.Order", models.CASCADE, null=True, related_name="+")


class SoldLine(models.Model):
    """A line of an order that Sluice has sold."""

    class State(models.TextChoices):
        SOLD = "sold"
        # Sluice must take the units back, and sell them again.
        CANCELLED = "cancelled"
        # The same after shipping. The units come back when staff restock them.
        RETURNED = "returned"
        SETTLED = "settled"

    sale = models.ForeignKey(Sale, models.CASCADE)
    drop = models.ForeignKey(Drop, models.CASCADE)
    line = models.OneToOneField("order.Line", models.CASCADE, related_name="+")
    quantity = models.PositiveIntegerField()
    state = models.CharField(max_length=16, choices=State, default=State.SOLD)
