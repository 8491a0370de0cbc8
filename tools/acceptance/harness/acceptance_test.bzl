"""acceptance_test: a Python test that starts real nodes."""

load("//tools/tidy:python_test.bzl", "python_test")

PROGRAMS = [
    "//tools:registryd",
    "//tools:registryctl",
]

def acceptance_test(name, main = None, inputs = [], args = [], data = [], tags = [], **kwargs):
    """Runs NAME.py with the harness and PROGRAMS in its runfiles, and without a network.

    The test receives the paths of `inputs` as its first arguments, followed by `args`.
    With the tag "no-sandbox", the test shares the machine's network.
    """
    python_test(
        name = name,
        size = "medium",
        srcs = ["//tools/acceptance/harness"],
        args = ["$(locations %s)" % label for label in inputs] + args,
        data = {label: None for label in PROGRAMS + inputs + data}.keys(),
        main = main or name + ".py",
        tags = ["block-network"] + tags,
        **kwargs
    )
