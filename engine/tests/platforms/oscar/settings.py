"""The shop of Oscar's "Building your own shop", with PostgreSQL. The guide adds the plug-in."""

import os
import warnings
from pathlib import Path

import oscar
from oscar.defaults import *

SECRET_KEY = "only for tests"
ALLOWED_HOSTS = ["*"]
SITE_ID = 1
LANGUAGE_CODE = "en-gb"
ROOT_URLCONF = "urls"
STATIC_URL = "/static/"
MEDIA_ROOT = Path(__file__).parent / "media"
DEFAULT_AUTO_FIELD = "django.db.models.BigAutoField"
INSTALLED_APPS = [*oscar.INSTALLED_APPS, "sorl.thumbnail"]
MIDDLEWARE = [
    "django.contrib.sessions.middleware.SessionMiddleware",
    "django.middleware.csrf.CsrfViewMiddleware",
    "django.contrib.auth.middleware.AuthenticationMiddleware",
    "django.contrib.messages.middleware.MessageMiddleware",
    "oscar.apps.basket.middleware.BasketMiddleware",
]
PROCESSORS = [
    "django.template.context_processors.request",
    "django.contrib.auth.context_processors.auth",
    "django.contrib.messages.context_processors.messages",
    "oscar.apps.search.context_processors.search_form",
    "oscar.apps.checkout.context_processors.checkout",
    "oscar.apps.communication.notifications.context_processors.notifications",
    "oscar.core.context_processors.metadata",
]
TEMPLATES = [
    {
        "BACKEND": "django.template.backends.django.DjangoTemplates",
        "APP_DIRS": True,
        "OPTIONS": {"context_processors": PROCESSORS},
    }
]
DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.postgresql",
        "HOST": "127.0.0.1",
        "PORT": os.environ["SHOP_DATABASE_PORT"],
        "NAME": os.environ["SHOP_DATABASE"],
        "USER": "postgres",
        "ATOMIC_REQUESTS": "SHOP_AUTOCOMMIT" not in os.environ,
        "CONN_MAX_AGE": None,
    }
}
if "SHOP_POOL_SIZE" in os.environ:
    DATABASES["default"] |= {"CONN_MAX_AGE": 0, "DISABLE_SERVER_SIDE_CURSORS": True}
if "SHOP_SQLITE" in os.environ:
    FILE = Path(os.environ["SHOP_FILES"], "shop.db")
    DATABASES = {"default": {"ENGINE": "django.db.backends.sqlite3", "NAME": FILE}}
if "SHOP_COOKIE_SESSIONS" in os.environ:
    SESSION_ENGINE = "django.contrib.sessions.backends.signed_cookies"
if "SHOP_STATUSES_CHANGE_STOCK" in os.environ:
    SLUICE_STATUSES_CHANGE_STOCK = True
if "SHOP_SLUICE_TIMEOUT_MS" in os.environ:
    SECONDS = int(os.environ["SHOP_SLUICE_TIMEOUT_MS"]) / 1000
    SLUICE_OPTIONS = dict.fromkeys(["timeout", "attempt_timeout"], SECONDS)
AUTHENTICATION_BACKENDS = ["oscar.apps.customer.auth_backends.EmailBackend"]
PASSWORD_HASHERS = ["django.contrib.auth.hashers.MD5PasswordHasher"]
HAYSTACK_CONNECTIONS = {"default": {"ENGINE": "haystack.backends.simple_backend.SimpleEngine"}}
warnings.filterwarnings("ignore", "(update|remove) is not implemented")
EMAIL_BACKEND = "django.core.mail.backends.dummy.EmailBackend"
LOGGING = {
    "version": 1,
    "disable_existing_loggers": False,
    "handlers": {"errors": {"class": "logging.StreamHandler", "level": "ERROR"}},
    "root": {"handlers": ["errors"]},
    "loggers": {"oscar.checkout": {"level": "CRITICAL"}},
}
OSCAR_ALLOW_ANON_CHECKOUT = True
OSCAR_INITIAL_ORDER_STATUS = OSCAR_INITIAL_LINE_STATUS = "Pending"
OSCAR_ORDER_STATUS_PIPELINE = OSCAR_LINE_STATUS_PIPELINE = {
    "Pending": ("Cancelled", "Returned"),
    "Cancelled": ("Pending",),
    "Returned": ("Pending",),
}

# The blocks of the guide are in turn for this file and for that of the URLs.
GUIDE = (Path(__file__).parent / "guide.md").read_text().split("```python\n")[1:]
GUIDE = [block.split("```")[0] for block in GUIDE] if "SLUICE_NODES" in os.environ else []
exec("".join(GUIDE[::2]))  # noqa: S102
