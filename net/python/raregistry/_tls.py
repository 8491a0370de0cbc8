"""Reads a TLS directory by the rules of docs/tls.md.

The revocation check of the `ssl` module refuses every certificate when a list is out of
date, or when a CA has none. So this module compares the serial numbers itself, by the
rules of net/tls/revocations.h.
"""

from __future__ import annotations

import base64
import calendar
import codecs
import dataclasses
import pathlib
import re
import ssl
import time
from collections.abc import Iterator, Sequence
from typing import Callable, NamedTuple, Optional, TypeVar

from raregistry import _log
from raregistry._signatures import load_openssl, may_have_signed

T = TypeVar("T")
FILES = ("ca.crt", "tls.crt", "tls.key", "crl.pem")
UNVERIFIED_LIST = "a list in crl.pem names a CA in ca.crt, but is not signed by it"
_PARTIAL_CHAIN = 0x80000  # X509_V_FLAG_PARTIAL_CHAIN, which Python names from 3.10 on
_BEGIN = b"-----BEGIN "
_PEM = re.compile(rb"^-----BEGIN ([\w ]+)-----([^-]*)-----END \1-----", re.MULTILINE)
_INTEGER, _UTC_TIME, _SEQUENCE = 0x02, 0x17, 0x30


class _Certificate(NamedTuple):
    issuer: bytes
    serial: bytes
    subject: bytes
    expires: int  # Unix time
    der: bytes

    def may_have_issued(self, other: _Certificate) -> bool:
        named = other.issuer == self.subject
        return named and may_have_signed(self.der, other.der, "X509")


class _List(NamedTuple):
    issuer: bytes
    serials: frozenset[bytes]
    der: bytes

    def may_be_from(self, authority: _Certificate) -> bool:
        return may_have_signed(authority.der, self.der, "X509_CRL")


@dataclasses.dataclass(frozen=True)
class Trust:
    context: ssl.SSLContext
    own: Optional[_Certificate] = None
    authorities: Sequence[_Certificate] = ()
    lists: Sequence[_List] = ()
    reported: set[_List] = dataclasses.field(default_factory=set)

    def refusal_of(
        self, peer: Sequence[bytes], accepted_by: Optional[Trust] = None
    ) -> Optional[str]:
        """Says why the result of `chain_of` is not acceptable, or returns None.

        `accepted_by` is the earlier trust of an open connection.
        """
        try:
            if accepted_by and accepted_by._anchors(peer) and not self._anchors(peer):
                return "certificate verify failed: its CA was removed from ca.crt"
            if any(one.serials for one in self.lists) and self._revokes(peer):
                return "certificate verify failed: certificate revoked"
        except (ValueError, IndexError):
            return "certificate verify failed: a certificate is not in DER format"
        return None

    def _anchors(self, peer: Sequence[bytes]) -> bool:
        return any(
            authority == one or authority.may_have_issued(one)
            for one in map(_certificate, peer)
            for authority in self.authorities
        )

    def _revokes(self, peer: Sequence[bytes]) -> bool:
        chain = [_certificate(one) for one in peer]
        # The chain ends at the first trusted CA, which one above it may have revoked.
        for _ in self.authorities:
            top = chain[-1]
            if top.may_have_issued(top):
                break
            issuers = [one for one in self.authorities if one.may_have_issued(top)]
            # A CA may have been issued again with the key of a revoked one.
            chain += sorted(issuers, key=lambda one: bool(self._lists_of(one)))[:1]
        for one, issuer in zip(chain, chain[1:]):
            for listing in self._lists_of(one):
                if listing.may_be_from(issuer):
                    return True
                if listing not in self.reported:
                    self.reported.add(listing)
                    _log.warn(
                        "a list in crl.pem names a node's certificate, but is not "
                        "signed by that certificate's CA; ignoring that list"
                    )
        # Nothing revokes a root, or a trusted CA whose issuer is unknown. On Python
        # 3.9, the issuer of the peer's own certificate can be unknown too.
        alone = len(chain) == 1 and chain[0] not in self.authorities
        return alone and bool(self._lists_of(chain[0]))

    def has_unverified_list(self) -> bool:
        """Whether a trusted CA has lists, but no trusted CA has signed any of them."""
        verified: dict[bytes, bool] = {}
        for one in self.lists:
            for authority in self.authorities:
                if authority.subject == one.issuer and not verified.get(one.issuer):
                    verified[one.issuer] = one.may_be_from(authority)
        return not all(verified.values())

    def objection_to(self, new: Trust) -> str:
        """Says why new files must not replace these, or returns an empty string."""
        if new.lists != self.lists and new.has_unverified_list():
            return UNVERIFIED_LIST
        # A certificate may be missing only because a tool is rewriting it.
        if self.own and not new.own:
            return "tls.crt is missing or empty"
        if self.own and new.own and new.own.expires <= time.time() < self.own.expires:
            return "tls.crt has expired"
        return ""

    def with_lists_of(self, folder: pathlib.Path) -> Optional[Trust]:
        """Adds the lists of a refused directory. Returns None if it has no new ones."""
        try:
            added = [one for one in _load_lists(folder) if one not in self.lists]
        except OSError:
            return None
        return dataclasses.replace(self, lists=[*self.lists, *added]) if added else None

    def _lists_of(self, certificate: _Certificate) -> list[_List]:
        """The lists that name this certificate, whoever has signed them."""
        named = (one for one in self.lists if one.issuer == certificate.issuer)
        return [one for one in named if certificate.serial in one.serials]


