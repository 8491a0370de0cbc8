"""Commands and streams that keep running must say when they are not current."""

import contextlib
import pathlib
import subprocess
import unittest

from cluster import Cluster, until

STALE, CURRENT = "the names are not current", "the names are current again"


class OutagesTest(unittest.TestCase):
    def setUp(self) -> None:
        self.cluster = Cluster(ctl_timeout=None)
        self.addCleanup(self.cluster.close)
        self.cluster.ctl("--timeout=60s", "create", "r", "--kind=unique")
        self.processes: dict[pathlib.Path, subprocess.Popen[bytes]] = {}

    def start(self, *words: str) -> pathlib.Path:
        """Starts registryctl, and returns the file that gets all of its output."""
        output = self.cluster.directory / f"output{len(self.processes)}"
        with output.open("w") as file:
            process = subprocess.Popen(
                self.cluster.ctl_command(*words),
                stdin=subprocess.PIPE,
                stdout=file,
                stderr=file,
            )
        self.processes[output] = self.enterContext(process)
        self.addCleanup(process.kill)
        return output

    def expect(self, text: str, *outputs: pathlib.Path) -> None:
        until(lambda: all(text in output.read_text() for output in outputs))

    def test_a_lost_majority_and_a_hung_command_are_reported(self) -> None:
        hung = self.start("watch", "r", "--run=echo started; cat")
        holder = self.start("run", "r", "web", "a:1", "--", "cat")
        waiter = self.start("wait", "later", "web")
        printers = [self.start("watch", "r"), self.start("watch", "r", "--after=0")]
        file = self.cluster.directory / "addresses"
        writer = self.start("watch", "r", f"--write={file}")
        self.expect("started", hung)
        self.expect("there is no registry", waiter)
        self.expect("a:1", *printers)
        until(file.exists)
        link = self.cluster.send("GET", "changes/r?output=stream")
        stream = self.enterContext(contextlib.closing(link)).getresponse()
        followers = [hung, waiter, writer, *printers]

        for node in "23":
            self.cluster.end(node)
        self.expect(STALE, *followers)
        self.expect("web may no longer be registered", holder)
        until(lambda: not stream.readline())
        self.cluster.start("2")
        self.expect(CURRENT, *followers)
        self.expect("web is registered again", holder)
        for output in followers:
            self.assertEqual(output.read_text().split(CURRENT)[0].count(STALE), 1)

        self.expect("is still running after 30 s", hung)
        command_input = self.processes[hung].stdin
        assert command_input is not None
        command_input.close()
        self.expect("the slow command has ended", hung)


if __name__ == "__main__":
    unittest.main()
