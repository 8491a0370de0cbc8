"""Links programs with static libraries, and packs them into the release archive."""

load("@rules_cc//cc:defs.bzl", "CcInfo", "cc_common")

_LibrariesInfo = provider("The `deps` of a cc_binary.", fields = ["deps"])
_LinkedInfo = provider("A static program and its link map.", fields = ["program", "map"])

def _libraries_impl(_target, ctx):
    return [_LibrariesInfo(deps = [dep[CcInfo] for dep in ctx.rule.attr.deps])]

_libraries = aspect(implementation = _libraries_impl)

# logging_library.cc takes the place of these libraries.
_COMPILED_HERE = ["-lspdlog", "-lfmt"]

# See //tools/package:static_runtime. The archive's programs load no C++ library, so they take
# only the parts of the runtime that they use.
STATIC_RUNTIME = "-Wl,--whole-archive,-l:libstdc++.a,--no-whole-archive"

# The libraries that a static libcrypto needs differ between Debian releases. The C library
# stays dynamic, because it loads the host's modules to resolve names. Protobuf needs zlib.
# conda-forge's g++ adds its own directory to the search path of every program.
_LINK = """
set -e
crypto=$(pkg-config --static --libs-only-l libcrypto | sed -E 's/-l(dl|m|pthread)\\b//g')
g++ "$@" $crypto -lz -Wl,--end-group,-Bdynamic
patchelf --remove-rpath "$2"
"""

def _static_program_impl(ctx):
    deps = ctx.attr.program[_LibrariesInfo].deps + [dep[CcInfo] for dep in ctx.attr.deps]
    context = cc_common.merge_cc_infos(cc_infos = deps).linking_context
    program = ctx.actions.declare_file("bin/" + ctx.attr.program.label.name)
    link_map = ctx.actions.declare_file(ctx.label.name + ".map")
    arguments = [
        "-o",
        program.path,
        "-s",
        "-static-libstdc++",
        "-static-libgcc",
        "-Wl,-z,relro,-z,now,--gc-sections,-Map=" + link_map.path,
        "-Wl,--wrap=arc4random,--wrap=_dl_find_object",
    ] + (["--coverage"] if ctx.configuration.coverage_enabled else [])
    arguments.append("-Wl,-Bstatic,--start-group")
    archives = []
    flags = []
    for linked in context.linker_inputs.to_list():
        flags += [f for f in linked.user_link_flags if f not in flags + _COMPILED_HERE + [STATIC_RUNTIME]]
        for library in linked.libraries:
            archive = library.static_library or library.pic_static_library
            archives.append(archive)
            arguments.append(
                "-Wl,--whole-archive,%s,--no-whole-archive" % archive.path if library.alwayslink else archive.path,
            )
    ctx.actions.run_shell(
        inputs = archives,
        outputs = [program, link_map],
        arguments = arguments + flags,
        command = _LINK,
        mnemonic = "LinkStatically",
        use_default_shell_env = True,
    )
    return [
        DefaultInfo(files = depset([program]), runfiles = ctx.runfiles([program])),
        _LinkedInfo(program = program, map = link_map),
    ]

# Links the libraries of the cc_binary `program`, plus `deps`, into bin/NAME.
static_program = rule(
    implementation = _static_program_impl,
    attrs = {
        "deps": attr.label_list(providers = [CcInfo]),
        "program": attr.label(aspects = [_libraries], mandatory = True),
    },
)

def _release_archive_impl(ctx):
    cpu = ctx.var["TARGET_CPU"]
    name = "raregistry-%s-linux-%s.tar.gz" % (ctx.attr.version, {"k8": "x86_64"}.get(cpu, cpu))
    outputs = [ctx.actions.declare_file(name), ctx.actions.declare_file(name + ".sha256")]
    groups = {
        "--programs": [target[_LinkedInfo].program for target in ctx.attr.programs],
        "--maps": [target[_LinkedInfo].map for target in ctx.attr.programs],
        "--documents": ctx.files.documents,
        "--library": ctx.files.library,
        "--service": ctx.files.service,
    }
    arguments = [ctx.file._pack.path, outputs[0].path, "--version=" + ctx.attr.version]
    inputs = [ctx.file._pack, ctx.file._man_page] + ctx.files._installer
    for flag, files in groups.items():
        arguments += [flag] + [file.path for file in files]
        inputs += files
    ctx.actions.run_shell(
        inputs = inputs,
        outputs = outputs,
        arguments = arguments,
        command = 'PYTHONPATH=%s exec python3 -B "$@"' % ctx.file._man_page.dirname,
        mnemonic = "PackArchive",
        use_default_shell_env = True,
    )
    return [DefaultInfo(files = depset(outputs), runfiles = ctx.runfiles(outputs))]

release_archive = rule(
    implementation = _release_archive_impl,
    attrs = {
        "documents": attr.label_list(allow_files = True),
        "library": attr.label_list(allow_files = True),
        "programs": attr.label_list(providers = [_LinkedInfo]),
        "service": attr.label_list(allow_files = True),
        "version": attr.string(mandatory = True),
        "_installer": attr.label(default = "//tools/package:installer"),
        "_man_page": attr.label(default = "//tools/package:man_page.py", allow_single_file = True),
        "_pack": attr.label(default = "//tools/package/portable:pack.py", allow_single_file = True),
    },
)

# An application's simulation refuses to run under ThreadSanitizer.
WITHOUT_TSAN = select({
    "//tools/package/portable:tsan": ["//tools/package/portable:incompatible"],
    "//conditions:default": [],
})

# Sanitizers need dynamic linking, so those builds have no archive.
WITHOUT_SANITIZERS = select({
    "//tools/package/portable:sanitized": ["//tools/package/portable:incompatible"],
    "//conditions:default": [],
})

# With conda-forge, `//...` omits these targets and those that depend on them.
DEBIAN_ONLY = select({
    "//third_party/conda": ["//tools/package/portable:incompatible"],
    "//conditions:default": [],
})
