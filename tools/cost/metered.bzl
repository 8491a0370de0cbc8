"""A copy of a library that counts the basic blocks that it runs."""

load("@rules_cc//cc:defs.bzl", "cc_library")
load("//tools/unity_build:unit.bzl", "unit", "with_precompiled")

def metered_library(of):
    """Defines metered_NAME for the library //PACKAGE:NAME."""
    name = "metered_" + of.split(":")[1]
    unit(name = name + "_unit", of = of + "_unit", tags = ["manual"])
    cc_library(
        name = name,
        srcs = [":%s_unit" % name],
        tags = ["manual"],
        alwayslink = True,
        **with_precompiled(
            "protocol" if "registry" in of else "standard",
            {"copts": ["-fsanitize-coverage=trace-pc"], "deps": [of]},
        )
    )
