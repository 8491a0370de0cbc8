"""The parameters of a run."""

import dataclasses
import os
import pathlib
from typing import NamedTuple

from benchmark.processes import BenchmarkError

VALUE_BYTES = 64
SONAME = "libraregistry.so.1"
SOURCES = pathlib.Path(__file__).parent
PROGRAM_DIRECTORIES = (".", "acceptance/member", "acceptance/actors", "cost", "load")


class Peer(NamedTuple):
    server: str
    driver: str
    version: str


@dataclasses.dataclass(frozen=True)
class Settings:
    binaries: pathlib.Path
    plot: pathlib.Path
    rounds: int
    seconds: float
    names: int
    smoke: bool
    etcd: Peer | None
    redis: Peer | None
    baseline: pathlib.Path | None = None  # the registryd of a release
    erlang: Peer | None = None
    clients: int = 5_000  # in the larger fleet

    @property
    def long_rounds(self) -> int:
        """The number of rounds for measurements that take many seconds each."""
        return min(self.rounds, max(3, self.rounds // 2))

    @property
    def warmup(self) -> float:
        return self.seconds / 5

    @property
    def keys(self) -> int:
        """The number of names that a lookup load reads."""
        return min(10_000, self.names // 10)

    @property
    def library(self) -> pathlib.Path:
        return pathlib.Path(self.program("package/libraregistry.so"))

    @property
    def baseline_library(self) -> pathlib.Path | None:
        """The release's library is in `lib`, beside its registryd or one level up."""
        directories = self.baseline.parents[:2] if self.baseline else ()
        paths = (directory / "lib" / SONAME for directory in directories)
        return next((path for path in paths if path.exists()), None)

    def program(self, name: str) -> str:
        for directory in PROGRAM_DIRECTORIES:
            if os.access(path := self.binaries / directory / name, os.X_OK):
                return str(path)
        raise BenchmarkError(
            f"{name} is not in {self.binaries}; run `./bazelw build //tools:benchmark` "
            "and pass --bin=bazel-bin/tools"
        )
