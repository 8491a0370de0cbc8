"""Tests which packages and options bazelw chooses on each operating system."""

import os
import subprocess
import tempfile
import unittest
from pathlib import Path

DEBIAN_12 = 'PRETTY_NAME="Debian GNU/Linux 12"\nVERSION_ID="12"\nID=debian\n'
DEBIAN_13 = 'PRETTY_NAME="Debian GNU/Linux 13"\nVERSION_ID="13"\nID=debian\n'
UBUNTU = 'PRETTY_NAME="Ubuntu 24.04"\nVERSION_ID="24.04"\nID=ubuntu\nID_LIKE=debian\n'
OTHER_SYSTEMS = {
    "Ubuntu 24.04": UBUNTU,
    "Debian 11": 'PRETTY_NAME="Debian 11"\nVERSION_ID="11"\nID=debian\n',
    "Debian sid": 'PRETTY_NAME="Debian sid"\nID=debian\n',
    "FreeBSD 13": "PRETTY_NAME='FreeBSD 13'\nVERSION_ID=13\nID=freebsd\n",
    "unknown": None,
}

# The fake dpkg-query reports every package as installed, so bazelw never runs apt-get.
FAKES = {
    "dpkg-query": 'shift 2; printf "%s\\n" "$@" >"$RECORDS/packages"\n'
    'printf "installed %s\\n" "$@"',
    "bazel": 'printf "%s\\n" "$@" >"$RECORDS/arguments"',
}


class Run:
    """Runs bazelw with fake programs, and records what it asked of them."""

    def __init__(self, os_release, *arguments, fallback=None, **variables):
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            for program, text in FAKES.items():
                (folder / program).write_text(f"#!/bin/sh\n{text}\n")
                (folder / program).chmod(0o755)
            for place, text in (("etc", os_release), ("usr/lib", fallback)):
                if text is not None:
                    (folder / place).mkdir(parents=True)
                    (folder / place / "os-release").write_text(text)
            environment = {
                "PATH": f"{folder}:{os.environ['PATH']}",
                "RECORDS": name,
                "RAREGISTRY_OS_ROOT": name,
                **variables,
            }
            result = subprocess.run(
                ["./bazelw", *arguments],
                env=environment,
                capture_output=True,
                text=True,
            )
            self.code, self.message = result.returncode, result.stderr
            self.packages, self.arguments = (
                path.read_text().splitlines() if path.exists() else None
                for path in (folder / "packages", folder / "arguments")
            )


class BazelwTest(unittest.TestCase):
    def assert_tolerates_warnings(self, run):
        self.assertEqual((run.code, run.arguments[1:]), (0, ["build"]))
        option, path = run.arguments[0].split("=", 1)
        self.assertEqual(option, "--bazelrc")
        self.assertIn("build --copt=-Wno-error\n", Path(path).read_text())

    def test_debian_12_gets_its_packages_and_unchanged_arguments(self):
        run = Run(DEBIAN_12, "build", "a b")
        self.assertEqual((run.code, run.message), (0, ""))
        self.assertEqual(run.arguments, ["build", "a b"])
        self.assertIn("libboost1.81-dev", run.packages)
        self.assertNotIn("libboost-dev", run.packages)

    def test_debian_13_gets_its_packages_and_tolerates_warnings(self):
        run = Run(DEBIAN_13, "build")
        self.assert_tolerates_warnings(run)
        self.assertIn("libboost-dev", run.packages)
        self.assertNotIn("libboost1.81-dev", run.packages)

    def test_usr_lib_identifies_the_system_only_if_etc_does_not(self):
        self.assert_tolerates_warnings(Run(None, "build", fallback=DEBIAN_13))
        self.assertEqual(Run(UBUNTU, "build", fallback=DEBIAN_13).code, 1)

    def test_optional_packages_depend_on_the_release(self):
        for system, expected in (
            (DEBIAN_12, {"clang", "libclang-rt-14-dev"}),
            (DEBIAN_13, {"clang", "libclang-rt-dev"}),
        ):
            plain = Run(system, "build").packages
            with_clang = Run(system, "build", "--config=clang").packages
            self.assertEqual(set(with_clang) - set(plain), expected)

    def test_other_systems_are_told_about_the_archive_and_the_override(self):
        for name, system in OTHER_SYSTEMS.items():
            with self.subTest(name):
                run = Run(system, "build")
                self.assertEqual(run.code, 1)
                self.assertEqual((run.packages, run.arguments), (None, None))
                self.assertIn(f"this system is {name}.", run.message)
                self.assertIn("//tools/package:release_archive", run.message)
                self.assertIn("RAREGISTRY_DEBIAN=13", run.message)

    def test_the_override_selects_the_packages_of_a_release(self):
        for release, system in (("12", DEBIAN_12), ("13", DEBIAN_13)):
            run = Run(UBUNTU, "build", RAREGISTRY_DEBIAN=release)
            self.assert_tolerates_warnings(run)
            self.assertEqual(run.packages, Run(system, "build").packages)

    def test_the_override_none_installs_nothing(self):
        run = Run(None, "build", RAREGISTRY_DEBIAN="none")
        self.assert_tolerates_warnings(run)
        self.assertIsNone(run.packages)

    def test_an_invalid_override_is_refused(self):
        run = Run(DEBIAN_12, "build", RAREGISTRY_DEBIAN="trixie")
        self.assertEqual((run.code, run.arguments), (1, None))
        self.assertIn("must be 12, 13 or none", run.message)


if __name__ == "__main__":
    unittest.main()
