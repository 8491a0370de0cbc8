"""Tests which packages and options bazelw chooses on each operating system."""

import shutil
import subprocess
import tempfile
import unittest
from pathlib import Path

import skip

BAZELW = Path("bazelw").resolve()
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


def gxx(version, runtime="missing", sysroot=""):
    return f"""case "$1" in -dumpfullversion) echo {version};;
        -print-sysroot) echo {sysroot};; *) echo {runtime};; esac"""


# bazelw finds only these real programs, so it can neither install nor download.
REAL = "bash cat chmod cp cut dirname flock grep mkdir mktemp readlink rm sed sha256sum"
REAL += " tr ln mv"
FAKES = {
    "dpkg-query": 'shift 2; printf "%s\\n" "$@" >"$RECORDS/packages"\n'
    'printf "installed %s\\n" "$@"',
    "bazel": 'printf "%s\\n" "$@" >"$RECORDS/arguments"',
    "micromamba": 'case "$1" in --version) echo 2.3.3; exit;;\n'
    "config) echo channel_alias: file:///mirror/; exit;; esac\n"
    'echo creating >&2; while [ "$1" != --prefix ]; do shift; done\n'
    'mkdir -p "$2/bin"; cp "$RECORDS/bazel" "$2/bin/bazel-real"',
    "g++": gxx("16.2.0"),
    "getconf": "echo glibc 2.34",
    "uname": "echo Linux x86_64",
    "sleep": "",
    "sync": "",
}


class Run:
    """Runs bazelw with fake programs, and records what it asked of them."""

    def __init__(
        self, os_release, *arguments, fallback=None, fakes=(), cwd=".", **variables
    ):
        with tempfile.TemporaryDirectory() as name:
            folder = Path(name)
            (folder / "usr/bin").mkdir(parents=True)
            for program in REAL.split():
                (folder / program).symlink_to(shutil.which(program))
            for program, text in (FAKES | dict(fakes)).items():
                if text is not None:
                    (folder / program).write_text(f"#!/bin/sh\n{text}\n")
                    (folder / program).chmod(0o755)
            for place, text in (("etc", os_release), ("usr/lib", fallback)):
                if text is not None:
                    (folder / place).mkdir(parents=True)
                    (folder / place / "os-release").write_text(text)
            (folder / "proc").mkdir()
            (folder / "proc/meminfo").write_text("MemTotal: 32000000 kB\n")
            cgroup = folder / "sys/fs/cgroup"
            cgroup.mkdir(parents=True)
            (cgroup / "memory.max").write_text(f"{variables.pop('memory', 'max')}\n")
            environment = {
                "PATH": name,
                "HOME": name,
                "RECORDS": name,
                "RAREGISTRY_OS_ROOT": name,
                **variables,
            }
            result = subprocess.run(
                [BAZELW, *arguments],
                cwd=cwd,
                env=environment,
                capture_output=True,
                text=True,
            )
            self.code, self.message = result.returncode, result.stderr
            self.packages, self.arguments = (
                path.read_text().splitlines() if path.exists() else None
                for path in (folder / "packages", folder / "arguments")
            )
            first = (self.arguments or [""])[0]
            self.options = self.links = None
            if first.startswith("--bazelrc="):
                options = Path(self.arguments.pop(0).removeprefix("--bazelrc="))
                self.options = options.read_text()
                self.links = {
                    str(link.relative_to(options.parent)): link.readlink().name
                    for link in options.parent.glob("*/*")
                    if link.is_symlink()
                }


