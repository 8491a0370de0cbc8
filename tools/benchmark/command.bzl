"""Declares targets that run the benchmark."""

def benchmark_command(name, args = []):
    """Runs the benchmark with `args`, followed by the caller's arguments."""
    native.sh_binary(
        name = name,
        testonly = True,
        srcs = ["//tools/benchmark:main.sh"],
        args = args,
        data = ["//tools/benchmark:runtime"],
    )
