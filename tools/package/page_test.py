"""Follows a page of the manual as a reader would, and compares the output.

Arguments: the page, then the arguments of install.py.

Each indented block of the page must be one of these:
- A transcript. Its first line may name its terminals ("# Terminal 2"). "$ " starts a
  command, which continues on indented lines or in a here-document. "^C" and "^D" are
  keys. Other lines are the expected output, in which "..." matches anything.
- Code from a file in examples/, in which a line "..." marks an omission.
- The commands that build and test the project, which cannot run inside a test.
- The search for a planted bug, whose output //tools/mutants:commands_test checks.

The commands run as written, with two exceptions: /tmp is a temporary directory, and
./bazelw is a script that installs the programs that Bazel has already built.
"""

import os
import pathlib
import re
import shlex
import subprocess
import sys
import tempfile
import unittest

import ports
import skip
from terminal import PROMPT, Terminal

KEYS = {"^C": "\x03", "^D": "\x04"}
BUILD_AND_TEST = {
    "./bazelw run //:demo",
    "./bazelw test //sim/...",
    "./bazelw test //...",
}
# What differs from run to run. Both the page and the real output are rewritten.
VARYING = [
    (r"(?<![\d.])\d+:\d+\b", "PROCESS"),
    (r"\b(revision|token) \d+", r"\1 N"),
    (r"\b[0-9a-f]{12}(?=  |$)", "DIGEST"),
    (r"(^|(?<=  ))\d+(?=  )", "N"),  # a numeric column
    (r"\b(leader|follower) +n\d", "ROLE LEADER"),
    (r"peer=\S+", "peer=ADDRESS"),
    (r'(?<=value )"[^"]*"|\S+\[\d+\] on \S+', "HOLDER"),  # host name and pid
    (r" +", " "),
]


def blocks(page):
    found = re.findall(r"(?<=\n\n)(?:    .*\n|\n(?=    ))+", page)
    return [[line[4:] for line in block.splitlines()] for block in found]


def matches(shown, printed):
    for pattern, replacement in VARYING:
        shown = re.sub(pattern, replacement, shown)
        printed = re.sub(pattern, replacement, printed)
    return re.fullmatch(".*".join(map(re.escape, shown.split("..."))), printed)


def steps(lines):
    """The lines of a transcript, with each multi-line command joined into one."""
    joined = []
    for line in lines:
        last = joined[-1] if joined else ""
        in_document = "<<'EOF'" in last and not last.endswith("\nEOF")
        if last.startswith("$ ") and (in_document or line.startswith(" ")):
            joined[-1] += "\n" + line
        else:
            joined.append(line)
    return joined


def examples(pattern):
    return [path.read_text() for path in pathlib.Path("examples").glob(pattern)]


def is_excerpt(lines, source):
    parts = "\n".join(line.strip() for line in lines).split("\n...\n")
    text = "\n".join(line.strip() for line in source.splitlines())
    return re.search(".*".join(map(re.escape, parts)), text, re.S)


class Reader:
    """Types into one terminal, and checks every line that the terminal prints."""

    def __init__(self, terminal, tmp):
        self.terminal = terminal
        self.tmp = tmp
        self.skipping = False
        self.at_prompt = False

    def expect(self, shown):
        while True:
            printed = self.terminal.read_line().replace(self.tmp, "/tmp/")
            print("   ", printed, flush=True)
            if matches(shown, printed):
                self.skipping = False
                return
            if not self.skipping or printed == PROMPT:
                raise AssertionError(f"expected {shown!r}, but got {printed!r}")

    def finish_command(self):
        if not self.at_prompt:
            self.expect(PROMPT)
        self.at_prompt = True

    def follow(self, step):
        if step.startswith("$ "):
            self.finish_command()
            print(step, flush=True)
            self.terminal.type(step[2:].replace("/tmp/", self.tmp) + "\n")
            self.at_prompt = False
            if "./bazelw" in step:
                # Other terminals need the programs, and the page omits this output.
                self.skipping = True
                self.expect("bazelw succeeded")
        elif step in KEYS:
            self.terminal.type(KEYS[step])
        elif step == "...":
            self.skipping = True
        else:
            self.expect(step)


class PageTest(unittest.TestCase):
    def setUp(self):
        self.tmp = self.enterContext(tempfile.TemporaryDirectory()) + "/"
        self.checkout = pathlib.Path(self.tmp, "checkout")
        self.checkout.mkdir()
        here = pathlib.Path.cwd()
        for name in ["examples", "net"]:
            (self.checkout / name).symlink_to(here / name)
        (self.checkout / "bazel-bin").symlink_to(here)
        install = shlex.join(["python3", "tools/package/install.py", *INSTALL_ARGS])
        (self.checkout / "bazelw").write_text(
            f'#!/bin/sh -e\ncd {shlex.quote(str(here))}\ncase "$*" in\n'
            f'"run //:install -- "*) shift 3; {install} "$@" ;;\n'
            '"build //examples:programs") ;;\n'
            "*) exit 1 ;;\nesac\necho bazelw succeeded\n"
        )
        (self.checkout / "bazelw").chmod(0o755)
        self.readers = {}

    def reader(self, number):
        if number not in self.readers:
            environment = {"PATH": os.environ["PATH"], "HOME": self.tmp}
            environment["PYTHONDONTWRITEBYTECODE"] = "1"
            terminal = Terminal(self.checkout, environment)
            self.addCleanup(terminal.close)
            self.readers[number] = Reader(terminal, self.tmp)
        return self.readers[number]

    def test_every_block(self):
        sources = examples("*.cc") + examples("*.proto")
        for lines in blocks(PAGE.read_text()):
            if lines[0].startswith("$ ./bazelw run //tools/mutants:find "):
                continue
            if lines[0].startswith("# Terminal"):
                numbers = re.findall(r"\d", lines.pop(0))
            elif lines[0].startswith("$ "):
                numbers = ["1"]
            else:
                if {line.split("#")[0].strip() for line in lines} - BUILD_AND_TEST:
                    found = any(is_excerpt(lines, source) for source in sources)
                    self.assertTrue(found, f"this code is not in examples/: {lines}")
                continue
            for number in numbers:
                print(f"# Terminal {number}")
                for step in steps(lines):
                    self.reader(number).follow(step)
        self.assertTrue(self.readers, "the page has no transcript")
        for reader in self.readers.values():
            reader.finish_command()

    def test_a_complete_program_equals_its_example(self):
        for lines in blocks(PAGE.read_text()):
            if lines[0].startswith("#include"):
                programs = [text[text.index("#include") :] for text in examples("*.cc")]
                self.assertIn(lines, [program.splitlines() for program in programs])


def isolate_network():
    """The pages use fixed ports, which must not reach a cluster of the developer."""
    if "PAGE_TEST_ISOLATED" in os.environ:
        return
    os.environ["PAGE_TEST_ISOLATED"] = "1"
    script = 'PATH=$PATH:/usr/sbin ip link set lo up && exec "$@"'
    for flags in (["--net"], ["--net", "--map-root-user"]):
        command = ["env", "unshare", *flags, "sh", "-c", script, "sh"]
        if subprocess.run([*command, "true"], capture_output=True).returncode == 0:
            os.execvp("env", [*command, sys.executable, *sys.argv])
    with skip.for_whole_file():
        ports.take_turn()


if __name__ == "__main__":
    isolate_network()
    PAGE = pathlib.Path(sys.argv[1])
    INSTALL_ARGS = sys.argv[2:]
    unittest.main(argv=sys.argv[:1])
