from typing import Any, ClassVar

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies: ClassVar[list[Any]] = [("sluice_oscar", "0004_turns")]

    operations: ClassVar[list[Any]] = [
        migrations.AddField("cart", "rounds", models.JSONField(default=dict, db_default={})),
        migrations.AddField("soldline", "deal", models.TextField(default="", db_default="")),
        migrations.AddField("soldline", "round", models.JSONField(null=True)),
    ]
