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
import itertools
import os
import pathlib
import re
import ssl
import time
from collections.abc import Iterator, Sequence
from typing import NamedTuple, Optional

from raregistry import _log
from raregistry._signatures import load_openssl, may_have_signed

FILES = ("ca.crt", "tls.crt", "tls.key", "crl.pem")
UNVERIFIED_LIST = "a list in crl.pem names a CA in ca.crt, but is not signed by it"
_PARTIAL_CHAIN = 0x80000  # X509_V_FLAG_PARTIAL_CHAIN, which Python names from 3.10 on
_BEGIN = b"-----BEGIN "
_BLOCK = rb"-----BEGIN ([\w ]+)-----([^-]*(?:-(?!----)[^-]*)*)-----END \1-----"
_PEM = re.compile(b"^" + _BLOCK, re.MULTILINE)
_HEADER = _BEGIN + rb".*(-----|\Z)"  # Another such line is a comment.
_LINE_BEGINS = re.compile(b"^" + _HEADER, re.MULTILINE)
_INDENTED_LINE_BEGINS = re.compile(rb"^[ \t\xef\xbb\xbf]+" + _HEADER, re.MULTILINE)
_INTEGER, _UTC_TIME, _SEQUENCE = 0x02, 0x17, 0x30
_OCTET_STRING, _EXTENSIONS, _DIRECTORY_NAME = 0x04, 0xA0, 0xA4
_FILE_BYTES_MAX = 64 << 20
# Text outside of PEM blocks is a comment, unless it may be part of a list.
_NO_COMMENT = re.compile(
    rb"[\0-\x08\x0e-\x1f\x7f]|-----(BEGIN|END) "
    rb"|(?<![A-Za-z0-9+/])(?![0-9A-Fa-f]+(?![A-Za-z0-9+/]))[A-Za-z0-9+/]{64}"
)
# The identifiers of the extensions deltaCRLIndicator and certificateIssuer, and the
# whole extension reasonCode with the value removeFromCRL.
_DELTA_INDICATOR = bytes.fromhex("0603551d1b")
_CERTIFICATE_ISSUER = bytes.fromhex("0603551d1d")
_REMOVE_FROM_CRL = bytes.fromhex("0603551d1504030a0108")
_ACCEPTED_AGAIN = "certificates that only the removed lists revoked are accepted again"


class _Certificate(NamedTuple):
    issuer: bytes
    serial: bytes
    subject: bytes
    expires: int  # Unix time
    der: bytes

    def may_have_issued(self, other: _Certificate) -> bool:
        named = other.issuer == self.subject
        return named and may_have_signed(self.der, other.der, "X509")


@dataclasses.dataclass(frozen=True)
class _List:
    der: bytes = dataclasses.field(repr=False)
    issuer: bytes = dataclasses.field(compare=False)
    serials: frozenset[bytes] = dataclasses.field(compare=False, repr=False)
    has_foreign_entries: bool = dataclasses.field(compare=False)
    is_delta: bool = dataclasses.field(compare=False)
    # By the CA's certificate. A verification reads the whole list.
    _verified: dict[bytes, bool] = dataclasses.field(
        default_factory=dict, compare=False, repr=False
    )

    def may_be_from(self, authority: _Certificate) -> bool:
        if authority.subject != self.issuer:
            return False
        if authority.der not in self._verified:
            valid = may_have_signed(authority.der, self.der, "X509_CRL")
            self._verified[authority.der] = valid
        return self._verified[authority.der]

    def __str__(self) -> str:
        values = (word.partition(b"=")[2] for word in self.issuer.split(b"\n"))
        return f"the list of {b', '.join(values).decode(errors='replace')[:200]!r}"


