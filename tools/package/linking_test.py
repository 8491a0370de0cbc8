"""The installed libraries beside an application's own Protobuf and TLS library.

Arguments: those of install.py.
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

import bundle
import install
import skip

PROGRAM = """
#include <raregistry/client.h>
#include <sys/wait.h>
#include <unistd.h>

#include <iostream>

// This runs before main.
raregistry::Client cluster({.endpoints = "memory:x"});
auto held = cluster.Unique("services").Hold("orders", "here");

int main(int argc, char** argv) {
  if (argc == 1) {
    std::cout << (held ? "held" : held.error().message);
    return 0;
  }
  raregistry::Client secure({.endpoints = "memory:x", .tls = argv[1], .mutual_tls = 1});
  auto other = secure.Unique("services").Hold("billing", "there");
  if (int status = 0; argc == 3) {
    if (fork() > 0) return wait(&status) < 0 || status != 0;
    for (int i = 0; i < 8; ++i) {
      new raregistry::Client(
          {.endpoints = "memory:y", .tls = argv[1], .mutual_tls = 1});
    }
    std::exit(0);
  }
  std::cout << (other ? "held" : other.error().message);
}
"""
# These functions stand in for other releases. A call to one ends the program.
PROTOBUF = "_ZN6google8protobuf11MessageLite14ParseFromArrayEPKvi"
# Our Protobuf calls this function of the other release while it loads.
LOADER = "_ZN6google8protobuf8internal20AddDescriptorsRunnerC1EPKNS1_15DescriptorTableE"
STAND_INS = {"libprotobuf.so.999": PROTOBUF, "libssl.so.0": "SSL_CTX_new"}

ABI_PROGRAM = """
#include <raregistry/actors.h>
#include <cstdio>
int main() {
  raregistry::Client cluster({.endpoints = "memory:abi"});
  auto missing = cluster.Unique("s").Lookup("k");
  auto results = raregistry::Actors(cluster, "t").CallEach("get", {{"", ""}});
  if (missing.error().code == raregistry::Code::kNotFound && !results.at(0)) {
    std::printf("linked");
  }
}
"""


def shell(command):
    variables = os.environ | {"PKG_CONFIG_PATH": f"{lib}/pkgconfig"}
    return subprocess.check_output(
        ["sh", "-ec", command], cwd=work, env=variables, text=True
    )


def link(package, own=""):
    flags = f"-Wl,--no-as-needed,-rpath,{work} {own} $(pkg-config --libs {package})"
    shell(f"g++ program.o -o program {flags}")


def outcome(library):
    """The shared library of a conda-forge build has its own hidden copies."""
    conda = (lib / bundle.PUBLIC).exists()
    return "^held$" if conda else f"own {library} .*raregistry::isolated"


def setUpModule():
    global work, lib
    work = pathlib.Path(unittest.enterModuleContext(tempfile.TemporaryDirectory()))
    lib = work / "moved/lib"
    args = install.parse(sys.argv[1:])
    files = [pathlib.Path(file) for file in args.files]
    install.install(files, f"{work}/prefix", "lib", "2.3.0", args.soversion)
    (work / "prefix").rename(lib.parent)
    subprocess.check_call(["net/tls/make_certificates", work])
    (work / "program").rename(work / "tls")
    (work / "program.cc").write_text(PROGRAM)
    shell("g++ -std=c++20 -fPIC -c program.cc $(pkg-config --cflags raregistry)")
    for name, symbol in STAND_INS.items():
        source = f"void {symbol}(void) {{ __builtin_trap(); }}"
        if symbol == PROTOBUF:
            source += f"void {LOADER}(void) {{}}"
        (work / f"{name}.c").write_text(source)
        shell(f"gcc -c {name}.c; gcc -shared {name}.o -o {name} -Wl,-soname,{name}")


class LinkingTest(unittest.TestCase):
    def test_the_isolated_library_ignores_the_libraries_of_the_application(self):
        for suffix in ("", ".o"):
            link("raregistry-isolated", " ".join(name + suffix for name in STAND_INS))
            self.assertEqual(shell("./program"), "held")
            self.assertEqual(shell("./program tls"), "held")

    def test_the_isolated_library_shares_only_its_interface(self):
        symbols = f"nm -C --format=just-symbols {lib}/libraregistry-isolated.a"
        for symbol in shell(f"{symbols} -g --defined-only").splitlines():
            self.assertIn("raregistry::v1::", symbol)
        foreign = "google::|utf8_range|SSL|EVP_|X509|CRYPTO"
        if not (lib / bundle.PUBLIC).exists():
            foreign += "|[aA]bsl"
        self.assertEqual(re.findall(f".*(?:{foreign}).*", shell(f"{symbols} -u")), [])

    def test_the_shared_library_names_the_remedy_for_another_protobuf(self):
        for own in ("libprotobuf.so.999", "libprotobuf.so.999.o"):
            link("raregistry", own)
            self.assertRegex(shell("./program"), outcome("Protobuf"))

    def test_another_tls_library_matters_only_with_tls(self):
        for own in ("libssl.so.0", "libssl.so.0.o"):
            link("raregistry", own)
            self.assertEqual(shell("./program"), "held")
            self.assertRegex(shell("./program tls"), outcome("TLS"))

    def test_the_same_releases_are_accepted(self):
        static = f"-u {PROTOBUF} -l:libprotobuf.a $(pkg-config --libs protobuf)"
        for own in ("-lprotobuf -lssl", "-lprotobuf-lite", static):
            link("raregistry", own)
            self.assertEqual(shell("./program tls"), "held")

    def test_a_forked_child_with_tls_exits_normally(self):
        link("raregistry")
        self.assertEqual(shell("./program tls fork && echo exited"), "exited\n")

    def test_the_static_library_links_into_a_shared_library(self):
        flags = shell("pkg-config --static --libs raregistry").strip()
        flags = flags.replace("-lraregistry", "-l:libraregistry.a")
        shell(f"g++ -shared program.o -o plugin.so -Wl,--no-undefined {flags}")
        self.assertEqual(shell("g++ ./plugin.so -o program; ./program"), "held")

    def test_programs_with_other_standard_containers_link(self):
        (work / "abi.cc").write_text(ABI_PROGRAM)
        flags = "-D_GLIBCXX_USE_CXX11_ABI=0 -D_GLIBCXX_DEBUG"
        package = "$(pkg-config --cflags --libs raregistry)"
        shell(f"g++ -std=c++20 {flags} abi.cc -o abi {package}")
        self.assertEqual(shell("./abi"), "linked")

    def test_installed_files_load_only_installed_and_system_libraries(self):
        loaded = shell(f"ldd {lib}/../bin/* {lib}/libraregistry.so")
        self.assertIn("libprotobuf", loaded)
        system = re.findall(r"=> (\S+)", shell("/sbin/ldconfig -p"))
        for path in re.findall(r"=> (\S+)", loaded):
            self.assertTrue(path.startswith(str(work)) or path in system, path)
        self.assertEqual(shell("grep -rlE 'raregistry/(env|gcc)-' moved || true"), "")

    def test_installed_programs_need_no_runtime_of_the_compiler(self):
        if (lib / bundle.PUBLIC).exists():
            skip.because("a conda-forge build installs its own runtime")
        programs = f"{lib}/../bin/*"
        symbols = shell(f"objdump -T {programs}")
        self.assertIn("GLIBC_2.", symbols)
        self.assertNotRegex(symbols, r"\*UND\*.*(GLIBCXX|CXXABI|GCC_1[3-9])")
        headers = shell(f"objdump -p {programs} {lib}/libraregistry*.so")
        self.assertNotRegex(headers, "R(UN)?PATH")
        # Protobuf still loads the system's runtime, which may be older.
        system = "LD_LIBRARY_PATH=/usr/lib/$(uname -m)-linux-gnu LD_BIND_NOW=1"
        shell(f"for one in {programs}; do {system} $one --help || exit; done")

    def test_cmake_versions_and_ranges(self):
        accepted = ["", "1.8", "2.3.0 EXACT", "0.9...3", "1.0...2.3", "2.3...<3"]
        refused = ["2.4", "3", "1.8 EXACT", "1.0...<2.3", "1.0...2.2", "2.4...3"]
        lines = ["cmake_minimum_required(VERSION 3.19)", "project(p NONE)"]
        for request in accepted + refused:
            lines += [
                f"find_package(raregistry {request} QUIET NO_DEFAULT_PATH PATHS moved)",
                f'message(STATUS "[{request}] ${{raregistry_FOUND}}")',
            ]
        (work / "CMakeLists.txt").write_text("\n".join(lines))
        self.assertEqual(re.findall(r"\[(.*)\] 1", shell("cmake -B b .")), accepted)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
