"""Offers a package's C++ files to the source checks."""

def sources(include = ["*.cc", "*.h"], visibility = []):
    """Declares the filegroup `sources`, which must also be listed in //tools/tidy:BUILD.bazel."""
    native.filegroup(
        name = "sources",
        srcs = native.glob(include, allow_empty = True),
        visibility = ["//tools/tidy:__pkg__"] + visibility,
    )
