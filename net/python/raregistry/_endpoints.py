"""The addresses of the nodes, and the credentials that the client uses."""

from __future__ import annotations

import dataclasses
import os
import pathlib
import re
import time
import urllib.parse
from typing import Optional

from raregistry import _log, _tls
from raregistry._answers import Denied, Unavailable, hide_secrets

_PADDING = " \t\r\n\"'"  # `docker run --env-file` keeps quotation marks
_PORT = 7280
_SECRET_BYTES_MAX = 4096
_RETRY_SECONDS = 60.0  # for TLS files that were refused
_Versions = list[Optional[tuple[int, int, int]]]  # of the files in a TLS directory


def environment(name: str) -> str:
    return os.environ.get(name, "").strip(_PADDING)


def cluster_id() -> int:
    """RAREGISTRY_CLUSTER_ID, or 0 if it is not set."""
    text = environment("RAREGISTRY_CLUSTER_ID")
    if not text:
        return 0
    if not re.fullmatch("(0[xX])?[0-9a-fA-F]{16}", text) or not int(text, 16):
        raise ValueError(
            "RAREGISTRY_CLUSTER_ID must be the 16 hexadecimal digits that"
            " `registryctl status --output=json` prints as `cluster`"
        )
    return int(text, 16)


def _refuse_secret(text: str, place: str) -> None:
    if hide_secrets(text) != text:
        raise ValueError(f"{place} contains an account secret: pass it as `secret`")


@dataclasses.dataclass(frozen=True)
class Endpoint:
    encrypted: bool
    host: str
    port: int
    prefix: str  # the path under which a proxy serves the node

    def __str__(self) -> str:
        host = f"[{self.host}]" if ":" in self.host else self.host
        return f"{host}:{self.port}"


def parse_endpoints(text: str, encrypted: bool) -> list[Endpoint]:
    """`encrypted` applies to the endpoints that have no scheme."""
    words = [word.strip(_PADDING) for word in text.split(",")]
    endpoints = [_parse_endpoint(word, encrypted) for word in words if word]
    if not endpoints:
        raise ValueError("the list of endpoints is empty: use http://HOST:PORT")
    return list(dict.fromkeys(endpoints))  # a repeated address gets no second vote


def _parse_endpoint(word: str, encrypted: bool) -> Endpoint:
    # The part before an @ is ignored, and no message quotes it.
    _refuse_secret(word.rpartition("@")[2], "an endpoint")
    parts = urllib.parse.urlsplit(word if "//" in word else f"//{word}")
    if parts.scheme not in ("", "http", "https") or not parts.hostname:
        word = word.rpartition("@")[2]  # what precedes it may be a secret
        raise ValueError(
            f"{word} is not a valid endpoint: use http://HOST:PORT or https://HOST:PORT"
        )
    return Endpoint(
        parts.scheme == "https" or (encrypted and not parts.scheme),
        parts.hostname.encode("idna").decode(),
        parts.port or _PORT,
        parts.path.rstrip("/").removesuffix("/v1"),
    )


class Credentials:
    """Follows the files, which may be replaced while the program runs."""

    def __init__(self, tls: str, secret: Optional[str]) -> None:
        _refuse_secret(str(tls), "the path of the TLS directory")
        self._folder = pathlib.Path(tls) if tls else None
        self._secret = secret
        self._trust: Optional[_tls.Trust] = None
        self._adopted: Optional[_tls.Trust] = None  # without lists that came later
        self._versions: _Versions = []
        self._refused: _Versions = []
        self._reported: _Versions = []
        self._retry_at = 0.0
        if self._folder is not None:
            self.trust()  # an unusable directory is reported immediately

    def trust(self) -> _tls.Trust:
        folder = self._folder
        versions = [_version(folder / name) for name in _tls.FILES] if folder else []
        if self._trust is None:
            self._trust = self._adopt(_tls.load(folder), versions)
        elif folder is not None and versions != self._versions:
            # A large list takes long to read, but a refusal can also be temporary.
            if versions != self._reported or time.monotonic() >= self._retry_at:
                self._trust = self._reload(folder, versions)
        return self._trust

    def _adopt(self, trust: _tls.Trust, versions: _Versions) -> _tls.Trust:
        trust.report_unused_parts(self._adopted)
        self._adopted, self._versions, self._reported = trust, versions, []
        return trust

    def _reload(self, folder: pathlib.Path, versions: _Versions) -> _tls.Trust:
        """Keeps the previous files unless the new ones work.

        Half of a new key pair must not cost a lease.
        """
        assert self._adopted is not None and self._trust is not None
        try:
            new = _tls.load(folder)
            if not (problem := self._adopted.objection_to(new)):
                return self._adopt(new, versions)
        except OSError as error:
            problem = str(error)
        # Only files that stay unusable are worth a warning.
        if versions == self._refused and versions != self._reported:
            self._reported = versions
            _log.warn(f"{folder}: still using the previous TLS files: {problem}")
        self._versions, self._refused = [], versions
        self._retry_at = time.monotonic() + _RETRY_SECONDS
        # A revocation must not wait for a usable certificate.
        return self._trust.with_lists_of(folder) or self._trust

    def secret(self, endpoint: Endpoint, local: bool) -> str:
        """A secret is sent only over TLS or to this machine."""
        secret = self._secret or _secret_of_environment()
        if not secret.isprintable():
            raise Denied("the secret contains a control character")
        private = endpoint.encrypted or local
        if secret and not private and environment("RAREGISTRY_PLAINTEXT") != "1":
            raise Denied(
                f"the secret would be sent unencrypted to {endpoint.host}: use"
                " https, or set RAREGISTRY_PLAINTEXT=1 if the network is private"
            )
        return secret


def _version(path: pathlib.Path) -> Optional[tuple[int, int, int]]:
    try:
        status = path.stat()
    except OSError:
        return None
    return status.st_ino, status.st_size, status.st_ctime_ns


def _secret_of_environment() -> str:
    file = environment("RAREGISTRY_SECRET_FILE")
    if not file:
        return environment("RAREGISTRY_SECRET")
    # `... > FILE` empties the file first, so a later attempt may find a secret.
    try:
        with open(file, "rb") as lines_of_file:
            data = lines_of_file.readline(_SECRET_BYTES_MAX + 1)
        utf16 = data.startswith((b"\xff\xfe", b"\xfe\xff")) or data[:2].count(0) == 1
        lines = [] if utf16 else data.decode("utf-8-sig").splitlines()
    except (OSError, UnicodeDecodeError) as error:
        # A traceback would print the cause, with the name that may be a secret.
        raise Unavailable(f"cannot read RAREGISTRY_SECRET_FILE: {error}") from None
    if utf16:
        raise Denied(f"RAREGISTRY_SECRET_FILE: {file} is UTF-16; save it as UTF-8")
    if len(data) > _SECRET_BYTES_MAX:
        raise Denied(f"RAREGISTRY_SECRET_FILE: {file} does not contain a valid secret")
    if not lines or not lines[0].strip(_PADDING):
        raise Unavailable(f"RAREGISTRY_SECRET_FILE: {file} contains no secret")
    return lines[0].strip(_PADDING)
