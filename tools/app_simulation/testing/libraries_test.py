"""Builds fault tests with other frameworks, libraries and compiler options.

Arguments: libraregistry.so and libraregistry-simulation.so.
"""

import os
import pathlib
import platform
import re
import shlex
import signal
import subprocess
import sys
import tempfile
import unittest

import skip

LIBRARIES = [pathlib.Path(path).absolute() for path in sys.argv[1:3]]
INCLUDES = [f"-I{os.path.abspath(d)}" for d in ("net/library", "tools/app_simulation")]
PRELUDE = """#include <raregistry/simulation.h>
#include <unistd.h>
#include <sstream>
using namespace raregistry::simulation;
template <typename Test> bool Passes(Test test, int seeds = 1) {
  auto report = Explore({.nodes = 1, .seeds = seeds, .harsh = true}, test);
  fputs((std::ostringstream() << report).str().c_str(), stderr);
  return static_cast<bool>(report);
}
"""
ASSERTIONS = """
TEST_CASE("passes") { CHECK(Passes([](World&) { CHECK(1 == 1); SOFT(1 == 2); })); }
TEST_CASE("checks, twice") { CHECK(Passes([](World&) { int x = 7; CHECK(x == 8); })); }
TEST_CASE("fails") {
  CHECK(Passes([](World& world) { world.Start("a", [] { FAIL("why"); }); sleep(1); }));
}
"""
CATCH = """#define CATCH_CONFIG_MAIN
#define SOFT CHECK_NOFAIL
#include <catch2/catch.hpp>
"""
DOCTEST = """#define DOCTEST_CONFIG_IMPLEMENT_WITH_MAIN
#define SOFT WARN
#include <doctest/doctest.h>
"""
LIBRARY_USER = r"""
#include <openssl/rand.h>
#include <sqlite3.h>
#include <uuid/uuid.h>
#include <fstream>
extern "C" void grpc_listen();
void OnlyInRuns(World&) { volatile int most = 2147483647; most = most + 1; }
void Database(World& world) {
  int64_t acknowledged = 0;
  for (auto name : {"a", "b"}) world.Start(name, [&] {
    sqlite3* db;
    sqlite3_open("db", &db);
    for (;; usleep(200'000)) {
      const int64_t before = acknowledged;
      if (sqlite3_exec(db, "create table if not exists t(x); insert into t values(1)",
                       nullptr, nullptr, nullptr) != SQLITE_OK) continue;
      const int64_t row = sqlite3_last_insert_rowid(db);
      if (row <= before) world.Fail("a row is lost");
      acknowledged = std::max(acknowledged, row);
    }
  }, "machine");
  world.RunWithFaults(std::chrono::seconds(5));
  const int64_t before = acknowledged;
  sleep(2);
  if (acknowledged == before) world.Fail("the database is unusable");
}
void Draw(World& world) {
  unsigned char bytes[32];
  char text[2][37];
  uuid_generate_random(bytes);
  RAND_bytes(bytes + 16, 16);
  uuid_unparse(bytes, text[0]), uuid_unparse(bytes + 16, text[1]);
  world.Fail(std::string("drawn ") + text[0] + text[1]);
}
void Forever(World&) { for (std::ofstream{getenv("FIFO")};;) sleep(1); }
int main(int, char** words) {
  const std::string mode = words[1];
  if (mode == "sqlite") return !Passes(Database, 20);
  if (mode == "random") return !Passes(Draw);
  if (mode == "grpc") return !Passes([](World&) { grpc_listen(); });
  if (mode == "stopped") return !Passes(Forever);
  return !Passes(OnlyInRuns);
}
"""
# The simulation recognizes gRPC by the name of its shared library.
GRPC = """#include <sys/socket.h>
void grpc_listen() { listen(socket(AF_INET, SOCK_STREAM, 0), 1); }
"""


