"""A precompiled header of g++ or clang, made with the flags of the build."""

load("@bazel_tools//tools/cpp:toolchain_utils.bzl", "find_cpp_toolchain")
load("@rules_cc//cc:defs.bzl", "CcInfo", "cc_common")

# clang can instantiate the headers' templates once for all sources. The second flag keeps the
# times of files out of the result.
_CLANG_FLAGS = [
    "-fpch-instantiate-templates",
    "-Xclang=-fno-pch-timestamp",
]

# -O2 implies these options on x86-64, and -O1 and -Og do not. g++ rejects a header that was
# precompiled with other target options, so every header and every source must have them.
X86_FLAGS = ["-munroll-only-small-loops", "-mvzeroupper"]

def _precompiled_impl(ctx):
    header = ctx.actions.declare_file(ctx.label.name + ".h")
    compiled = ctx.actions.declare_file(header.basename + ".gch")
    listed = ctx.actions.declare_file(header.basename + ".d")
    ctx.actions.write(header, "".join(['#include "%s"\n' % h for h in ctx.attr.headers]))
    context = cc_common.merge_cc_infos(
        cc_infos = [dep[CcInfo] for dep in ctx.attr.deps],
    ).compilation_context
    toolchain = find_cpp_toolchain(ctx)
    features = cc_common.configure_features(
        ctx = ctx,
        cc_toolchain = toolchain,
        requested_features = ctx.features,
        unsupported_features = ctx.disabled_features,
    )
    flags = cc_common.get_memory_inefficient_command_line(
        feature_configuration = features,
        action_name = "c++-compile",
        variables = cc_common.create_compile_variables(
            feature_configuration = features,
            cc_toolchain = toolchain,
            source_file = header.path,
            output_file = compiled.path,
            user_compile_flags = ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts +
                                 ctx.attr.copts,
            include_directories = context.includes,
            quote_include_directories = context.quote_includes,
            system_include_directories = context.system_includes,
            preprocessor_defines = context.defines,
        ),
    )
    uses_clang = ctx.var.get("precompile") == "clang"
    ctx.actions.run(
        executable = toolchain.compiler_executable,
        # With -MD the result records its input files, and -fpch-deps reports them to
        # Bazel. Otherwise a source would not be recompiled when a header changes.
        arguments = ["-x", "c++-header", "-MD", "-MF", listed.path] + flags +
                    (_CLANG_FLAGS if uses_clang else []),
        inputs = depset([header], transitive = [context.headers]),
        outputs = [compiled, listed],
        mnemonic = "CppPrecompile",
        progress_message = "Precompiling " + header.short_path,
        # clang 22 records absolute paths even with --relocatable-pch, so clones cannot share them.
        execution_requirements = {"no-cache": ""} if uses_clang else {},
        use_default_shell_env = True,
    )
    own = cc_common.create_compilation_context(headers = depset([header, compiled]))
    return [
        DefaultInfo(files = depset([header])),
        cc_common.merge_cc_infos(cc_infos = [
            CcInfo(compilation_context = own),
            CcInfo(compilation_context = context),
        ]),
    ]

precompiled = rule(
    implementation = _precompiled_impl,
    doc = "`<name>.h`, which includes `headers`, and its precompiled form. Links nothing.",
    attrs = {
        "copts": attr.string_list(),
        "deps": attr.label_list(providers = [CcInfo]),
        "headers": attr.string_list(),
        "_cc_toolchain": attr.label(default = "@bazel_tools//tools/cpp:current_cc_toolchain"),
    },
    fragments = ["cpp"],
    toolchains = ["@bazel_tools//tools/cpp:toolchain_type"],
)