def load(folder: Optional[pathlib.Path]) -> Trust:
    """Uses the system's CAs without a directory. Raises OSError if it is unusable."""
    if folder is None:
        return Trust(ssl.create_default_context())
    load_openssl()  # A fork during a later import could block the child forever.
    authorities = _read(folder / "ca.crt", b"CERTIFICATE", _certificate)
    context = ssl.create_default_context(cafile=str(folder / "ca.crt"))
    # Python 3.13 turns on strict checks, which refuse a CA without `keyUsage`.
    flags = int(context.verify_flags) & ~int(ssl.VERIFY_X509_STRICT) | _PARTIAL_CHAIN
    context.verify_flags = ssl.VerifyFlags(flags)
    certificate, key = folder / "tls.crt", folder / "tls.key"
    own = None
    if any(path.exists() and path.stat().st_size for path in (certificate, key)):
        own = _read(certificate, b"CERTIFICATE", _certificate)[0]
        # Without a password, OpenSSL would ask for one on the terminal.
        context.load_cert_chain(certificate, key, password="")
    return Trust(context, own, authorities, _load_lists(folder))


def _load_lists(folder: pathlib.Path) -> list[_List]:
    path = folder / "crl.pem"
    return _read(path, b"X509 CRL", _revocations) if path.exists() else []


def chain_of(link: ssl.SSLSocket) -> list[bytes]:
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


def _time(tag: int, text: bytes) -> int:
    digits = text.decode("ascii")
    if tag == _UTC_TIME:
        digits = ("20" if digits < "50" else "19") + digits
    rest = (int(digits[i : i + 2]) for i in range(4, 12, 2))
    return calendar.timegm((int(digits[:4]), *rest, 0))


def _certificate(der: bytes) -> _Certificate:
    serial, _, issuer, dates, subject, *_ = _signed_fields(der, _INTEGER, _SEQUENCE)
    _, end = _elements(dates)
    return _Certificate(_name(issuer), serial, _name(subject), _time(*end), der)


def _revocations(der: bytes) -> _List:
    _, issuer, *rest = _signed_fields(der, _SEQUENCE)
    entries = _elements(rest[0] if rest else b"")
    serials = frozenset(list(_elements(entry))[0][1] for _, entry in entries)
    return _List(_name(issuer), serials, der)
