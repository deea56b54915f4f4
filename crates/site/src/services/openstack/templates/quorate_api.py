"""Loads an API in a worker of uWSGI, and warms it before the worker accepts a client. `quorate up` writes this file."""

import gc
import os
import pkgutil
import runpy
import sys
from typing import Any


def warm(api: Any, path: str) -> None:
    """The unknown token makes the worker log in to Keystone, which would delay its first client."""
    # Not before the API is loaded: it may patch the standard library.
    import sqlalchemy.orm
    import webob

    sqlalchemy.orm.configure_mappers()
    webob.Request.blank(path, headers={"X-Auth-Token": "warm-up"}, remote_addr="127.0.0.1").get_response(api)


# What is loaded stays in use, so searching it for garbage only takes time.
gc.disable()
wrapped = os.environ["QUORATE_API"]
application = pkgutil.resolve_name(wrapped) if ":" in wrapped else runpy.run_path(wrapped)["application"]
try:
    warm(application, os.environ["QUORATE_WARM"])
except Exception as error:
    print(f"The worker starts cold: {error!r}", file=sys.stderr)
gc.freeze()
gc.enable()
