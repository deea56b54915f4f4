"""The settings that differ from those of `django-admin startproject`."""

import os

CA = os.environ.get("DB_CA")

DATABASES = {
    "default": {
        "ENGINE": "django.db.backends.mysql",
        "HOST": os.environ.get("DB_SOCKET") or os.environ["DB_HOST"],
        "PORT": os.environ.get("DB_PORT", ""),
        "NAME": os.environ["DB_NAME"],
        "USER": os.environ["DB_NAME"],
        "PASSWORD": os.environ["DB_PASSWORD"],
        # With only `ssl`, Debian's mysqlclient accepts any certificate.
        "OPTIONS": {"ssl": {"ca": CA}, "read_default_file": "/srv/application/verify.cnf"} if CA else {},
    }
}
