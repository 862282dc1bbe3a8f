from django.apps import apps

urlpatterns = apps.get_app_config("sluice_oscar").get_urls()
