"""The release archive is complete, needs only the C library, and runs a cluster.

Arguments: the archive, its checksum file, the runtime probe, the programs' names.
"""

import os
import pathlib
import platform
import re
import subprocess
import sys
import tempfile
import unittest

import skip
import pack
from ports import free_ports

C_LIBRARY = re.compile(r"lib[cm]\.so\.6|ld-linux[\w-]*\.so\.\d")
# OpenSSL cannot create a TLS context under this configuration.
UNUSABLE_OPENSSL = """openssl_conf = init
[init]
providers = providers
[providers]
base = base
[base]
activate = 1
"""
PROGRAM = """#include <raregistry/client.h>
int main() {
  raregistry::Client cluster({.endpoints = "memory:x"});
  auto held = cluster.Unique("services").Hold("orders", "here");
  return held ? 0 : 1;
}
"""
FAULT_TEST = """#include <raregistry/simulation.h>
int main() {
  using namespace raregistry;
  auto report = simulation::Explore({.seeds = 2, .harsh = true}, [](auto& world) {
    world.Start("a", [] { Held lock = Client().Unique("locks").Lock("job"); });
    world.RunWithFaults(std::chrono::seconds(1));
  });
  return report && report.remarks.find("locks taken 0") == std::string::npos ? 0 : 1;
}
"""
CMAKE = """cmake_minimum_required(VERSION 4.4)
project(program CXX)
find_package(raregistry 1.0 REQUIRED)
add_executable(program program.cc)
target_link_libraries(program raregistry::raregistry)
add_executable(faults faults.cc)
target_link_libraries(faults raregistry::simulation raregistry::raregistry)
"""


def run(*command, **options):
    return subprocess.check_output(command, text=True, **options)


def numbers(version):
    return tuple(int(part) for part in version.split("."))


def free_addresses(count):
    return [f"127.0.0.1:{port}" for port in free_ports(count)]


class ArchiveTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        directory = tempfile.TemporaryDirectory()
        cls.addClassCleanup(directory.cleanup)
        cls.work = pathlib.Path(directory.name)
        run("tar", "-xf", ARCHIVE, "-C", cls.work)
        cls.top = cls.work / ARCHIVE.name.removesuffix(".tar.gz")
        cls.bin = cls.top / "bin"
        cls.files = {
            str(file.relative_to(cls.top)): file.read_bytes()
            for file in cls.top.rglob("*")
            if file.is_file()
        }
        cls.tls = cls.work / "tls"
        cls.tls.mkdir()
        request = "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes"
        for rest in (
            "-subj /CN=ca -keyout ca.key -out ca.crt",
            "-subj /CN=node -keyout tls.key -out tls.crt -CA ca.crt -CAkey ca.key"
            " -addext subjectAltName=IP:127.0.0.1 -addext basicConstraints=CA:FALSE",
        ):
            run(*f"{request} {rest}".split(), cwd=cls.tls, stderr=subprocess.STDOUT)

    def test_the_checksums_cover_every_file(self):
        run("sha256sum", "--check", CHECKSUM.name, cwd=CHECKSUM.parent)
        checked = run("sha256sum", "--check", "SHA256SUMS", cwd=self.top)
        self.assertEqual(
            {line.rpartition(":")[0] for line in checked.splitlines()},
            self.files.keys() - {"SHA256SUMS"},
        )

    def test_the_same_files_give_the_same_archive(self):
        reordered = dict(sorted(self.files.items(), reverse=True))
        self.assertTrue(pack.pack(self.top.name, reordered) == ARCHIVE.read_bytes())

    def test_every_program_has_a_man_page(self):
        for name in PROGRAMS:
            (page,) = self.top.glob(f"man/man?/{name}.?.gz")
            self.assertIn(f".TH {name.upper()} ", run("zcat", page))

    def test_the_demo_runs_from_the_path(self):
        environment = {"PATH": str(self.bin), "TMPDIR": str(self.work)}
        output = run("raregistry-demo", cwd="/", env=environment)
        self.assertIn("user_123 moved to app", output)
        self.assertIn("every acknowledged name was kept", output)

    def test_the_manual_has_no_dead_link(self):
        self.assertIn(b"](docs/operating.md)", self.files["README.md"])
        for page in self.top.rglob("*.md"):
            for target in re.findall(r"\]\(([^\s:#)]+)[#)]", page.read_text()):
                self.assertTrue((page.parent / target).exists(), f"{page}: {target}")

    def test_every_library_has_its_license(self):
        versions = self.files["licenses/VERSIONS"].decode().splitlines()
        packages = [line.split()[0] for line in versions]
        expected = "absl asio boost fmt gcc json protobuf spdlog ssl"
        for library in expected.split():
            self.assertTrue(any(library in name for name in packages), library)
        for package in packages:
            self.assertIn(b"opyright", self.files[f"licenses/{package}.txt"])
        for name in ("LICENSE", "licenses/common-licenses/Apache-2.0"):
            self.assertIn(b"Apache License", self.files[name])

    def test_the_programs_need_only_the_c_library(self):
        self.assertEqual(sorted(os.listdir(self.bin)), sorted(PROGRAMS))
        for name in PROGRAMS:
            headers = run("objdump", "-p", self.bin / name)
            needed = re.findall(r"NEEDED\s+(\S+)", headers)
            self.assertIn("libc.so.6", needed)
            self.assertEqual([n for n in needed if not C_LIBRARY.fullmatch(n)], [])
            self.assertNotRegex(headers, "RPATH|RUNPATH|GLIBC_PRIVATE")
            self.assertIn(name, run(self.bin / name, "--help"))

    def test_the_manual_states_the_oldest_glibc(self):
        if platform.freedesktop_os_release().get("VERSION_ID") != "12":
            skip.because("the manual's promise is for archives built on Debian 12")
        page = self.files["docs/installing.md"].decode()
        stated = re.search(r"glibc (\S+) or newer", page).group(1)
        headers = run("objdump", "-p", *(self.bin / name for name in PROGRAMS))
        needed = re.findall(r"GLIBC_(\S+)", headers)
        self.assertEqual(max(needed, key=numbers), stated)

    def test_exceptions_and_random_numbers_work(self):
        self.assertNotRegex(run("objdump", "-T", PROBE), "_dl_find_object|arc4random")
        run(PROBE)

    def test_cmake_fetches_the_library(self):
        project = self.work / "fetching"
        project.mkdir()
        (project / "program.cc").write_text(PROGRAM)
        (project / "faults.cc").write_text(FAULT_TEST)
        fetch = f"""include(FetchContent)
            FetchContent_Declare(raregistry SOURCE_DIR {self.top})
            FetchContent_MakeAvailable(raregistry)"""
        (project / "CMakeLists.txt").write_text(re.sub("find_package.*", fetch, CMAKE))
        run("cmake", "-B", "build", cwd=project)
        flags = (project / "build/CMakeFiles/faults.dir/flags.make").read_text()
        self.assertRegex(flags, "-DRAREGISTRY_ARCHIVE_[0-9a-f]{16}")
        link = (project / "build/CMakeFiles/faults.dir/link.txt").read_text()
        self.assertRegex(link, r"-simulation\.a .*-isolated\.a")

    def test_the_library_needs_only_the_c_and_cxx_runtimes(self):
        (self.work / "program.cc").write_text(PROGRAM)
        (self.work / "faults.cc").write_text(FAULT_TEST)
        (self.work / "CMakeLists.txt").write_text(CMAKE)
        script = f"""cmake -B . -DCMAKE_PREFIX_PATH={self.top} && cmake --build .
            export PKG_CONFIG_PATH={self.top}/lib/pkgconfig
            g++ CMakeFiles/program.dir/*.o $(pkg-config --libs raregistry)
            ./program
            ./a.out
            g++ CMakeFiles/faults.dir/*.o \\
                $(pkg-config --libs raregistry-simulation raregistry)
            ./faults
            ./a.out"""
        run("sh", "-ec", script, cwd=self.work)
        headers = run("objdump", "-p", self.work / "program", self.work / "faults")
        for name in re.findall(r"NEEDED\s+(\S+)", headers):
            self.assertRegex(name, f"{C_LIBRARY.pattern}|libstdc|libgcc_s")
        self.assertRegex(self.files["MODULE.bazel"], rb'version = "\d+\.\d+\.\d+"')
        source = re.search(r'srcs = \["(.*)"', self.files["BUILD.bazel"].decode())
        self.assertIn(source[1], self.files)

    def node_command(self, number, cluster):
        return [
            self.bin / "registryd",
            f"--data_dir={self.work}/n{number}",
            "--format=if_empty",
            f"--node={number}",
            "--cluster_token=archive",
            f"--cluster={cluster}",
            f"--peer_tls={self.tls}",
            f"--client_tls={self.tls}",
            "--recorder_mib=0",
        ]

    def test_openssl_reads_a_configuration_only_on_request(self):
        (self.work / "openssl.cnf").write_text(UNUSABLE_OPENSSL)
        check = self.node_command(1, "1=127.0.0.1:1/127.0.0.1:2") + ["--check"]
        script = 'mount --bind "$0" /usr/lib/ssl && exec "$@"'
        run(*skip.namespaces("--mount"), "sh", "-c", script, self.work, *check)
        asked = {"OPENSSL_CONF": str(self.work / "openssl.cnf")}
        refused = subprocess.run(check, env=asked, stderr=subprocess.PIPE, text=True)
        self.assertEqual(refused.returncode, 2)
        self.assertIn("OpenSSL cannot create a TLS context", refused.stderr)

    def test_a_tls_cluster_survives_the_loss_of_a_node(self):
        addresses = free_addresses(6)
        peers, clients = addresses[:3], addresses[3:]
        cluster = ",".join(f"{i + 1}={peers[i]}/{clients[i]}" for i in range(3))
        nodes = []
        for number in (1, 2, 3):
            command = self.node_command(number, cluster)
            node = subprocess.Popen(command, env={}, stdout=subprocess.PIPE, text=True)
            self.enterContext(node)
            self.addCleanup(node.kill)
            self.assertTrue(any(line.startswith("ready") for line in node.stdout))
            nodes.append(node)
        ctl = [
            self.bin / "registryctl",
            f"--endpoints={','.join(clients)}",
            f"--tls={self.tls}",
            "--timeout=60s",
        ]
        run(*ctl, "create", "services", "--kind=unique")
        run(*ctl, "register", "services", "orders", "10.0.0.5:8080", "--ttl=1h")
        nodes[0].kill()
        self.assertIn("10.0.0.5:8080", run(*ctl, "lookup", "services", "orders"))


if __name__ == "__main__":
    ARCHIVE, CHECKSUM, PROBE = (pathlib.Path(p).absolute() for p in sys.argv[1:4])
    PROGRAMS = sys.argv[4:]
    unittest.main(argv=sys.argv[:1])