@dataclasses.dataclass(frozen=True)
class Trust:
    context: ssl.SSLContext
    own: Optional[_Certificate] = None
    authorities: Sequence[_Certificate] = ()
    lists: Sequence[_List] = ()
    own_issuers: Sequence[_Certificate] = ()
    unread_line: int = 0  # of crl.pem, if it has data that is no list
    has_broken_list: bool = False  # an indented one, which others take for a comment
    reported: set[str] = dataclasses.field(default_factory=set)
    verified: set[_List] = dataclasses.field(default_factory=set)  # by a node's chain

    def refusal_of(
        self, peer: Sequence[bytes], accepted_by: Optional[Trust] = None
    ) -> Optional[str]:
        """Says why the result of `chain_of` is not acceptable, or returns None.

        `accepted_by` is the earlier trust of an open connection.
        """
        try:
            if accepted_by and accepted_by._anchors(peer) and not self._anchors(peer):
                return "certificate verify failed: its CA was removed from ca.crt"
            if self.lists and self._revokes(peer):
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
        # Nothing revokes a root, or a trusted CA whose issuer is unknown. On Python
        # 3.9, the issuer of the peer's own certificate can be unknown too.
        if len(chain) == 1 and chain[0] not in self.authorities:
            self.verified.update(o for o in self.lists if o.issuer == chain[0].issuer)
            revoked = bool(self._lists_of(chain[0]))
            self._report_unknown_lists(())
            return revoked
        revoked, ignored = False, []
        for one, issuer in itertools.zip_longest(chain, chain[1:]):
            signed = [o for o in self.lists if issuer and o.may_be_from(issuer)]
            self.verified.update(signed)
            revoked |= any(listing in signed for listing in self._lists_of(one))
            for listing in self._lists_of(one):
                # During a rotation, two CAs with one name use the same serial numbers.
                of_twin = signed and self._is_of_known_ca(listing)
                if listing not in signed and not of_twin:
                    ignored.append(listing)
        self._report_unknown_lists(ignored)
        return revoked

    def _signers_of(self, one: _List) -> list[_Certificate]:
        return list(filter(one.may_be_from, (*self.authorities, *self.own_issuers)))

    def _is_of_known_ca(self, one: _List) -> bool:
        """A program often has only the root CA, and learns the others from a node."""
        return one in self.verified or bool(self._signers_of(one))

    def _report_unknown_lists(self, ignored: Sequence[_List]) -> None:
        for one in self.lists:
            if one in ignored:
                self._report(
                    f"{one} names a certificate in use, but is not signed by a known CA"
                    " that issued it; ignoring that entry"
                )
            elif not self._is_of_known_ca(one):
                self._report(
                    f"{one} is not signed by a CA in ca.crt or tls.crt; it has no"
                    " effect unless the other side sends the certificate of its CA"
                )

    def _report(self, text: str) -> None:
        if text not in self.reported:
            self.reported.add(text)
            _log.warn(f"crl.pem: {text}")

    def report_unused_parts(self, before: Optional[Trust]) -> None:
        """Warns of what has no effect, as far as the files alone show that."""
        if self.unread_line:
            self._report(
                f"line {self.unread_line} has data that is no revocation list in PEM"
                " format; ignoring that data. To convert a list, run"
                " `openssl crl -inform DER`"
            )
        for one in self.lists:
            if one.has_foreign_entries:
                self._report(f"{one} has entries for other CAs; ignoring those entries")
            if one.is_delta and all(o.is_delta for o in self._lists_like(one, self)):
                self._report(
                    f"{one} is a delta list without its base list; certificates that"
                    " only the base list revokes are accepted"
                )
        old = before.lists if before else ()
        if gone := [one for one in old if not self._lists_like(one, before or self)]:
            self._report(f"{gone[0]} has disappeared, so {_ACCEPTED_AGAIN}")
        elif len(self.lists) < len(old):
            self._report(f"it has fewer lists than before, so {_ACCEPTED_AGAIN}")

    def _lists_like(self, one: _List, source: Trust) -> list[_List]:
        """The lists that have this issuer, unless a known CA tells them apart."""
        signers = self._signers_of(one) + source._signers_of(one)
        named = (other for other in self.lists if other.issuer == one.issuer)
        return [other for other in named if all(map(other.may_be_from, signers))]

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
        if new.lists != self.lists and new.has_broken_list:
            return "crl.pem has a list that is corrupt or truncated"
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
            added = [one for one in _load_lists(folder)[0] if one not in self.lists]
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
        return Trust(_new_context(None))
    load_openssl()  # A fork during a later import could block the child forever.
    authorities = _read(folder / "ca.crt")
    context = _new_context(str(folder / "ca.crt"))
    # Python 3.13 turns on strict checks, which refuse a CA without `keyUsage`.
    flags = int(context.verify_flags) & ~int(ssl.VERIFY_X509_STRICT) | _PARTIAL_CHAIN
    context.verify_flags = ssl.VerifyFlags(flags)
    certificate, key = folder / "tls.crt", folder / "tls.key"
    own, issuers = None, []
    if any(path.exists() and path.stat().st_size for path in (certificate, key)):
        own, *issuers = _read(certificate)
        # Without a password, OpenSSL would ask for one on the terminal.
        context.load_cert_chain(certificate, key, password="")
    lists, unread_line, broken = _load_lists(folder)
    return Trust(context, own, authorities, lists, issuers, unread_line, broken)


def _new_context(cafile: Optional[str]) -> ssl.SSLContext:
    context = ssl.create_default_context(cafile=cafile)
    if ssl.HAS_NEVER_CHECK_COMMON_NAME:
        context.hostname_checks_common_name = False
    return context


def _load_lists(folder: pathlib.Path) -> tuple[list[_List], int, bool]:
    """Also returns `unread_line` and `has_broken_list` for a Trust."""
    path = folder / "crl.pem"
    if not path.exists():
        return [], 0, False
    text = _read_bytes(path)
    lists, unread, end = [], [], 0
    corrupt, broken = _ends_in_begin_line(text), False
    for block in (*re.finditer(_BLOCK, text), None):
        begin = block.start() if block else len(text)
        corrupt |= _LINE_BEGINS.search(text, end, begin) is not None
        broken |= _INDENTED_LINE_BEGINS.search(text, end, begin) is not None
        if other := _NO_COMMENT.search(text, end, begin):
            unread.append(other.start())
        if block is None:
            break
        end = block.end()
        if block[1] == b"X509 CRL":
            try:
                der = base64.b64decode(b"".join(block[2].split()), validate=True)
                size = _content_at(der, 0)[1]
                lists.append(_revocations(der[:size]))
                if size == len(der):
                    continue
            except (ValueError, IndexError):
                # Unlike a list that was commented out, it is corrupt.
                line = text.rfind(b"\n", 0, begin) + 1
                corrupt |= line == begin
                broken |= _INDENTED_LINE_BEGINS.match(text, line) is not None
        if block[1] != b"CERTIFICATE":
            unread.append(begin)
    if corrupt or not lists:
        raise _unusable(path, "X509 CRL")
    return lists, 1 + text.count(b"\n", 0, unread[0]) if unread else 0, broken


