"""A program outside of the tree, built in each way that docs/library.md shows.

Arguments: registryd, docs/library.md, the parts of install.py.
"""

import contextlib
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import unittest

import install
import skip
from ports import free_ports

PROGRAM = """
#include <raregistry/client.h>

#include <iostream>

// What other libraries may have too.
#define CHECK(x) static_cast<void>(x)
namespace net { struct Client {}; }
namespace raft { int Raft() { return 1; } }

int main() {
  CHECK(raft::Raft());
  raregistry::Client cluster;
  auto services = cluster.Unique("services");
  auto me = services.Hold("orders", "10.0.0.5:8080");
  if (!me) { std::cerr << me.error() << '\\n'; return 1; }
  auto found = services.Lookup("orders");
  if (!found) { std::cerr << found.error() << '\\n'; return 1; }
  std::cout << found->value << '\\n';
}
"""
# The header needs no C++23, exceptions or Protobuf, and causes no warnings.
USERS_EXAMPLE = """
flags="-std=c++20 $(pkg-config --cflags --libs raregistry)"
g++ -Wall -Wextra -Werror -fno-exceptions users.cc -o users $flags
echo ann set Ann | ./users
echo ann get | ./users
"""
# A project that was written for release 1.0.
CMAKE = """
cmake_minimum_required(VERSION 3.18)
project(program CXX)
find_package(raregistry 1.0 REQUIRED)
add_executable(shared program.cc)
target_link_libraries(shared raregistry::raregistry)
add_executable(static program.cc)
target_link_libraries(static raregistry::static)
add_executable(isolated program.cc)
target_link_libraries(isolated raregistry::isolated)
"""


def block_of(page, word):
    """The indented lines of the page's block that has `word` in it."""
    for block in re.findall(r"(?:^    .*\n|^\n(?=    ))+", page, re.M):
        if word in block:
            return re.sub(r"^    ", "", block, flags=re.M)
    raise AssertionError(f"the page shows no {word}")


