"""Builds the planted bugs that bugs.bzl lists.

The product contains no switches for bugs. `plant` applies each patch to a copy of its source
file, merges the copies (merge.py), and compiles each affected library again with all of its bugs.
`planted_binary` and `mutant` link these libraries in front of the originals, which the linker then
ignores. A bug is inactive unless the program's name or RAREGISTRY_PLANTED selects it. A patch
that no longer applies fails the build of `//...`.

Checkers are broken in the same way. With its checker broken, a bug must go undetected in the seeds
in which that checker detected it.
"""

load("@raregistry_rules//:defs.bzl", "sh_test")
load("@rules_cc//cc:defs.bzl", "cc_binary", "cc_library")
load("//tools/tidy:python_test.bzl", "python_test")
load("//tools/unity_build:unit.bzl", "unit", "with_precompiled")
load(":bugs.bzl", "BUGS")

_ROOT = "tools/mutants"

# For each tool, the library that contains its main function.
_MAINS = {
    "registryd": "//tools/server:main",
    "simulate": "//tools/simulator:main",
}

# For each package with bugs, its precompiled header (//tools/unity_build), unless it is "standard".
_PRECOMPILED = {
    "//net/library": "replica",
    "//registry/actors": "client",
    "//registry/calls": "client",
    "//registry/client": "client",
    "//registry/enrollment": "protocol",
    "//registry/names": "client",
    "//registry/node": "protocol",
    "//registry/node/access": "protocol",
    "//registry/node/messages": "protocol",
    "//registry/past": "protocol",
    "//registry/program": "client",
    "//registry/recovery": "protocol",
    "//registry/replica": "replica",
    "//registry/http_api": "client",
    "//registry/state": "protocol",
    "//registry/undo": "client",
    "//sim/checkers": "replica",
    "//sim/workloads/names": "replica",
}

# The libraries with bugs that do not have the name of their package.
_LIBRARIES = {
    "//net/library": "//net/library:without_member",
    "//registry/meters": "//registry/meters:call_meter",
}

# The tags of a test that builds planted bugs. Only the long suite runs these tests.
PLANTED = ["manual", "planted", "slow"]

def planted_tests(more = []):
    """Defines `planted_tests`: the PLANTED tests above the call, and `more`."""
    rules = native.existing_rules()
    native.test_suite(
        name = "planted_tests",
        tags = ["manual"],
        tests = [name for name in rules if "planted" in rules[name].get("tags", ())] + more,
        visibility = ["//tools:__subpackages__"],
    )

def check_patches(files):
    """Fails unless the rows of bugs.bzl name exactly these files, and each bug only once."""
    listed = [patch.file for bug in BUGS for patch in bug.patches]
    names = [bug.name for bug in BUGS]
    problems = (
        ["%s has no row" % file for file in files if file not in listed] +
        ["%s has a row, but does not exist" % file for file in listed if file not in files] +
        ["%s has several rows" % name for i, name in enumerate(names) if name in names[:i]]
    )
    if problems:
        fail("tools/mutants/bugs.bzl does not match testdata/mutants: " + "; ".join(problems))

def package_bugs():
    """Returns the rows of the bugs that the calling package tests."""
    return [bug for bug in BUGS if bug.package == native.package_name()]

def source_package(patch):
    """Returns the package of the file that a patch changes, such as "//raft/parts"."""
    return patch.source.split(":")[0]

def _compiling_packages():
    packages = {}
    for bug in BUGS:
        for patch in bug.patches:
            if packages.setdefault(source_package(patch), bug.package) != bug.package:
                packages[source_package(patch)] = _ROOT
    return packages

# For each library with bugs, the package that compiles it: the package that tests these bugs, or
# the root package if several do.
_COMPILED_IN = _compiling_packages()

def _library(package):
    """Returns the name of the library that `plant` builds from the sources of `package`."""
    return "planted_" + package[2:].replace("/", "_")

def _apply(patch):
    """Defines `<name>_source`, a copy of the patch's source file with the patch applied."""
    label = "//testdata/mutants:" + patch.file
    native.genrule(
        name = patch.name + "_source",
        testonly = True,
        srcs = [patch.source, label],
        outs = ["planted/%s/%s" % (patch.name, patch.source.split(":")[1])],
        cmd = ("cp $(location %s) $@ && chmod u+w $@ && " +
               "patch --quiet --fuzz=0 $@ $(location %s)") % (patch.source, label),
        message = "Planting " + patch.name,
    )

