"""Verifies the signatures of certificates and revocation lists.

The `ssl` module has no function for that, so this module calls the OpenSSL library that
`ssl` has loaded.
"""

from __future__ import annotations

import contextlib
import functools
import importlib
from typing import Any, Literal


def may_have_signed(
    authority: bytes, signed: bytes, kind: Literal["X509", "X509_CRL"]
) -> bool:
    """Takes a CA's certificate and a signed object, both in DER format.

    The result is also true if this Python hides OpenSSL's functions, so that a
    revocation list then applies to every CA with its issuer's name.
    """
    openssl = load_openssl()
    if openssl is None:
        return True
    with contextlib.ExitStack() as stack:
        # A leftover error would be reported for the thread's next TLS operation.
        stack.callback(openssl.ERR_clear_error)
        issuer = openssl.parse("X509", authority, stack)
        subject = openssl.parse(kind, signed, stack)
        key = issuer and openssl.X509_get0_pubkey(issuer)
        verify = getattr(openssl, f"{kind}_verify")
        valid = key and subject and verify(subject, key) == 1
    return bool(valid)


@functools.cache
def load_openssl() -> Any:
    """Returns None if Python lacks `ctypes`, or if it cannot find the functions."""
    try:
        ctypes = importlib.import_module("ctypes")
        # A lookup in the extension also searches the libraries that it is linked with.
        extension = importlib.import_module("_ssl")
        library = ctypes.CDLL(getattr(extension, "__file__", None))
        pointer = ctypes.c_void_p
        signatures = {"ERR_clear_error": [None], "X509_get0_pubkey": [pointer, pointer]}
        for kind in ("X509", "X509_CRL"):
            signatures[f"d2i_{kind}"] = [pointer, pointer, pointer, ctypes.c_long]
            signatures[f"{kind}_verify"] = [ctypes.c_int, pointer, pointer]
            signatures[f"{kind}_free"] = [None, pointer]
        for name, (result, *arguments) in signatures.items():
            function = getattr(library, name)
            function.restype, function.argtypes = result, arguments
    except (ImportError, OSError, AttributeError):
        return None

    def parse(kind: str, der: bytes, stack: contextlib.ExitStack) -> Any:
        position = ctypes.byref(ctypes.c_char_p(der))
        parsed = getattr(library, f"d2i_{kind}")(None, position, len(der))
        stack.callback(getattr(library, f"{kind}_free"), parsed)
        return parsed

    library.parse = parse
    return library
