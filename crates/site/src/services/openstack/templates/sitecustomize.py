"""Keeps one broken TLS connection from breaking the others. `quorate up` writes this file, for OpenStack's units only.

With OpenSSL 3.4 and later, Python leaves the error of a reset connection in the thread's queue, and reports it for the next connection
that has to wait: https://github.com/python/cpython/issues/148594
"""

import ctypes
import ssl
from typing import Any, Callable


def after(first: Callable[[], object], method: Callable[..., Any]) -> Callable[..., Any]:
    def call(*values: Any, **options: Any) -> Any:
        first()
        return method(*values, **options)

    return call


if (3, 4) <= ssl.OPENSSL_VERSION_INFO < (4,):
    clear_errors = ctypes.PyDLL("libcrypto.so.3").ERR_clear_error
    for name in ("read", "write", "send"):
        setattr(ssl.SSLSocket, name, after(clear_errors, getattr(ssl.SSLSocket, name)))
