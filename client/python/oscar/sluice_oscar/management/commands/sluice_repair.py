from typing import Any

import sluice
from django.core.management.base import BaseCommand, CommandError

from sluice_oscar.models import Drop
from sluice_oscar.repair import repair


class Command(BaseCommand):
    help = "Makes Sluice agree with the orders and the stock. Fails if somebody must act."

    def handle(self, **_: Any) -> None:
        open_findings = 0
        for drop in Drop.objects.order_by("sku"):
            try:
                for finding, is_open in repair(drop):
                    self.stdout.write(f"{drop.sku}: {finding}")
                    open_findings += is_open
            except sluice.SluiceError as error:
                self.stdout.write(f"{drop.sku}: not checked: {error}")
                open_findings += 1
        if open_findings:
            raise CommandError(f"{open_findings} findings are open")