class FourWaysTest(unittest.TestCase):
    @classmethod
    def setUpClass(cls):
        cls.stack = contextlib.ExitStack()
        cls.addClassCleanup(cls.stack.close)
        folder = cls.stack.enter_context(tempfile.TemporaryDirectory())
        cls.folder = pathlib.Path(folder)
        (cls.folder / "program.cc").write_text(PROGRAM)
        flags = [
            f"--data_dir={folder}/data",
            "--node=1",
            "--cluster_token=four-ways",
            "--cluster=1=127.0.0.1:{}/127.0.0.1:{}".format(*free_ports(2)),
        ]
        subprocess.run([REGISTRYD, "format"] + flags, check=True)
        member = subprocess.Popen(
            [REGISTRYD] + flags, stdout=subprocess.PIPE, text=True
        )
        cls.stack.callback(member.wait)
        cls.stack.callback(member.terminate)
        cls.endpoint = ""
        for line in member.stdout:
            ready = re.match(r"ready .*client=(\S+)", line)
            if ready:
                cls.endpoint = ready.group(1)
                break
        cls.prefix = f"{folder}/prefix"
        install.install(FILES, cls.prefix, "lib", VERSION, SOVERSION)

    def run_in(self, folder, *command, **environment):
        # In a Git hook, these variables refer to the user's repository.
        inherited = {k: v for k, v in os.environ.items() if not k.startswith("GIT_")}
        done = subprocess.run(
            command,
            cwd=folder,
            env=inherited | environment,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
        )
        self.assertEqual(done.returncode, 0, f"{command}\n{done.stdout[-4000:]}")
        return done.stdout

    def works(self, program, **environment):
        said = self.run_in(
            self.folder, str(program), RAREGISTRY_ENDPOINTS=self.endpoint, **environment
        )
        self.assertEqual(said, "10.0.0.5:8080\n")

    def compile_as_shown(self, pkgconfig):
        command = block_of(PAGE, "pkg-config --cflags")
        self.run_in(
            self.folder, "sh", "-ec", command, PKG_CONFIG_PATH=str(pkgconfig)
        )
        return self.folder / "program"

    def test_pkg_config(self):
        self.works(self.compile_as_shown(f"{self.prefix}/lib/pkgconfig"))

    def test_actors_without_exceptions(self):
        shutil.copy("examples/users.cc", self.folder)
        said = self.run_in(
            self.folder,
            "sh",
            "-ec",
            USERS_EXAMPLE,
            PKG_CONFIG_PATH=f"{self.prefix}/lib/pkgconfig",
            RAREGISTRY_ENDPOINTS=self.endpoint,
        )
        self.assertEqual(said, "ok\nAnn\n")

    def test_cmake(self):
        source = self.folder / "cmake"
        source.mkdir()
        (source / "CMakeLists.txt").write_text(CMAKE)
        (source / "program.cc").write_text(PROGRAM)
        # As /lib leads to /usr/lib, and /include to nothing.
        linked = self.folder / "linked"
        linked.mkdir()
        (linked / "lib").symlink_to(f"{self.prefix}/lib")
        self.run_in(
            source, "cmake", "-B", "other", f"-DCMAKE_PREFIX_PATH={linked}", "."
        )
        self.run_in(source, "cmake", f"-DCMAKE_PREFIX_PATH={self.prefix}", ".")
        self.run_in(source, "cmake", "--build", ".")
        self.works(source / "shared")
        self.works(source / "static")
        self.works(source / "isolated")
        needed = self.run_in(source, "objdump", "-p", "static")
        self.assertNotIn("libraregistry", needed)

    def test_debian_package(self):
        skip.require(os.path.exists(DEB), "a build from Debian's packages")
        root = self.folder / "root"
        self.run_in(self.folder, "dpkg-deb", "-x", DEB, str(root))
        depends = self.run_in(self.folder, "dpkg-deb", "-f", DEB, "Depends")
        packages = [entry.split()[0] for entry in depends.split(", ")]
        self.assertIn("procps", packages)  # The unit's ExecReload calls kill.
        libraries = [name for name in packages if name.startswith("lib")]
        self.assertIn("libc6", libraries)
        self.run_in(self.folder, "dpkg-query", "-W", *libraries)
        lib = next(root.glob("usr/lib/*-linux-gnu"))
        program = self.compile_as_shown(lib / "pkgconfig")
        self.works(program, LD_LIBRARY_PATH=str(lib))
        self.run_in(root, "usr/bin/registryctl", "--help")
        self.run_in(root, "usr/bin/raregistry-replay", "--help")
        self.run_in(root, "usr/bin/raregistry-wal-dump", "--help")
        for page in ["README.md", "docs/tutorial.md", "docs/simulated-run.svg"]:
            self.assertTrue((root / "usr/share/doc/raregistry" / page).is_file(), page)
        for page in (root / "usr/share/doc/raregistry").rglob("*.md"):
            for target in re.findall(r"\]\(([\w./-]+)[#)]", page.read_text()):
                self.assertTrue((page.parent / target).exists(), (page, target))

    def test_bazel(self):
        """By a git URL, without network, as the page says."""
        skip.require(os.path.exists(DEB), "a build from Debian's packages")
        real = os.path.realpath("tools/package/install.py")
        root = pathlib.Path(real).parents[2]
        copy = self.folder / "repository"
        self.run_in(self.folder, "git", "init", "-q", "--bare", "-b", "main", str(copy))
        # A source archive has no repository of its own, so the new one lists the files.
        git = ["git", f"--git-dir={copy}", f"--work-tree={root}"]
        git += ["-c", "user.name=test", "-c", "user.email=test@localhost"]
        git += ["-c", "core.compression=0"]
        self.run_in(root, *git, "add", "-A")
        self.run_in(root, *git, "commit", "-q", "-m", "all")

        workspace = self.folder / "workspace"
        workspace.mkdir()
        text = block_of(PAGE, "git_repository")
        text = re.sub(r'remote = "[^"]*"', f'remote = "file://{copy}"', text)
        (workspace / "WORKSPACE").write_text(text)
        (workspace / "BUILD").write_text(block_of(PAGE, "@raregistry//:client"))
        (workspace / "program.cc").write_text(PROGRAM)
        # Names that the library has as well.
        (workspace / "net").mkdir()
        (workspace / "net/client.h").write_text("#error the program's own header\n")
        self.run_in(
            workspace,
            "bazel",
            "--batch",
            "--host_jvm_args=-XX:TieredStopAtLevel=1",  # too short for the optimizer
            f"--output_user_root={self.folder}/bazel",
            "build",
            "--jobs=2",
            # The whole library is compiled already, and need not be again.
            f"--repo_env=CC={os.path.abspath('tools/package/preprocessor.sh')}",
            f"--linkopt={self.prefix}/lib/libraregistry.a",
            "//:program",
            HOME=str(self.folder),
        )
        self.works(workspace / "bazel-bin/program")


if __name__ == "__main__":
    REGISTRYD, page, VERSION, SOVERSION, *files = [
        os.path.abspath(word) if "/" in word else word for word in sys.argv[1:]
    ]
    DEB = os.path.abspath(f"tools/package/raregistry_{VERSION}.deb")
    PAGE = pathlib.Path(page).read_text()
    FILES = [pathlib.Path(file) for file in files]
    unittest.main(argv=sys.argv[:1])
