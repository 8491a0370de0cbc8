"""python_test: a py_test that only needs python3."""

load("@raregistry_rules//:defs.bzl", "sh_test")
load(":quick.bzl", "suite_tags")

def python_test(name, main, srcs = [], args = [], data = [], tags = [], **kwargs):
    """Runs `main` with `args`; `srcs` are modules that it imports from beside it."""
    sh_test(
        name = name,
        srcs = ["//tools/tidy:python_test.sh"],
        args = ["$(location %s)" % main] + args,
        data = [main, "//tools/acceptance/harness:ports.py", "//tools/acceptance/harness:skip.py"] + srcs + data,
        tags = suite_tags(tags),
        **kwargs
    )
