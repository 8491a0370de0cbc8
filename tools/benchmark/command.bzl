"""Declares targets that run the benchmark."""

load("@raregistry_rules//:defs.bzl", "sh_binary")

def benchmark_command(name, args = []):
    """Runs the benchmark with `args`, followed by the caller's arguments."""
    sh_binary(
        name = name,
        testonly = True,
        srcs = ["//tools/benchmark:main.sh"],
        args = args,
        data = ["//tools/benchmark:runtime"],
    )
