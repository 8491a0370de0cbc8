"""Offers a library to projects that use C++20 or later, without a second copy of Protobuf.

Our sources need C++23. A transition adds that flag for a WORKSPACE project. A Bzlmod project
compiles Abseil from source, and Abseil's types differ before C++20, so the project must select
C++20 or later itself. tools/unity_build then adds the flag to our libraries alone.
"""

load("@raregistry_rules//:defs.bzl", "BZLMOD")
load("@rules_cc//cc:defs.bzl", "CcInfo", "cc_common")

_CXXOPT = "//command_line_option:cxxopt"
_STANDARD = "-std=c++23"

_NEEDS_CXX20 = """\
RaRegistry shares Abseil and Protobuf with your program, so the whole build must use C++20 or later.
Add this line to the end of your .bazelrc:

    build --cxxopt=-std=c++23 --host_cxxopt=-std=c++23
"""

def _cxx20_impl(settings, _attr):
    options = settings[_CXXOPT]
    return {_CXXOPT: options if BZLMOD or _STANDARD in options else options + [_STANDARD]}

_cxx20 = transition(
    implementation = _cxx20_impl,
    inputs = [_CXXOPT],
    outputs = [_CXXOPT],
)

def _selects_cxx20_or_later(options):
    standards = [option for option in options if option.startswith(("-std=", "--std="))]
    return standards and "++2" in standards[-1]

def _with_protobuf(library, protobuf):
    """Links the project's own build of Protobuf instead of the copy that the transition made."""
    shared = protobuf.linking_context.linker_inputs.to_list()
    if not any([item.libraries for item in shared]):
        return library  # An installed Protobuf is only a linker flag.
    owners = [item.owner for item in shared]
    inputs = library.linking_context.linker_inputs.to_list()
    return CcInfo(
        compilation_context = library.compilation_context,
        linking_context = cc_common.create_linking_context(linker_inputs = depset(
            [item for item in inputs if item.owner not in owners],
            transitive = [protobuf.linking_context.linker_inputs],
            order = "topological",
        )),
    )

def _cxx20_library_impl(ctx):
    library = ctx.attr.library[0]
    if not BZLMOD:
        return [_with_protobuf(library[CcInfo], ctx.attr._protobuf[CcInfo]), library[DefaultInfo]]
    if not _selects_cxx20_or_later(ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts):
        fail(_NEEDS_CXX20)
    return [library[CcInfo], library[DefaultInfo]]

# Hands on the cc_library named.
cxx20_library = rule(
    implementation = _cxx20_library_impl,
    attrs = {
        "library": attr.label(cfg = _cxx20, providers = [CcInfo], mandatory = True),
        "_allowlist_function_transition": attr.label(
            default = "@bazel_tools//tools/allowlists/function_transition_allowlist",
        ),
        "_protobuf": attr.label(default = "@com_google_protobuf//:protobuf"),
    },
    fragments = ["cpp"],
)