class BazelwTest(unittest.TestCase):
    def assert_tolerates_warnings(self, run):
        self.assertEqual((run.code, run.arguments), (0, ["build"]))
        path = run.options.partition("import %workspace%/")[2].strip()
        self.assertIn("build --copt=-Wno-error\n", Path(path).read_text())

    def assert_conda(self, run):
        self.assertEqual(run.code, 0, run.message)
        self.assertIn("/third_party/conda/bazelrc ", " ".join(run.arguments))

    def assert_refused(self, run, reason):
        self.assertEqual((run.code, run.arguments), (1, None))
        self.assertIn(reason, run.message)

    def test_debian_12_gets_its_packages_and_unchanged_arguments(self):
        run = Run(DEBIAN_12, "build", "a b")
        self.assertEqual((run.code, run.message), (0, ""))
        self.assertEqual(run.arguments, ["build", "a b"])
        self.assertIn("libboost1.81-dev", run.packages)
        self.assertNotIn("libboost-dev", run.packages)
        self.assertNotIn("other_compilers", run.options)

    def test_an_unsuitable_compiler_is_replaced_by_conda_or_refused(self):
        for compiler in gxx("12.2.0"), gxx("16.2.0", sysroot="/env"), None, "exit 1":
            fakes = {"g++": compiler}
            run = Run(DEBIAN_12, "build", fakes=fakes)
            self.assert_conda(run)
            self.assertIn("no g++ 16", run.message)
            self.assertIsNone(run.packages)
            for request in {"RAREGISTRY_DEBIAN": "none"}, {"RAREGISTRY_WITH": "lint"}:
                self.assert_refused(Run(DEBIAN_12, fakes=fakes, **request), "g++ 16")

    def test_the_toolchain_has_the_compiler_and_cmake_from_the_path(self):
        fakes = {"g++": gxx("12.2.0"), "g++-16": gxx("16.1.0"), "cmake": ""}
        run = Run(DEBIAN_12, "build", fakes=fakes)
        self.assertRegex(run.options, r"CC=(\S+/gcc-16.1.0-\w+/bin)/gcc \S+PATH=\1:")
        for link, target in ("gcc", "gcc-16"), ("c++", "g++-16"), ("cmake", "cmake"):
            self.assertEqual(run.links[f"bin/{link}"], target)
        self.assertNotIn("rpath", run.options)

    def test_programs_find_a_runtime_that_is_not_the_systems(self):
        run = Run(DEBIAN_12, "build", fakes={"g++": gxx("16.2.0", "$RECORDS/uname")})
        self.assertRegex(run.options, r"-rpath,\S+/gcc-16.2.0-\w+/lib ")
        self.assertEqual(run.links["lib/libstdc++.so.6"], "uname")

    def test_a_newer_compiler_may_warn(self):
        run = Run(DEBIAN_12, "build", fakes={"g++": gxx("17.1.0")})
        self.assert_tolerates_warnings(run)

    def test_another_bazel_on_the_path_is_ignored(self):
        fakes = {"usr/bin/bazel-4": FAKES["bazel"], "bazel": "exit 37"}
        run = Run(DEBIAN_12, "build", fakes=fakes, BAZEL_REAL="bazel")
        self.assertEqual((run.code, run.arguments), (0, ["build"]))

    def test_a_launcher_that_calls_the_wrapper_again_does_not_loop(self):
        launcher = f'BAZEL_REAL=real exec "{BAZELW}" "$@"'
        fakes = {"real": FAKES["bazel"], "bazel": launcher}
        run = Run(None, "build", fakes=fakes, RAREGISTRY_DEBIAN="none")
        self.assert_tolerates_warnings(run)
        fakes["real"] = 'echo "$RAREGISTRY_CALLER_DIR" >"$RECORDS/arguments"'
        run = Run(None, "build", fakes=fakes, cwd="/", RAREGISTRY_DEBIAN="none")
        self.assertEqual(run.arguments, ["/"])

    def test_bazel_runs_in_the_callers_directory_only_inside_the_checkout(self):
        fakes = {"bazel": 'pwd >"$RECORDS/arguments"'}
        inside = BAZELW.parent / "third_party"
        for system in DEBIAN_12, UBUNTU:
            for caller, expected in (inside, inside), ("/", BAZELW.parent):
                run = Run(system, "build", fakes=fakes, cwd=caller)
                self.assertEqual(run.arguments, [str(expected)])

    def test_version_gets_no_other_option(self):
        for system in DEBIAN_13, UBUNTU:
            self.assertEqual(Run(system, "--version").arguments, ["--version"])

    def test_debian_13_gets_its_packages_and_tolerates_warnings(self):
        run = Run(DEBIAN_13, "build")
        self.assert_tolerates_warnings(run)
        self.assertIn("libboost-dev", run.packages)
        self.assertNotIn("libboost1.81-dev", run.packages)

    def test_usr_lib_identifies_the_system_only_if_etc_does_not(self):
        self.assert_tolerates_warnings(Run(None, "build", fallback=DEBIAN_13))
        self.assert_conda(Run(UBUNTU, "build", fallback=DEBIAN_13))

    def test_optional_packages_depend_on_the_release(self):
        for system, has_etcd in (DEBIAN_12, False), (DEBIAN_13, True):
            plain = Run(system, "build").packages
            with_clang = Run(system, "build", "--config=clang").packages
            self.assertEqual(set(with_clang) - set(plain), {"clang-22"})
            peers = Run(system, "build", RAREGISTRY_WITH="peers").packages
            self.assertEqual("etcd-server" in peers, has_etcd)

    def test_services_are_installed_only_on_request(self):
        services = {"haproxy", "nginx", "prometheus"}
        self.assertFalse(services & set(Run(DEBIAN_12, "test").packages))
        asked = Run(DEBIAN_12, "test", RAREGISTRY_WITH="integration")
        self.assertLess(services, set(asked.packages))

    def test_the_memory_limit_of_a_container_bounds_the_jobs(self):
        own_settings = BAZELW.with_name(".bazelrc.user").exists()
        skip.require(not own_settings, "a checkout without .bazelrc.user")
        for limit, flags in ((8 << 30, ["--jobs=4"]), ("max", []), (64 << 30, [])):
            run = Run(DEBIAN_12, "--batch", "test", "//...", memory=limit)
            self.assertEqual(run.arguments, ["--batch", "test", *flags, "//..."])

    def test_other_systems_announce_the_download_and_use_conda(self):
        for name, system in OTHER_SYSTEMS.items():
            with self.subTest(name):
                run = Run(system, "build", "a b")
                self.assert_conda(run)
                self.assertEqual((run.packages, run.arguments[-1]), (None, "a b"))
                self.assertRegex(run.message, "(?s)MB.*/.cache/raregistry.*creating")

    def test_debian_uses_conda_on_request_or_if_it_cannot_install(self):
        self.assert_conda(Run(DEBIAN_12, "build", RAREGISTRY_CONDA="1"))
        for fakes in ({"dpkg-query": ""}, {"dpkg-query": None}):
            self.assert_conda(Run(DEBIAN_12, "build", fakes=fakes))
            for request in ({"RAREGISTRY_DEBIAN": "12"}, {"RAREGISTRY_WITH": "lld"}):
                self.assert_refused(Run(DEBIAN_12, fakes=fakes, **request), "bazelw:")

    def test_only_a_complete_environment_is_reused(self):
        home = self.enterContext(tempfile.TemporaryDirectory())
        failing = {"micromamba": FAKES["micromamba"] + "; exit 1"}
        self.assert_refused(Run(UBUNTU, fakes=failing, HOME=home), "could not create")
        undoing = FAKES["micromamba"].replace("echo creating", "exit 0; echo")
        undone = Run(UBUNTU, fakes={"micromamba": undoing}, HOME=home)
        self.assert_refused(undone, "interrupted")
        self.assertIn("creating", Run(UBUNTU, HOME=home).message)
        again = Run(UBUNTU, fakes=failing, HOME=home)
        self.assert_conda(again)
        self.assertEqual(again.message, "")
        moved = shutil.move(f"{home}/.cache", f"{home}/moved")
        self.assertIn("creating", Run(UBUNTU, XDG_CACHE_HOME=moved).message)

    def test_the_locked_files_come_from_the_users_channel(self):
        for variables, channel in (
            ({}, "file:///mirror/conda-forge"),
            ({"RAREGISTRY_CONDA_CHANNEL": "file:///a&b/"}, "file:///a&b"),
        ):
            home = self.enterContext(tempfile.TemporaryDirectory())
            self.assert_conda(Run(UBUNTU, HOME=home, **variables))
            urls = Path(home, ".cache/raregistry/urls.txt").read_text().splitlines()
            self.assertEqual(urls[0], "@EXPLICIT")
            self.assertGreater(len(urls), 100)
            for url in urls[1:]:
                self.assertRegex(url, f"^{channel}/[^/]+/[^/]+#sha256:[0-9a-f]{{64}}$")

    def test_only_a_micromamba_that_verifies_checksums_is_used(self):
        def run(version):
            fake = FAKES["micromamba"].replace("2.3.3", version)
            return Run(UBUNTU, fakes={"micromamba": fake})

        self.assert_conda(run("1.5.12"))
        self.assert_refused(run("1.4.9"), "micromamba 2")

    def test_a_failed_download_explains_how_to_install_micromamba(self):
        wrong = 'while [ "$1" != --output ]; do shift; done; echo echo ran >"$2"'
        for curl, reason in ((None, "curl"), ("exit 6", "download"), (wrong, "sum")):
            run = Run(UBUNTU, fakes={"micromamba": None, "curl": curl})
            self.assert_refused(run, reason)
            self.assertIn("install micromamba", run.message)

    def test_conda_refuses_what_cannot_work(self):
        for fakes, reason in (
            ({"getconf": "echo glibc 2.31"}, "with glibc 2.31"),
            ({"getconf": "exit 1"}, "no glibc"),
            ({"uname": "echo Linux aarch64"}, "aarch64"),
        ):
            self.assert_refused(Run(UBUNTU, fakes=fakes), reason)
        self.assert_refused(Run(UBUNTU, XDG_CACHE_HOME="/a b"), "without spaces")
        self.assert_refused(Run(UBUNTU, "build", "--config=clang"), "needs Debian's")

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
