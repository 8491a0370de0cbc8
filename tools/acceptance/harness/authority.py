"""Certificates and revocation lists for tests."""

from __future__ import annotations

import pathlib
import subprocess
from collections.abc import Sequence

Word = str | pathlib.Path
NEW_KEY = "-newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes".split()


class Authority:
    """A CA that the openssl program operates."""

    def __init__(
        self,
        directory: pathlib.Path,
        name: str,
        parent: Authority | None = None,
        subject: str | None = None,
    ) -> None:
        self.directory, self.path = directory, directory / name
        signer = parent.signer() if parent else []
        self.openssl(
            *("req", "-x509", *NEW_KEY, "-days", "90", *signer),
            *("-subj", f"/CN={subject or name}"),
            *("-addext", "keyUsage=critical,keyCertSign,cRLSign"),
            *("-keyout", f"{self.path}.key", "-out", f"{self.path}.crt"),
        )
        self.pem = pathlib.Path(f"{self.path}.crt").read_text()
        pathlib.Path(f"{self.path}.db").touch()
        pathlib.Path(f"{self.path}.cnf").write_text(
            f"[ca]\ndefault_ca=c\n[c]\ndatabase={self.path}.db\n"
            f"certificate={self.path}.crt\nprivate_key={self.path}.key\n"
            "default_md=sha256\ndefault_crl_days=30\nunique_subject=no\n"
        )

    @staticmethod
    def openssl(*words: Word) -> str:
        run = subprocess.run(["openssl", *words], capture_output=True, text=True)
        assert run.returncode == 0, run.stderr
        return run.stdout

    def signer(self) -> list[str]:
        return ["-CA", f"{self.path}.crt", "-CAkey", f"{self.path}.key"]

    def issue(
        self, name: str, names: str = "IP:127.0.0.1", *extensions: str
    ) -> pathlib.Path:
        """Returns a directory with tls.crt, tls.key and ca.crt."""
        directory = self.directory / name
        directory.mkdir(exist_ok=True)
        extensions += (f"subjectAltName={names}", "basicConstraints=CA:FALSE")
        self.openssl(
            *("req", "-x509", *NEW_KEY, "-days", "60", *self.signer()),
            *("-subj", f"/CN={name}", *(w for e in extensions for w in ("-addext", e))),
            *("-keyout", directory / "tls.key", "-out", directory / "tls.crt"),
        )
        (directory / "ca.crt").write_text(self.pem)
        return directory

    def crl(self, *revoked: Word, options: Sequence[str] = ()) -> str:
        """Revokes these certificate files, and returns the CA's list."""
        config = ("ca", "-config", f"{self.path}.cnf")
        for certificate in revoked:
            self.openssl(*config, "-revoke", certificate)
        return self.openssl(*config, "-gencrl", *options)
