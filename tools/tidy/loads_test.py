"""BUILD and .bzl files load each rule and provider that is not built into Bazel 9.

The older Bazel of ./bazelw accepts a missing `load`, so only other projects would
notice it. The test finds the source tree as links_test.py does, and parses Starlark
as Python.
"""

import ast
import os
import pathlib
import re
import tempfile
import unittest
from collections.abc import Iterator

ROOT = pathlib.Path(__file__).resolve().parents[2]
NEEDS_LOAD = re.compile(r"(cc|java|objc|proto|py|sh)_\w+|(Cc|Java|Proto|Py)\w*Info")


def starlark_files(root: pathlib.Path) -> Iterator[pathlib.Path]:
    for directory, subdirectories, names in os.walk(root):
        subdirectories[:] = sorted(
            name for name in subdirectories if not name.startswith((".", "bazel-"))
        )
        for name in sorted(names):
            if name in ("BUILD", "BUILD.bazel") or name.endswith(".bzl"):
                yield pathlib.Path(directory, name)


def defined_names(tree: ast.AST) -> Iterator[str]:
    for node in ast.walk(tree):
        match node:
            case ast.Call(func=ast.Name(id="load")):
                yield from (ast.literal_eval(symbol) for symbol in node.args[1:])
                yield from (alias.arg for alias in node.keywords if alias.arg)
            case ast.FunctionDef(name=name) | ast.arg(arg=name):
                yield name
            case ast.Name(id=name, ctx=ast.Store()):
                yield name


def builtin_uses(tree: ast.AST) -> Iterator[tuple[int, str]]:
    defined = set(defined_names(tree))
    for node in ast.walk(tree):
        if isinstance(node, ast.Name) and node.id not in defined:
            yield node.lineno, node.id
        elif isinstance(node, ast.Attribute) and ast.unparse(node.value) == "native":
            yield node.lineno, node.attr


def missing_loads(root: pathlib.Path) -> list[str]:
    return [
        f"{path.relative_to(root)}:{line}: {name}"
        for path in starlark_files(root)
        for line, name in sorted(builtin_uses(ast.parse(path.read_bytes(), path)))
        if NEEDS_LOAD.fullmatch(name)
    ]


class LoadsTest(unittest.TestCase):
    def check(self, name: str, *lines: str) -> list[str]:
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / name).write_text("\n".join(lines))
        return missing_loads(root)

    def test_the_source_tree_loads_its_rules(self) -> None:
        self.assertIn(ROOT / "raft/BUILD.bazel", starlark_files(ROOT))
        if missing := missing_loads(ROOT):
            self.fail(
                "Bazel 9 does not have these names built in. "
                "Load them as third_party/debian/README.md describes:\n"
                + "\n".join(missing)
            )

    def test_a_rule_without_its_load_is_rejected(self) -> None:
        found = self.check(
            "BUILD.bazel",
            'load(":a.bzl", "cc_library", renamed = "cc_test")',
            'cc_library(name = "sh_binary()")  # proto_library()',
            "cc_test()",
            '[sh_test(name = name) for name in glob(["*"])]',
        )
        self.assertEqual(found, ["BUILD.bazel:3: cc_test", "BUILD.bazel:4: sh_test"])

    def test_native_rules_and_providers_are_rejected(self) -> None:
        found = self.check(
            "a.bzl",
            "def sh_test(cc_deps):",
            "    native.sh_test(deps = cc_deps)",
            "    cc_files = native.glob([])",
            "    return cc_common.merge(CcInfo(), DefaultInfo(cc_files))",
        )
        self.assertEqual(
            found, ["a.bzl:2: sh_test", "a.bzl:4: CcInfo", "a.bzl:4: cc_common"]
        )


if __name__ == "__main__":
    unittest.main()
