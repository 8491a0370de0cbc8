"""Planted bugs: product code that a patch has changed.

The product carries no mutation switches. `planted` applies a patch to a copy of the
file that it touches. `plant` compiles the libraries of these files once more, with all
the bugs in them (merge.py), each asleep. `mutant` links a tool with such libraries
before the true ones, so that the linker never takes those, and wakes one bug: the one
that the program is named after. A patch that no longer applies fails the build of
`//...` and is to be refreshed.

Checkers are blinded in the same way: a mutant whose checker is broken as well must
survive the seeds in which the checker found it.
"""

load("@rules_cc//cc:defs.bzl", "cc_binary", "cc_library")
load("//tools/tidy:python_test.bzl", "python_test")
load("//tools/unity_build:unit.bzl", "unit", "with_precompiled")

# Of a tool, the library that has its main function.
MAINS = {
    "model_check": "//tools/model:main",
    "registryd": "//tools/server:main",
    "simulate": "//tools/simulator:main",
}

# Of a package with bugs, the header of //tools/unity_build that its sources include.
PRECOMPILED = {
    "//net/library": "replica",
    "//registry/actors": "client",
    "//registry/calls": "client",
    "//registry/client": "client",
    "//registry/enrollment": "protocol",
    "//registry/names": "client",
    "//registry/node": "protocol",
    "//registry/program": "client",
    "//registry/recovery": "protocol",
    "//registry/replica": "replica",
    "//registry/http_api": "client",
    "//registry/state": "protocol",
    "//sim/checkers": "replica",
    "//sim/workloads/names": "replica",
}

# The libraries with bugs that do not have the name of their package.
LIBRARIES = {"//net/library": "//net/library:without_member"}

# The tags of a test that builds planted bugs. Only .ci/run needs to wait for these.
PLANTED = ["manual", "planted", "slow"]

def planted_tests(more = []):
    """Defines `planted_tests`: the PLANTED tests above the call, and `more`."""
    rules = native.existing_rules()
    native.test_suite(
        name = "planted_tests",
        tags = ["manual"],
        tests = [name for name in rules if "planted" in rules[name].get("tags", ())] + more,
        visibility = ["//tools/mutants:__pkg__"],
    )

def planted(name, file, patch):
    """Defines `<name>_source`: `file` with `patch` applied.

    The true one is in the library that has the name of its folder.

    Args:
      name: of the patch.
      file: the label of the source that the patch touches.
      patch: the label of the patch.
    """
    native.genrule(
        name = name + "_source",
        testonly = True,
        srcs = [file, patch],
        outs = ["planted/%s/%s" % (name, file.split(":")[1])],
        cmd = ("cp $(location %s) $@ && chmod u+w $@ && " +
               "patch --quiet --fuzz=0 $@ $(location %s)") % (file, patch),
        message = "Planting " + name,
    )

def _library(file):
    """The name of what `plant` makes of the package of a file."""
    return "planted_" + file.split(":")[0][2:].replace("/", "_")

def plant(patches, checkers = {}):
    """Compiles each package that has bugs, with all of them.

    Args:
      patches: {name of what was `planted`: the label of the source}.
      checkers: likewise, but `planted` as `without_<name>`.
    """
    packages = {}
    broken = [("without_" + name, file) for name, file in checkers.items()]
    for name, file in patches.items() + broken:
        packages.setdefault(file.split(":")[0], {}).setdefault(file, []).append(name)
    for package, files in packages.items():
        changed = {}
        library = _library(package + ":")
        original = LIBRARIES.get(package, "%s:%s" % (package, package.split("/")[-1]))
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
                PRECOMPILED.get(package, "standard"),
                {"deps": [original, "//tools/mutants:planted"]},
            )
        )

def planted_libraries(files):
    """Labels of what to link before everything else, to have bugs in these files."""
    libraries = {":" + _library(file): None for file in files}
    return libraries.keys()

def mutant(name, patches, tool = "simulate"):
    """Defines `<tool>_<name>`: //tools:<tool> with one bug.

    Args:
      name: of the bug.
      patches: {name of what was `planted`: the label of the source}. Those whose name
        is that of the bug, but for what follows a `-`, are awake.
      tool: which tool of //tools.
    """
    cc_binary(
        name = "%s_%s" % (tool, name),
        testonly = True,
        tags = ["manual"],
        deps = planted_libraries(patches.values()) + [MAINS[tool]],
    )

def blinded(name, patches, checker, file):
    """Defines `simulate_<name>_without_<checker>`: it cannot see the bug.

    Args:
      name: of the bug.
      patches: {name of what was `planted` for it: the label of the source}.
      checker: name of the patch that breaks the checker, `planted` as
        `without_<checker>`.
      file: the label of the checker's source.
    """
    mutant(
        "%s_without_%s" % (name, checker),
        dict(patches, **{"without_" + checker: file}),
    )

def _command(name, main, binaries, args, test, srcs = [], **kwargs):
    words = (["--sound=$(location //tools:simulate)"] + args +
             ["$(location %s)" % binary for binary in binaries])
    data = srcs + binaries + ["//tools:simulate"]
    if test:
        python_test(
            name = name,
            testonly = True,
            main = main,
            args = words,
            data = data,
            tags = PLANTED,
            **kwargs
        )
    else:
        native.sh_binary(
            name = name,
            testonly = True,
            srcs = ["//tools/tidy:python_test.sh"],
            args = ["$(location %s)" % main] + words,
            data = [main] + data,
            **kwargs
        )

def mutant_suite(name, mutants, args = [], test = False, **kwargs):
    """A command (or test) that sweeps seeds until each mutant is found."""
    binaries = [":simulate_" + m for m in mutants]
    _command(name, "mutants.py", binaries, args, test, **kwargs)

def blinded_suite(name, pairs, args = [], test = False, **kwargs):
    """A command (or test): each mutant is found, and not without its checker.

    Args:
      name: of the command.
      pairs: {mutant: checker}, each `blinded`.
      args: before the binaries.
      test: whether it is a test.
      **kwargs: of the rule.
    """
    binaries = []
    for mutant_name, checker in pairs.items():
        binaries += [
            ":simulate_" + mutant_name,
            ":simulate_%s_without_%s" % (mutant_name, checker),
        ]
    _command(
        name,
        "blinded.py",
        binaries,
        args,
        test,
        srcs = ["mutants.py"],
        **kwargs
    )
