from typing import Any, ClassVar

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies: ClassVar[list[Any]] = [("sluice_oscar", "0002_payments")]

    operations: ClassVar[list[Any]] = [
        migrations.AddField(
            "cart", "reference", models.CharField(max_length=64, default="", db_default="")
        ),
        migrations.AddField(
            "cart", "reference_items", models.JSONField(default=dict, db_default={})
        ),
        migrations.AddField(
            "sale", "reference", models.CharField(max_length=64, default="", db_default="")
        ),
        migrations.AddField(
            "sale", "payment", models.CharField(max_length=64, default="", db_default="")
        ),
    ]
