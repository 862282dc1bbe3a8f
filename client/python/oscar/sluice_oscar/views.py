"""The page of the dashboard on which staff hand products over and back."""

from typing import Any

import sluice
from django import forms
from django.contrib import messages
from django.shortcuts import get_object_or_404, redirect
from django.utils.translation import gettext_lazy as _
from django.views.generic import FormView
from oscar.core.loading import get_model

from . import stock
from .client import client
from .models import Drop


class HandOverForm(forms.Form):
    sku = forms.CharField(label=_("Partner SKU"), max_length=128)

    def clean_sku(self) -> Any:
        sku = self.cleaned_data["sku"]
        records = get_model("partner", "StockRecord").objects.filter(partner_sku=sku)
        if len(records) != 1:
            raise forms.ValidationError(_("Exactly one stock record must have this SKU."))
        if not records[0].can_track_allocations:
            raise forms.ValidationError(_("The class of this product does not track stock."))
        return records[0]


class DropsView(FormView):
    template_name = "sluice_oscar/drops.html"
    form_class = HandOverForm

    def get_context_data(self, **options: Any) -> Any:
        drops = Drop.objects.filter(is_active=True).select_related("stockrecord__product")
        try:
            products = {it.product: it for it in client().list_products() if not it.retired}
        except sluice.SluiceError as error:
            messages.error(self.request, _("Sluice does not answer: %s") % error)
            products = {}
        rows = [(drop, products.get(drop.sku)) for drop in drops.order_by("sku")]
        return super().get_context_data(rows=rows, **options)

    def post(self, request: Any, *arguments: Any, **options: Any) -> Any:
        if "hand_back" not in request.POST:
            return super().post(request, *arguments, **options)
        stock.hand_back(get_object_or_404(Drop, is_active=True, sku=request.POST["hand_back"]))
        return redirect(request.path)

    def form_valid(self, form: HandOverForm) -> Any:
        stock.hand_over(form.cleaned_data["sku"])
        return redirect(self.request.path)
