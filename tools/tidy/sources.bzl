"""Offers a package's C++ files to the source checks."""

load("//tools/lint:lint.bzl", "lint")

def sources(include = ["*.cc", "*.h"], visibility = []):
    """Declares the filegroup `sources`, and the package's lint test.

    Call this after the last C++ rule, and list the filegroup in //tools/tidy:BUILD.bazel.
    """
    lint()
    native.filegroup(
        name = "sources",
        srcs = native.glob(include, allow_empty = True),
        visibility = ["//tools/tidy:__pkg__"] + visibility,
    )
