from typing import Any, ClassVar

from django.db import migrations, models


class Migration(migrations.Migration):
    dependencies: ClassVar[list[Any]] = [("sluice_oscar", "0005_deals")]

    operations: ClassVar[list[Any]] = [
        migrations.AddField(
            "sale", "has_failed", models.BooleanField(default=False, db_default=False)
        ),
    ]
