"""A flight recording shows when a name moved, from whom, to whom and why."""

import datetime
import json
import os
import signal
import subprocess
import unittest

from cluster import freeze, until
from machines import Machines


def replay(*words):
    return subprocess.check_output(["tools/replay", *words], text=True)


def history(*words):
    lines = replay("--history=r/job", "--json", *words).splitlines()
    return [json.loads(line) for line in lines]


class IncidentTest(Machines):
    def stop_nodes(self):
        """A killed node would leave its recording in shared memory."""
        for node in self.running.values():
            node.end(signal.SIGTERM)

    def hold(self, program, machine, ttl):
        holder = subprocess.Popen(
            self.first_node_ctl("register", "r", "job", "private", "--hold")
            + [f"--ttl={ttl}"],
            env=dict(
                os.environ, RAREGISTRY_PROGRAM=program, RAREGISTRY_MACHINE=machine
            ),
            stdout=subprocess.PIPE,
        )
        self.enterContext(holder)
        self.addCleanup(holder.kill)
        holder.stdout.readline()
        return holder

    def test_a_frozen_holder(self):
        self.configure(recorder_mib=16)
        self.addCleanup(self.stop_nodes)
        self.create_cluster()
        freeze(self.hold("old", "host-a", "2s"))
        until(lambda: "expired" in self.ctl("history", "r", "job"))
        self.hold("new", "host-b", "60s")
        live = json.loads(self.ctl("history", "r", "job", "--output=json"))["changes"]
        self.ctl("debug", "dump")
        traces = sorted(self.root.rglob("*-asked.trace"))

        recorded = history(*traces)
        self.assertEqual([c.get("cause") for c in recorded], [None, "expired", None])
        for change, expected in zip(recorded, reversed(live), strict=True):
            del expected["time_ms"]
            self.assertEqual({key: change[key] for key in expected}, expected)
        self.assertRegex(
            replay("--history=r/job", *traces),
            r"UTC .*\(old on host-a\) loses the name: expired \(lease_ran_out\)\n"
            r".*UTC .*\(new on host-b\) gets the name",
        )
        self.assertRegex(
            replay("--story", *traces),
            r"r/job moves from \S+ \(old on host-a\) to \S+ \(new on host-b\)",
        )
        self.assertNotIn("private", str(history("--redact", *traces)))
        self.assertEqual(subprocess.call(["tools/replay", "--history=r/x", *traces]), 3)

        # The times come from the trace, whatever its file is called.
        loss_ms = history(traces[0])[1]["time_ms"]
        trace = traces[0].rename(self.root / "20260301-120307-killed.trace")
        self.assertEqual(history(trace)[1]["time_ms"], loss_ms)
        start = datetime.datetime.fromtimestamp(loss_ms / 1e3 - 0.5).astimezone()
        self.assertEqual(history(f"--from={start}", trace)[0]["cause"], "expired")


if __name__ == "__main__":
    unittest.main(buffer=True)
