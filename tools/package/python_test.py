"""pip builds and installs the Python package without Bazel and without an index."""

import importlib.util
import pathlib
import shutil
import subprocess
import sys
import tempfile
import unittest
import zipfile

import skip
import python

(BAZEL_WHEEL,) = pathlib.Path("tools/package").glob("*.whl")
VERSION = BAZEL_WHEEL.name.split("-")[1]
PIP = (sys.executable, "-m", "pip", "--isolated", "--no-cache-dir")


class BackendTest(unittest.TestCase):
    def setUp(self):
        self.work = pathlib.Path(tempfile.mkdtemp())
        self.addCleanup(shutil.rmtree, self.work)
        self.tree = self.work / f"raregistry-{VERSION}"
        self.tree.mkdir()
        self.output("tar", "-C", "..", "-xf", self.work / python.build_sdist(self.work))

    def output(self, *command):
        return subprocess.check_output(command, cwd=self.tree, text=True)

    def pip(self, *arguments):
        skip.require(importlib.util.find_spec("pip"), "pip")
        self.output(*PIP, *arguments)

    def check_import(self, path):
        source = f"import sys; sys.path.insert(0, {str(path)!r}); import raregistry.aio"
        source += "; print(raregistry.__version__)"
        self.assertEqual(self.output(sys.executable, "-ISc", source), VERSION + "\n")

    def check_install(self, what):
        self.pip("install", "--no-index", "--target=site", what)
        self.check_import("site")

    def test_the_wheel_equals_bazels_and_has_the_license_and_the_version(self):
        wheel = self.work / python.build_wheel(self.work)
        self.assertEqual(wheel.read_bytes(), BAZEL_WHEEL.read_bytes())
        with zipfile.ZipFile(wheel) as packed:
            text = packed.read(f"raregistry-{VERSION}.dist-info/LICENSE")
        self.assertIn(b"Apache License", text)
        self.check_import(wheel)

    def test_pip_builds_and_installs_a_wheel(self):
        self.pip("wheel", "--no-index", ".")
        self.check_install(BAZEL_WHEEL.name)

    def test_an_editable_installation_follows_the_sources(self):
        self.pip("install", "--no-index", "--target=site", "--editable", ".")
        (self.tree / "net/python/raregistry/added.py").write_text("print('added')")
        self.check_import("site")
        source = "import sys; sys.path.insert(0, 'site'); import raregistry.added"
        self.assertEqual(self.output(sys.executable, "-ISc", source), "added\n")

    def test_pip_installs_from_a_git_url(self):
        skip.program("git")
        git = ("git", "-c", "user.name=test", "-c", "user.email=test@example.org")
        for command in ("init -q", "add .", "commit -m test"):
            self.output(*git, *command.split())
        self.check_install(f"git+{self.tree.as_uri()}")


if __name__ == "__main__":
    unittest.main()
