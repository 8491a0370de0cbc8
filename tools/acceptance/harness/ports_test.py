"""Tests that share a network get different ports, or take turns."""

import os
import select
import socket
import subprocess
import sys
import unittest

from ports import free_ports

TAKE_TURN = """
print('waiting')
with skip.for_whole_file():
    ports.take_turn([{0}])
node = socket.create_server(('127.0.0.1', {0}))
print('running')
"""


class PortsTest(unittest.TestCase):
    def start(self, code):
        """Runs `code` in a process that then waits for its input to end."""
        script = f"import ports, skip, socket, sys\n{code}\nsys.stdin.read()"
        test = subprocess.Popen(
            [sys.executable, "-u", "-c", script],
            env={name: os.environ[name] for name in ("PATH", "PYTHONPATH")},
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            bufsize=0,
        )
        self.enterContext(test)
        self.addCleanup(test.kill)
        return test

    def test_running_tests_get_different_ports(self):
        tests = [self.start("print(*ports.free_ports(1500))") for _ in range(3)]
        given = [port for test in tests for port in test.stdout.readline().split()]
        self.assertEqual(len(set(given)), 4500)

    def test_a_test_waits_until_the_previous_one_has_ended(self):
        code = TAKE_TURN.format(*free_ports(1))
        first = self.start(code)
        first.stdout.readline()
        self.assertEqual(first.stdout.readline(), b"running\n")
        second = self.start(code)
        second.stdout.readline()
        # This is longer than a test waits for another program.
        self.assertEqual(select.select([second.stdout], [], [], 2.5)[0], [])
        first.kill()
        self.assertEqual(second.stdout.readline(), b"running\n")

    def test_another_program_causes_a_skip_and_gets_no_connection(self):
        (port,) = free_ports(1)
        with socket.create_server(("127.0.0.1", port)) as node:
            output = self.start(TAKE_TURN.format(port)).communicate()[0].decode()
            self.assertIn(f"SKIPPED: needs the ports [{port}]", output)
            self.assertEqual(select.select([node], [], [], 0)[0], [])


if __name__ == "__main__":
    unittest.main()