def chain_of(link: ssl.SSLSocket) -> list[bytes]:
    """Python 3.9 has only the peer's certificate. The chain is public from 3.13 on."""
    internal = getattr(link, "_sslobj", None)
    if not hasattr(internal, "get_verified_chain") or internal is None:
        return [link.getpeercert(binary_form=True) or b""]
    chain = internal.get_verified_chain()
    return [ssl.PEM_cert_to_DER_cert(one.public_bytes()) for one in chain]


def _read_bytes(path: pathlib.Path) -> bytes:
    with path.open("rb") as file:
        size = os.fstat(file.fileno()).st_size
        text = b"" if size > _FILE_BYTES_MAX else file.read(size + 1)
        if len(text) > size:  # It is growing, or is no regular file.
            text += file.read(_FILE_BYTES_MAX - size)
    if max(size, len(text)) > _FILE_BYTES_MAX:
        limit = _FILE_BYTES_MAX >> 20
        message = f"{path}: the file is too large; the limit is {limit} MiB"
        raise ssl.SSLError(ssl.SSL_ERROR_SSL, message)
    return text.removeprefix(codecs.BOM_UTF8)


def _ends_in_begin_line(text: bytes) -> bool:
    last = text.rpartition(b"\n")[2]
    return bool(last) and _BEGIN.startswith(last)


def _unusable(path: pathlib.Path, label: str) -> ssl.SSLError:
    message = f"{path}: has no {label} in PEM format, or is truncated"
    return ssl.SSLError(ssl.SSL_ERROR_SSL, message)


def _read(path: pathlib.Path) -> list[_Certificate]:
    """Returns the certificates, unless the file is corrupt anywhere."""
    text = _read_bytes(path)
    blocks = _PEM.findall(text)
    bodies = (body for label, body in blocks if label.endswith(b"CERTIFICATE"))
    try:
        found = [_certificate(base64.b64decode(body)) for body in bodies]
    except (ValueError, IndexError):
        found = []
    if text.count(_BEGIN) > len(blocks) or _ends_in_begin_line(text) or not found:
        raise _unusable(path, "CERTIFICATE")
    return found


def _content_at(der: bytes, start: int) -> tuple[int, int]:
    """Where the content of the DER element at `start` begins and ends."""
    size, begin = der[start + 1], start + 2
    if size == 0x80:  # An indefinite length (BER) ends with an element of two zeros.
        end, depth = begin, 1
        while depth:
            opens = der[end + 1] == 0x80
            depth += opens - (der[end] == 0)
            end = end + 2 if opens else _content_at(der, end)[1]
        return begin, end
    if size & 0x80:
        begin += size & 0x7F
        size = int.from_bytes(der[start + 2 : begin], "big")
    if begin + size > len(der):
        raise ValueError("a DER element is truncated")
    return begin, begin + size


def _elements(der: bytes) -> Iterator[tuple[int, bytes]]:
    """Yields the tag and the content of consecutive DER elements."""
    end = 0
    while end < len(der):
        tag = der[end]
        begin, end = _content_at(der, end)
        if tag:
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
    """An entry belongs to the CA that the latest certificateIssuer has named."""
    _, issuer, *rest = _signed_fields(der, _SEQUENCE)
    serials, foreign, any_foreign = set(), False, False
    for _, entry in _elements(rest[0] if rest else b""):
        begin, end = _content_at(entry, 0)
        if (at := entry.find(_CERTIFICATE_ISSUER, end)) >= 0:
            foreign = _name(issuer) not in _directory_names(entry[at:])
            any_foreign |= foreign
        if not foreign and entry.find(_REMOVE_FROM_CRL, end) < 0:
            serials.add(entry[begin:end])
    is_delta = _DELTA_INDICATOR in b"".join(_signed_fields(der, _EXTENSIONS))
    return _List(der, _name(issuer), frozenset(serials), any_foreign, is_delta)


def _directory_names(extension: bytes) -> list[bytes]:
    """`extension` begins with the identifier of a certificateIssuer."""
    for tag, value in _elements(extension):
        if tag == _OCTET_STRING:
            names = _elements(value[slice(*_content_at(value, 0))])
            found = (name for kind, name in names if kind == _DIRECTORY_NAME)
            return [_name(name[slice(*_content_at(name, 0))]) for name in found]
    return []