def setUpModule():
    directory = tempfile.TemporaryDirectory()
    unittest.addModuleCleanup(directory.cleanup)
    os.chdir(directory.name)
    for library in LIBRARIES:
        os.symlink(library, f"{library.name}.1")
    os.environ |= {"LD_LIBRARY_PATH": directory.name, "TMPDIR": directory.name}


def build(name, source, *flags):
    for header in re.findall(r"#include <((?:catch|doct|sqlite|uuid).*)>", source):
        skip.require(os.path.exists(f"/usr/include/{header}"), header)
    pathlib.Path(f"{name}.cc").write_text(PRELUDE + source)
    command = ["g++", "-std=c++23", "-Wall", "-Werror", *INCLUDES, f"{name}.cc"]
    subprocess.run([*command, *LIBRARIES, *flags, "-o", name], check=True)


def run(*command, **variables):
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return subprocess.run(command, env=os.environ | variables, check=False, **options)


class FrameworkTest(unittest.TestCase):
    def check(self, source, *silent_reporter):
        build("framework", source + ASSERTIONS)
        output = run("./framework", *silent_reporter).stdout
        self.assertEqual(output.count("1 runs passed"), 1, output)
        self.assertRegex(output, r"framework.cc:\d+\n.*x == 8.*\n +7 == 8")
        self.assertRegex(output, r"framework.cc:\d+\n(.*\n)? +why")
        command = re.search(r"Repeat it.*\n +(.*)", output)[1]
        repeated = run("env", *shlex.split(command)).stdout
        self.assertEqual(repeated.count("The simulation failed"), 1, repeated)

    def test_catch2(self):
        self.check(CATCH, "--reporter=junit", "--out=results.xml")

    def test_doctest(self):
        self.check(DOCTEST, "--reporters=junit", "--out=results.xml")


class LibraryTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        pathlib.Path("grpc.c").write_text(GRPC)
        subprocess.run("gcc -shared -fPIC grpc.c -o libgrpc.so".split(), check=True)
        flags = "--coverage -fsanitize=signed-integer-overflow -L. -lgrpc"
        build("user", LIBRARY_USER, *f"{flags} -lsqlite3 -luuid -lcrypto".split())

    def test_a_sanitizers_report_fails_the_run_and_gcov_counts_it(self):
        self.assertIn("signed integer overflow", run("./user", "overflow").stdout)
        coverage = run("gcov", "--stdout", *pathlib.Path().glob("*.gcda")).stdout
        self.assertRegex(coverage, r"\d+: +\d+:void OnlyInRuns")

    def test_sqlite_survives_faults_also_with_jemalloc(self):
        jemalloc = f"/usr/lib/{platform.machine()}-linux-gnu/libjemalloc.so.2"
        skip.require(os.path.exists(jemalloc), "jemalloc")
        output = run("./user", "sqlite", LD_PRELOAD=jemalloc).stdout
        self.assertRegex(output, "20 runs passed.*\n.*kills.*power failures")
        self.assertNotIn("Warning", output)

    def test_libuuid_and_openssl_repeat(self):
        outputs = [run("./user", "random").stdout for _ in range(2)]
        first, second = (re.search("drawn .*", output)[0] for output in outputs)
        self.assertEqual(first, second)

    def test_grpc_is_refused_by_name(self):
        self.assertIn("used gRPC over TCP", run("./user", "grpc").stdout)

    def test_a_stopped_test_prints_its_running_seed(self):
        os.mkfifo("started")
        env = os.environ | {"RAREGISTRY_SEEDS": "7", "FIFO": os.path.abspath("started")}
        command = ["./user", "stopped"]
        with subprocess.Popen(command, env=env, stderr=subprocess.PIPE) as test:
            pathlib.Path("started").read_bytes()
            test.terminate()
            self.assertIn(b"RAREGISTRY_SEEDS=7", test.stderr.read())
        self.assertEqual(test.returncode, -signal.SIGTERM)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
