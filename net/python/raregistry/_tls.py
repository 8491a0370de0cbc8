"""Reads a TLS directory by the rules of docs/tls.md.

The revocation check of the `ssl` module refuses every certificate when a list is out of
date, or when a CA has none. So this module compares the serial numbers itself.
"""

from __future__ import annotations

import base64
import codecs
import dataclasses
import pathlib
import re
import ssl
from collections.abc import Iterator, Sequence
from typing import Callable, NamedTuple, Optional, TypeVar

T = TypeVar("T")
FILES = ("ca.crt", "tls.crt", "tls.key", "crl.pem")
_PARTIAL_CHAIN = 0x80000  # X509_V_FLAG_PARTIAL_CHAIN, which Python names from 3.10 on
_BEGIN = b"-----BEGIN "
_PEM = re.compile(rb"^-----BEGIN ([\w ]+)-----([^-]*)-----END \1-----", re.MULTILINE)
_INTEGER, _SEQUENCE = 0x02, 0x30


class _Certificate(NamedTuple):
    issuer: bytes
    serial: bytes
    subject: bytes


@dataclasses.dataclass(frozen=True)
class Trust:
    context: ssl.SSLContext
    has_certificate: bool = False
    authorities: Sequence[_Certificate] = ()
    revoked: frozenset[tuple[bytes, bytes]] = frozenset()  # issuer and serial number

    def check(self, link: ssl.SSLSocket) -> None:
        """After the handshake: raises if the peer or one of its CAs is revoked."""
        if not self.revoked:
            return
        chain = [_certificate(one) for one in _chain_of(link)]
        # The chain ends at the first trusted CA, which one above it may have revoked.
        for _ in self.authorities:
            top = chain[-1].issuer
            issuers = [one for one in self.authorities if one.subject == top]
            # A CA may have been issued again under the name of a revoked one.
            chain += sorted(issuers, key=self._is_listed)[:1]
        # Nothing revokes a root, or a trusted CA whose issuer is unknown.
        trusted = {one.subject for one in self.authorities}
        for one in chain:
            anchor = one.issuer == one.subject or one.issuer not in trusted
            if self._is_listed(one) and not (anchor and one in self.authorities):
                raise OSError("certificate verify failed: certificate revoked")

    def _is_listed(self, certificate: _Certificate) -> bool:
        return (certificate.issuer, certificate.serial) in self.revoked


def load(folder: Optional[pathlib.Path]) -> Trust:
    """Uses the system's CAs without a directory. Raises OSError if it is unusable."""
    if folder is None:
        return Trust(ssl.create_default_context())
    authorities = _read(folder / "ca.crt", b"CERTIFICATE", _certificate)
    context = ssl.create_default_context(cafile=str(folder / "ca.crt"))
    # Python 3.13 turns on strict checks, which refuse a CA without `keyUsage`.
    flags = int(context.verify_flags) & ~int(ssl.VERIFY_X509_STRICT) | _PARTIAL_CHAIN
    context.verify_flags = ssl.VerifyFlags(flags)
    certificate, key = folder / "tls.crt", folder / "tls.key"
    own = any(path.exists() and path.stat().st_size for path in (certificate, key))
    if own:
        _read(certificate, b"CERTIFICATE", _certificate)
        # Without a password, OpenSSL would ask for one on the terminal.
        context.load_cert_chain(certificate, key, password="")
    lists = []
    if (folder / "crl.pem").exists():
        lists = _read(folder / "crl.pem", b"X509 CRL", _revocations)
    return Trust(context, own, authorities, frozenset().union(*lists))


def _chain_of(link: ssl.SSLSocket) -> list[bytes]:
    """Python 3.9 has only the peer's certificate. The chain is public from 3.13 on."""
    internal = getattr(link, "_sslobj", None)
    if not hasattr(internal, "get_verified_chain") or internal is None:
        return [link.getpeercert(binary_form=True) or b""]
    chain = internal.get_verified_chain()
    return [ssl.PEM_cert_to_DER_cert(one.public_bytes()) for one in chain]


def _read(path: pathlib.Path, label: bytes, parse: Callable[[bytes], T]) -> list[T]:
    """Returns the PEM objects with this label, unless the file is corrupt anywhere."""
    text = path.read_bytes().removeprefix(codecs.BOM_UTF8)
    blocks = _PEM.findall(text)
    last = text.rpartition(b"\n")[2]
    cut = text.count(_BEGIN) > len(blocks) or last and _BEGIN.startswith(last)
    try:
        found = [parse(base64.b64decode(b)) for a, b in blocks if a.endswith(label)]
    except (ValueError, IndexError):
        found = []
    if cut or not found:
        message = f"{path}: has no {label.decode()} in PEM format, or is truncated"
        raise ssl.SSLError(ssl.SSL_ERROR_SSL, message)
    return found


def _elements(der: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the tag and the content of consecutive DER elements."""
    end = 0
    while end < len(der):
        tag, size, begin = der[end], der[end + 1], end + 2
        if size & 0x80:
            begin += size & 0x7F
            size = int.from_bytes(der[end + 2 : begin], "big")
        end = begin + size
        if end > len(der):
            raise ValueError("a DER element is truncated")
        yield tag, der[begin:end]


def _signed_fields(der: bytes, *tags: int) -> list[bytes]:
    """The fields with these tags in a certificate or a list (RFC 5280, 4.1 and 5.1)."""
    for _ in range(2):
        der = list(_elements(der))[0][1]
    return [content for tag, content in _elements(der) if tag in tags]


def _name(der: bytes) -> bytes:
    """Like OpenSSL, this ignores letter case, spacing and the type of a string."""
    words = []
    for _, attributes in _elements(der):
        for _, attribute in _elements(attributes):
            (_, kind), (_, value) = _elements(attribute)
            words.append(kind + b"=" + b" ".join(value.lower().split()))
    return b"\n".join(words)


def _certificate(der: bytes) -> _Certificate:
    serial, _, issuer, _, subject, *_ = _signed_fields(der, _INTEGER, _SEQUENCE)
    return _Certificate(_name(issuer), serial, _name(subject))


def _revocations(der: bytes) -> set[tuple[bytes, bytes]]:
    _, issuer, *rest = _signed_fields(der, _SEQUENCE)
    name, entries = _name(issuer), _elements(rest[0] if rest else b"")
    return {(name, list(_elements(entry))[0][1]) for _, entry in entries}
