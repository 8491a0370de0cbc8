"""The history of names on a real cluster, through registryctl and HTTP."""

import http.client
import json
import socket
import subprocess
import time
import unittest

from cluster import REGISTRYCTL, freeze, until
from machines import Machines


class HistoryTest(Machines):
    def spawn(self, *words):
        command = self.first_node_ctl(*words)
        process = subprocess.Popen(command, stdout=subprocess.PIPE, text=True)
        self.enterContext(process)
        self.addCleanup(process.kill)
        return process

    def hold(self, key, ttl="60s"):
        holder = self.spawn("register", "r", key, "v", "--hold", f"--ttl={ttl}")
        holder.stdout.readline()
        return holder

    def get(self, path):
        return json.loads(until(lambda: self.request("1", "GET", path)))

    def removal(self, key, node="1"):
        def removals():
            flags = [f"--endpoints={self.cluster.endpoints_of(node)}", "--output=json"]
            command = [REGISTRYCTL, *flags, "history", "r", key]
            page = json.loads(subprocess.run(command, capture_output=True).stdout)
            changes = page["changes"] if page.get("node") == f"n{node}" else []
            return [change for change in changes if "cause" in change]

        return until(removals)[0]

    def test_a_frozen_holder(self):
        traces = self.root / "traces"
        self.create_cluster(record=traces)
        holder = self.hold("job", ttl="2s")
        self.assertIn("registryctl", self.ctl("list", "r", "--holders"))
        self.assertIn("registryctl", self.ctl("lookup", "r", "job", "--holders"))
        self.assertNotIn("PROGRAM", self.ctl("list", "r"))
        before = time.time() * 1000
        freeze(holder)
        change = self.removal("job")
        self.assertEqual(change["registration"]["machine"], socket.gethostname())
        times = [self.removal("job", node)["time_ms"] or 0 for node in "123"]
        self.assertTrue(before <= max(times) <= time.time() * 1000, times)
        table = self.ctl("history", "r", "job")
        self.assertRegex(table, "unregistered +job .* expired +lease_ran_out")
        self.assertIn("has the changes after revision 0", table)
        self.await_output("123"[times.index(max(times))], "lease expired: names=1")

        self.kill("3")
        subprocess.run(["tools/replay", *traces.glob("n3-*")], check=True)
        self.start("3")
        self.assertEqual(self.removal("job", "3"), change | {"time_ms": None})
        self.assertNotIn("lease expired", self.output("3"))

    def test_causes(self):
        self.create_cluster()
        self.hold("exit").terminate()
        for key in ("release", "end", "force", "close"):
            until(
                lambda: self.request(
                    "1",
                    "PUT",
                    f"/v1/names/r/{key}?session=session-of-the-{key}&ttl=60s",
                )
            )
        self.request(
            "1", "DELETE", "/v1/names/r/release?session=session-of-the-release"
        )
        self.request("1", "DELETE", "/v1/names/r/force?force=true")
        self.request("1", "DELETE", "/v1/sessions/session-of-the-close")
        held = "/v1/names/r/hold?session=session-of-the-hold&ttl=60s&hold"
        link = http.client.HTTPConnection(self.http_address("1"))
        link.request("PUT", held)
        with link.getresponse() as response:
            response.read1()
        link.close()
        registration = self.get("/v1/history/r/end")["changes"][0]["registration"]
        self.ctl("end-session", str(registration["session"]))
        for key, expected in {
            "exit": ("exited", "session_ended"),
            "close": ("exited", "session_ended"),
            "hold": ("disconnected", "session_ended"),
            "release": ("released", "unregistered"),
            "force": ("evicted", "taken_away"),
            "end": ("evicted", "session_ended"),
        }.items():
            change = self.removal(key)
            self.assertEqual((change["cause"], change["reason"]), expected, key)

    def test_pages_and_a_watch_agree(self):
        self.create_cluster()
        names = self.root / "names.csv"
        rows = "".join(f"r,k{n},v\n" for n in range(1500))
        names.write_text("registry,key,value\n" + rows)
        self.ctl("import", str(names))
        registration = self.get("/v1/history/r")["changes"][0]["registration"]
        self.ctl("end-session", str(registration["session"]))

        def events(changes):
            return [(c["revision"], c["event"], c["key"]) for c in changes]

        whole = json.loads(self.ctl("history", "r", "--limit=9999", "--output=json"))
        self.assertEqual(len(whole["changes"]), 3000)
        paged, page = [], {"more": True, "next_from": 0}
        while page["more"]:
            page = self.get(f"/v1/history/r?limit=700&from={page['next_from']}")
            paged += events(page["changes"])
        self.assertEqual(paged, events(whole["changes"]))
        watch = self.spawn("watch", "r", f"--after={paged[-1][0]}", "--output=json")
        watched = events(json.loads(watch.stdout.readline()) for _ in range(2999))
        self.assertEqual(watched, paged[-2::-1])
        self.assertEqual(self.spawn("watch", "r", "--after=999999").wait(), 2)
        self.assertEqual(self.spawn("history", "missing").wait(), 1)
        self.assertIsNone(self.request("1", "GET", "/v1/history/r/k1?prefix=k"))
        self.assertIn("history", self.ctl("--help"))


if __name__ == "__main__":
    unittest.main(buffer=True)
