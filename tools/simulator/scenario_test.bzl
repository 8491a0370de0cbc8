"""Runs scenario files as a test. See docs/fault-suites.md."""

load("@raregistry_rules//:defs.bzl", "sh_test")

_SIMULATE = str(Label("//tools:simulate"))

def scenario_test(name, srcs, seeds = None, size = "medium", **kwargs):
    """Fails if a run does not end as expected, or if a fault does not strike as written.

    Args:
      name: the name of the test.
      srcs: the scenario files.
      seeds: a range such as "1..20". By default, each file runs with its own seed.
      size: the size of the test.
      **kwargs: further attributes of sh_test.
    """
    if not srcs:
        fail("%s: `srcs` has no scenario file" % name)
    sh_test(
        name = name,
        size = size,
        srcs = [str(Label("//tools/simulator:scenario_test.sh"))],
        args = ["$(rootpaths %s)" % label for label in [_SIMULATE] + srcs] +
               (["--seeds=%s" % seeds] if seeds else []),
        data = [_SIMULATE] + srcs,
        **kwargs
    )