def plant():
    """Defines the libraries with bugs that the calling package compiles."""
    packages = {}
    for bug in BUGS:
        for patch in bug.patches:
            if _COMPILED_IN[source_package(patch)] == native.package_name():
                _apply(patch)
                files = packages.setdefault(source_package(patch), {})
                files.setdefault(patch.source, []).append(patch.name)
    for package, files in packages.items():
        changed = {}
        library = _library(package)
        original = _LIBRARIES.get(package, "%s:%s" % (package, package.split("/")[-1]))
        for file, names in files.items():
            base = file.split(":")[1]
            merged = "merged/%s/%s" % (library, base)
            native.genrule(
                name = "%s_%s" % (library, base),
                testonly = True,
                srcs = [file] + [":%s_source" % name for name in names],
                outs = [merged],
                cmd = "python3 $(location //tools/mutants:merge.py) $@ $(location %s)" % file +
                      "".join([" %s=$(location :%s_source)" % (n, n) for n in names]),
                message = "Merging planted bugs of " + file,
                tools = ["//tools/mutants:merge.py"],
            )
            changed[merged] = base
        unit(
            name = library + "_unit",
            testonly = True,
            changed = changed,
            of = original + "_unit",
            tags = ["manual"],
        )
        cc_library(
            name = library,
            testonly = True,
            srcs = [":%s_unit" % library],
            alwayslink = True,
            tags = ["manual"],
            visibility = ["//tools/mutants:__subpackages__"],
            **with_precompiled(
                _PRECOMPILED.get(package, "standard"),
                {"deps": [original, "//tools/mutants:planted"]},
            )
        )

def _planted_libraries(bugs):
    """Returns the labels of the libraries that contain these bugs."""
    labels = {}
    for bug in bugs:
        for patch in bug.patches:
            package = _COMPILED_IN[source_package(patch)]
            prefix = "" if package == native.package_name() else "//" + package
            labels["%s:%s" % (prefix, _library(source_package(patch)))] = None
    return labels.keys()

def _planted_first(label):
    return (":planted_" not in label, label)

def planted_binary(name, bugs, deps, **kwargs):
    """Defines a program that contains `bugs`. RAREGISTRY_PLANTED activates one of them."""
    cc_binary(
        name = name,
        testonly = True,
        tags = ["manual"],
        deps = sorted(_planted_libraries(bugs) + deps, key = _planted_first),
        **kwargs
    )

def mutant(name, bugs, tool = "simulate"):
    """Defines `<tool>_<name>`, which is //tools:<tool> with `bugs`. The bug `name` is active."""
    cc_binary(
        name = "%s_%s" % (tool, name),
        testonly = True,
        tags = ["manual"],
        deps = _planted_libraries(bugs) + [_MAINS[tool]],
    )

def bug_test(bug, script, binary, args, size):
    """Defines `<bug>_test`, which runs `script` with `binary` and `args` while `bug` is active."""
    sh_test(
        name = bug.name + "_test",
        size = size,
        srcs = [script],
        args = ["$(location %s)" % binary] + args,
        data = [binary],
        env = {"RAREGISTRY_PLANTED": bug.name},
        tags = PLANTED,
    )

def _table_row(bug):
    """Returns the fields of the class Bug in simulator.py."""
    row = dict(
        name = bug.name,
        package = bug.package,
        patches = [patch.file for patch in bug.patches],
        checkers = bug.checkers,
        flags = bug.flags,
        failing = bug.name,
        passing = "",
    )
    if not bug.hides:
        return row
    hidden = [other for other in BUGS if other.name == bug.hides][0]
    both = "%s,%s" % (hidden.name, bug.name)
    row["flags"] = hidden.flags
    if bug.checkers:
        return dict(row, failing = both)
    return dict(row, checkers = hidden.checkers, failing = hidden.name, passing = both)

def _bug_table(ctx):
    ctx.actions.write(ctx.outputs.out, json.encode([_table_row(bug) for bug in BUGS]))

bug_table = rule(_bug_table, attrs = {"out": attr.output()}, doc = "Writes bugs.bzl as JSON.")

def evidence_test():
    """Defines `evidence_test`, which runs the seeds and scenarios of the calling package's bugs."""
    python_test(
        name = "evidence_test",
        size = "large",
        main = "//tools/mutants:evidence.py",
        args = ["--jobs=1", "--package=" + native.package_name()],
        data = [
            "//testdata/mutants:seeds.txt",
            "//testdata/scenarios",
            "//testdata/scenarios/names",
            "//tools/mutants:simulator",
        ],
        tags = PLANTED,
    )
