"""cc_library and cc_test that compile all their sources as one unit.

A compiler spends most of its time parsing headers and instantiating their templates:
thirteen files of //registry/node took 62 s of CPU separately, and 15 s as one unit.
With these rules, file-local names must be unique among all sources of a target.
--config=apart compiles each file separately, which reveals a missing #include.
"""

load("@raregistry_rules//:defs.bzl", "BZLMOD")
load("@rules_cc//cc:defs.bzl", _cc_binary = "cc_binary", _cc_library = "cc_library", _cc_test = "cc_test")
load("//tools/tidy:quick.bzl", "suite_tags")
load(":precompiled.bzl", "X86_FLAGS")

UnitInfo = provider(
    "What a unit is made of.",
    fields = {"sources": "list of the files, in order"},
)

def _unit_impl(ctx):
    sources = list(ctx.attr.of[UnitInfo].sources) if ctx.attr.of else ctx.files.srcs
    names = [file.short_path for file in sources]
    for changed, name in ctx.attr.changed.items():
        places = [i for i, file in enumerate(sources) if file.basename == name]
        if len(places) != 1:
            fail("%s has no %s" % (ctx.attr.of.label, name))
        sources[places[0]] = changed.files.to_list()[0]
    unit = ctx.actions.declare_file(ctx.label.name + ".cc")
    words = [unit.path]
    for file, name in zip(sources, names):
        words += [file.path, name]
    ctx.actions.run_shell(
        inputs = sources,
        outputs = [unit],
        arguments = words,
        # Compiler messages must name the original file and line.
        command = """
            unit="$1"; shift
            while (($#)); do
              printf '#line 1 "%s"\\n' "$2"
              cat "$1"
              shift 2
            done >"$unit"
        """,
        mnemonic = "JoinSources",
    )
    return [DefaultInfo(files = depset([unit])), UnitInfo(sources = sources)]

unit = rule(
    implementation = _unit_impl,
    doc = "One source file out of many.",
    attrs = {
        "changed": attr.label_keyed_string_dict(
            doc = "files, each in place of the one that has this name",
            allow_files = True,
        ),
        "of": attr.label(
            doc = "another unit, whose sources are taken",
            providers = [UnitInfo],
        ),
        "srcs": attr.label_list(allow_files = [".cc"]),
    },
)

def _joined(name, srcs, testonly):
    if type(srcs) != "list":  # a select
        return srcs
    sources = [file for file in srcs if file.endswith(".cc")]
    if not sources:
        return srcs
    unit(
        name = name + "_unit",
        testonly = testonly,
        srcs = sources,
        tags = ["manual"],
        visibility = ["//tools:__subpackages__"],
    )
    if len(sources) == 1:
        return srcs
    headers = [file for file in srcs if file not in sources]
    return select({
        "//conditions:default": [":%s_unit" % name] + headers,
        "//tools/unity_build:apart": srcs,
    })

# Speeds up the heap of g++ itself. With --action_env, the tests would inherit the variable.
_FAST_HEAP = [
    "-wrapper",
    "/usr/bin/env,GLIBC_TUNABLES=glibc.malloc.hugetlb=1:glibc.malloc.top_pad=67108864" +
    ":glibc.malloc.tcache_count=4000",
]

# clang's validation would refuse a source with another -O level, and Bazel tracks the inputs anyway.
_CLANG_FLAGS = ["-Xclang", "-fno-validate-pch"]

def with_precompiled(header, attributes):
    """The attributes of a C++ rule whose source begins with a precompiled header.

    Args:
      header: one of //tools/unity_build, or None.
      attributes: of the rule.
    """
    if not header:
        return attributes
    label = "//tools/unity_build:" + header
    include = ["-include", "$(execpath %s)" % label]
    copts = select({
        "//conditions:default": [],
        "//tools/unity_build:precompiles": ["-fpch-deps"] + include + _FAST_HEAP,
        # Without the warning, g++ would silently parse a rejected header as text.
        "//tools/unity_build:precompiles_for_x86": X86_FLAGS + ["-fpch-deps", "-Winvalid-pch"] +
                                                   include + _FAST_HEAP,
        "//tools/unity_build:precompiles_with_clang": include + _CLANG_FLAGS,
    })
    deps = select({
        "//conditions:default": [],
        "//tools/unity_build:precompiles": [label],
        "//tools/unity_build:precompiles_with_clang": [label],
    })
    return dict(
        attributes,
        copts = attributes.get("copts", []) + copts,
        deps = attributes.get("deps", []) + deps,
    )

def cc_library(name, srcs = [], precompiled = "standard", **kwargs):
    """That of rules_cc, whose sources are compiled as one unit.

    Args:
      name: of the library; `<name>_unit` is its one source.
      srcs: sources and private headers.
      precompiled: the highest level of //tools/unity_build that the sources include anyway, or None.
      **kwargs: of the rule.
    """
    if BZLMOD:  # The project may use C++20; see tools/package/cxx20.bzl.
        kwargs["copts"] = kwargs.get("copts", []) + ["-std=c++23"]
    joined = _joined(name, srcs, kwargs.get("testonly", False))
    _cc_library(name = name, srcs = joined, **with_precompiled(srcs and precompiled, kwargs))

def cc_binary(name, precompiled = "standard", **kwargs):
    """That of rules_cc, with a precompiled header as for a library."""
    _cc_binary(name = name, **with_precompiled(precompiled, kwargs))

def cc_test(name, srcs = [], precompiled = "standard", tags = [], **kwargs):
    """That of rules_cc, whose sources are compiled as one unit.

    Args:
      name: of the test.
      srcs: sources.
      precompiled: as for a library. A test that uses GoogleTest also gets its headers.
      tags: of the test; suite_tags may add "slow".
      **kwargs: of the rule.
    """
    if precompiled and "@com_google_googletest//" in str(kwargs.get("deps")):
        precompiled += "_gtest"
    joined = _joined(name, srcs, True)
    _cc_test(
        name = name,
        srcs = joined,
        tags = suite_tags(tags),
        **with_precompiled(precompiled, kwargs)
    )
