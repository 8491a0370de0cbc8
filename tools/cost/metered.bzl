"""A copy of a library that reports the basic blocks that it runs."""

load("@rules_cc//cc:defs.bzl", "cc_library")
load("//tools/unity_build:unit.bzl", "unit", "with_precompiled")

def metered_library(of, changed = {}):
    """Defines metered_NAME for the library //PACKAGE:NAME.

    Args:
      of: the library.
      changed: replacements for its sources, as in `unit`.
    """
    name = "metered_" + of.split(":")[1]
    unit(name = name + "_unit", of = of + "_unit", changed = changed, tags = ["manual"])
    header = "protocol" if "registry" in of else "standard"
    cc_library(
        name = name,
        srcs = [":%s_unit" % name],
        tags = ["manual"],
        alwayslink = True,
        **with_precompiled(
            header,
            {"copts": ["-fsanitize-coverage=trace-pc"], "deps": [of]},
        )
    )
