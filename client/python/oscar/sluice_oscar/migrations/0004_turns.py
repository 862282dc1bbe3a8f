from typing import Any, ClassVar

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies: ClassVar[list[Any]] = [("sluice_oscar", "0003_references")]

    operations: ClassVar[list[Any]] = [
        migrations.AddField(
            "cart", "turn_ends_ms", models.BigIntegerField(default=0, db_default=0)
        ),
    ]
