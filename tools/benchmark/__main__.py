"""The entry point, both for Bazel and for `python3 tools/benchmark`."""

import pathlib
import sys

if __name__ == "__main__":
    tools = pathlib.Path(__file__).absolute().parents[1]
    sys.path[:1] = [str(tools), str(tools / "acceptance/harness")]
    from benchmark import cli

    sys.exit(cli.main(sys.argv[1:]))
