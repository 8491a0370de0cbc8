"""One static library of a cc_library and of all that it needs of ours.

Bazel makes an archive of each cc_library; an installed library is one file. What
comes from Debian's packages stays outside, as flags for the linker.
"""

load("@rules_cc//cc:defs.bzl", "CcInfo")

def _linked(ctx):
    return ctx.attr.dep[CcInfo].linking_context.linker_inputs.to_list()

def _static_library_impl(ctx):
    archives = [
        library.pic_static_library or library.static_library
        for linked in _linked(ctx)
        for library in linked.libraries
    ]
    archive = ctx.actions.declare_file(ctx.label.name + ".a")
    ctx.actions.run_shell(
        inputs = archives,
        outputs = [archive],
        arguments = [archive.path] + [a.path for a in archives],
        command = """
            set -e
            out="$1"; shift
            { echo "CREATE $out"; printf 'ADDLIB %s\\n' "$@"; echo SAVE; echo END; } | ar -M
        """,
        mnemonic = "MergeArchives",
        use_default_shell_env = True,
    )
    return [DefaultInfo(
        files = depset([archive]),
        runfiles = ctx.runfiles([archive]),
    )]

static_library = rule(
    implementation = _static_library_impl,
    attrs = {"dep": attr.label(providers = [CcInfo], mandatory = True)},
)

def _linker_flags_impl(ctx):
    flags = []
    for linked in _linked(ctx):
        flags += [flag for flag in linked.user_link_flags if flag not in flags]
    file = ctx.actions.declare_file(ctx.label.name + ".txt")
    ctx.actions.write(file, " ".join(flags) + "\n")
    return [DefaultInfo(files = depset([file]), runfiles = ctx.runfiles([file]))]

# What a program that links the static library needs besides.
linker_flags = rule(
    implementation = _linker_flags_impl,
    attrs = {"dep": attr.label(providers = [CcInfo], mandatory = True)},
)
