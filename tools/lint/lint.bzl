"""Makes the linters' work on each package a test, so that Bazel caches it."""

load("@rules_cc//cc:defs.bzl", "CcInfo")
load("//tools/unity_build:unit.bzl", "UnitInfo")

# The packages in `mypy_path` of mypy.ini.
_IMPORTED = [
    "net/python",
    "net/python/testing",
    "tools/acceptance/harness",
    "tools/acceptance/ui",
    "tools/lint",
    "tools/mutants",
    "tools/package",
]

_OwnInfo = provider(
    "The attributes of a C++ target that CcInfo omits.",
    fields = ["defines", "sources"],
)

def _own_impl(_target, ctx):
    sources = list(ctx.rule.files.srcs)
    for source in ctx.rule.attr.srcs:
        if UnitInfo in source:
            sources += source[UnitInfo].sources
    return [_OwnInfo(defines = ctx.rule.attr.local_defines, sources = sources)]

_own = aspect(implementation = _own_impl)

def _flags(ctx, target):
    """Returns the target's own flags. In a test, generated files lie beside the sources."""
    context = target[CcInfo].compilation_context
    defines = context.defines.to_list() + [
        define.replace('\\"', '"')
        for define in target[_OwnInfo].defines
    ]
    return ["-D" + define for define in defines] + [
        "-I" + directory.replace(ctx.bin_dir.path + "/", "")
        for directory in context.includes.to_list()
    ]

def _lint_test_impl(ctx):
    targets = []
    headers = []
    for target in ctx.attr.targets:
        sources = [
            file.short_path
            for file in target[_OwnInfo].sources
            if file.extension == "cc" and file in ctx.files.srcs
        ]
        if sources:
            targets.append({"flags": _flags(ctx, target), "sources": sources})
            headers.append(target[CcInfo].compilation_context.headers)

    batch = ctx.actions.declare_file(ctx.label.name + "_batch.json")
    ctx.actions.write(batch, json.encode({
        "files": [file.short_path for file in ctx.files.srcs],
        "flags": ctx.fragments.cpp.copts + ctx.fragments.cpp.cxxopts,
        "targets": targets,
    }))
    script = ctx.actions.declare_file(ctx.label.name + "_batch.sh")
    ctx.actions.write(
        script,
        "#!/bin/sh\nexec python3 -B tools/lint/lint.py %s\n" % batch.short_path,
        is_executable = True,
    )

    files = [batch] + ctx.files.srcs + ctx.files._linter
    files += [file for file in depset(transitive = headers).to_list() if file.extension != "gch"]
    if targets:
        files += ctx.files._plugin
    if any([file.extension == "py" for file in ctx.files.srcs]):
        files += ctx.files._imported
    return [DefaultInfo(executable = script, runfiles = ctx.runfiles(files))]

_lint_test = rule(
    implementation = _lint_test_impl,
    attrs = {
        "srcs": attr.label_list(allow_files = True),
        "targets": attr.label_list(aspects = [_own], providers = [CcInfo]),
        "_imported": attr.label_list(default = ["//%s:python_files" % p for p in _IMPORTED]),
        "_linter": attr.label(default = "//tools/lint:linter"),
        "_plugin": attr.label(default = "//tools/lint:main_file_only"),
    },
    fragments = ["cpp"],
    test = True,
)

def lint():
    """Defines `lint_batch`, which lints the package. Call this after the last C++ rule."""
    if native.package_name() in _IMPORTED:
        native.filegroup(
            name = "python_files",
            srcs = native.glob(["**/*.py"]),
            visibility = ["//visibility:public"],
        )
    _lint_test(
        name = "lint_batch",
        size = "medium",
        srcs = native.glob(["**/*.cc", "**/*.h", "**/*.py"], allow_empty = True),
        tags = ["manual"],  # Only RAREGISTRY_WITH=lint installs the linters.
        targets = [
            name
            for name, rule in native.existing_rules().items()
            if rule["kind"] in ("cc_binary", "cc_library", "cc_test")
        ],
    )
