from typing import Any, ClassVar

from django.db import migrations, models


def _id() -> tuple[str, Any]:
    options = {"auto_created": True, "primary_key": True, "serialize": False, "verbose_name": "ID"}
    return "id", models.BigAutoField(**options)


def _one(model: str, on_delete: Any = models.CASCADE, null: bool = False) -> Any:
    return models.OneToOneField(model, on_delete, null=null, related_name="+")


STATES = [(name, name.title()) for name in ("sold", "cancelled", "returned", "settled")]


class Migration(migrations.Migration):
    initial = True
    # A shop may have forked these apps, with migrations of its own.
    dependencies: ClassVar = [(app, "__first__") for app in ("basket", "order", "partner")]
    operations: ClassVar = [
        migrations.CreateModel(
            "Drop",
            [
                _id(),
                ("stockrecord", _one("partner.StockRecord", models.SET_NULL, null=True)),
                ("sku", models.CharField(max_length=128, unique=True)),
                ("is_active", models.BooleanField(default=True)),
            ],
        ),
        migrations.CreateModel(
            "Cart",
            [_id(), ("basket", _one("basket.Basket")), ("key", models.CharField(max_length=64))],
        ),
        migrations.CreateModel(
            "Sale",
            [
                ("hold", models.CharField(max_length=128, primary_key=True, serialize=False)),
                (
                    "order",
                    models.ForeignKey("order.Order", models.CASCADE, null=True, related_name="+"),
                ),
            ],
        ),
        migrations.CreateModel(
            "SoldLine",
            [
                _id(),
                ("sale", models.ForeignKey("sluice_oscar.Sale", models.CASCADE)),
                ("drop", models.ForeignKey("sluice_oscar.Drop", models.CASCADE)),
                ("line", _one("order.Line")),
                ("quantity", models.PositiveIntegerField()),
                ("state", models.CharField(max_length=16, choices=STATES, default="sold")),
            ],
        ),
    ]
