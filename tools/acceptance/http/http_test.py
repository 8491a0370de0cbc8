"""Tests the HTTP API with the requests that curl and browsers send.

Arguments: registryd, registryctl, docs/http.md, examples/call_by_name,
docs/reference/http-api.md.
"""

import contextlib
import http.client
import json
import os
import pathlib
import re
import socket
import subprocess
import sys
import tempfile
import threading
import time
import unittest
import urllib.error
import urllib.request

from cluster import Cluster, until
from ports import wait_for_turn

REGISTRYD, REGISTRYCTL = (os.path.abspath(path) for path in sys.argv[1:3])
SERVER = os.path.abspath(sys.argv[4])
NAMES = """{"registry":"s","kind":"unique"}
{"registry":"s","key":"web/1","value":"10.0.0.1:80"}
{"registry":"s","key":"web/2","value":"10.0.0.2:80\\nserver evil"}
{"registry":"s","key":"web/3","value":3}
"""


class PageTest(unittest.TestCase):
    """The documented commands print the documented output, except for revisions."""

    def test_first_commands_of_the_guide(self):
        self.check_first_commands(sys.argv[3])

    def test_first_commands_of_the_reference(self):
        self.check_first_commands(sys.argv[5])

    def check_first_commands(self, path):
        page = pathlib.Path(path).read_text()
        block = re.search(r"(?:^    .*\n+)+", page, re.M).group()
        commands = re.findall(r"^    \$ (.*)\n((?:    [^$].*\n+)*)", block, re.M)
        self.assertGreater(len(commands), 5)
        self.addCleanup(os.close, wait_for_turn())
        with tempfile.TemporaryDirectory() as directory:
            member = subprocess.Popen(
                [REGISTRYD],
                env={"XDG_DATA_HOME": directory},
                stdout=subprocess.PIPE,
                text=True,
            )
            self.addCleanup(member.stdout.close)
            self.addCleanup(member.wait)
            self.addCleanup(member.kill)
            ready = next(line for line in member.stdout if line.startswith("ready "))
            at = dict(word.split("=", 1) for word in ready.split()[1:])
            # A PUT needs fewer revisions until the node has applied this version.
            metrics = ["curl", "-s", f"{at['http']}/metrics"]
            until(lambda: b"cluster_version 6\n" in subprocess.check_output(metrics))
            env = {
                "PATH": f"{os.path.dirname(REGISTRYCTL)}:{os.environ['PATH']}",
                "RAREGISTRY_ENDPOINTS": at["client"],
            }
            for command, printed in commands:
                command = command.replace("localhost:7280", at["http"])
                if command.startswith("export "):
                    words = ["/bin/bash", "-c", command + "; env -0"]
                    set_by_it = subprocess.check_output(words, env=env, text=True)
                    all_set = set_by_it.strip("\0").split("\0")
                    env = dict(one.split("=", 1) for one in all_set)
                    continue
                words = ["/bin/bash", "-c", f"exec {command} --no-progress-meter 2>&1"]
                wanted = printed.split()
                with subprocess.Popen(words, env=env, stdout=subprocess.PIPE) as run:
                    output = []
                    for line in run.stdout:
                        output += line.decode().split()
                        if " -N " in command and len(output) >= len(wanted):
                            run.kill()  # these responses do not end
                number = r'(revision":|session":|modified":|token":|retry: |id: )\d+'
                same = [
                    re.sub(number, r"\1N", " ".join(one)) for one in (output, wanted)
                ]
                self.assertEqual(same[0], same[1], command)


class HttpTest(unittest.TestCase):
    def setUp(self):
        self.members = Cluster(REGISTRYD, REGISTRYCTL)
        self.addCleanup(self.members.close)
        self.http, self.ctl = self.members.http, self.members.ctl
        self.end = self.members.end
        self.ctl("import", "-", text=NAMES)

    def connect(self, node):
        return http.client.HTTPConnection("localhost", self.http[node], timeout=30)

    def ask(self, path, node="1", method="GET", body=None, **headers):
        connection = self.connect(node)
        with contextlib.closing(connection):
            named = {name.replace("_", "-"): value for name, value in headers.items()}
            connection.request(method, path, body, headers=named)
            response = connection.getresponse()
            return response.status, response.headers, response.read().decode()

    def get(self, path, node="1"):
        status, _, body = self.ask(path, node)
        self.assertEqual(status, 200, body)
        return json.loads(body)

    def wait_for(self, path, node, status):
        deadline = time.monotonic() + 30
        while (response := self.ask(path, node))[0] != status:
            self.assertLess(time.monotonic(), deadline, response)
            time.sleep(0.05)
        return response[2]

    def test_names(self):
        held = self.get("/v1/names/s/web%2F1", "2")["registrations"]
        self.assertEqual([one["value"] for one in held], ["10.0.0.1:80"])
        status, headers, body = self.ask("/v1/names/s?prefix=web&output=value", "3")
        # A line break in a value could inject a line into a generated nginx.conf.
        self.assertEqual((status, body), (200, "10.0.0.1:80\n3\n"))
        self.assertEqual(headers["Raregistry-Left-Out"], "1")
        self.assertEqual(headers["Raregistry-Node"], "n3")
        keys, path = [], "/v1/names/s?limit=2"
        while path:
            page = self.get(path)
            keys += [one["key"] for one in page["registrations"]]
            path = page["next"]
        self.assertEqual(keys, ["web/1", "web/2", "web/3"])
        self.assertEqual(self.get("/v1/names/s?count")["count"], 3)
        self.assertEqual(self.get("/v1/registries")["registries"][0]["name"], "s")
        status, headers, body = self.ask("/v1/names/s/wbe?output=value")
        self.assertEqual((status, body), (404, ""))
        self.assertEqual(headers["Raregistry-Error"], "not_found")
        kind = json.loads(self.ask("/v1/names/s/wbe")[2])["type"]
        self.assertIn("nobody holds", self.ask(kind)[2])
        self.assertEqual(self.ask("/v1/names/s/wbe", method="HEAD")[2], "")

    def test_lists_of_values_have_no_control_characters(self):
        for number, value in enumerate(["a\x9bb", "a\x85b", "a\u2028b", "\xa3\u2026"]):
            self.ctl("register", "s", f"text/{number}", value, "--ttl=60s")
        _, headers, body = self.ask("/v1/names/s?prefix=text/&output=value")
        self.assertEqual((body, headers["Raregistry-Left-Out"]), ("\xa3\u2026\n", "3"))

    def start_lock_script(self):
        """Its `report` prints the token. A child ignores SIGTERM and reads input."""
        page = pathlib.Path(sys.argv[3]).read_text()
        blocks = re.findall(r"(?:^    .*\n)+", page, re.M)
        script = next(block for block in blocks if "renew()" in block)
        script = script.replace("localhost:7280", f"localhost:{self.http['1']}")
        programs = self.enterContext(tempfile.TemporaryDirectory())
        report = pathlib.Path(programs, "report")
        report.write_text('#!/bin/sh\ntrap "" TERM; cat <&3 & echo $1; wait; exit 7')
        report.chmod(0o755)
        run = self.enterContext(
            subprocess.Popen(
                ["sh", "-c", f'exec 3<&0; PATH="{programs}:$PATH"\n{script}'],
                stdin=subprocess.PIPE,
                stdout=subprocess.PIPE,
            )
        )
        self.addCleanup(run.kill)
        return run

    def test_the_lock_script_waits_its_turn_and_releases_the_lock(self):
        first = self.start_lock_script()
        token = int(first.stdout.readline())
        (holder,) = self.get("/v1/names/locks/nightly")["registrations"]
        self.assertEqual(holder["revision"], token)
        second = self.start_lock_script()
        until(lambda: '"session"' in self.ask("/v1/queue/locks/nightly")[2])
        first.stdin.close()
        self.assertGreater(int(second.stdout.readline()), token)
        second.stdin.close()
        self.assertEqual((first.wait(), second.wait()), (7, 7))
        self.assertEqual(self.ask("/v1/names/locks/nightly")[0], 404)

    def test_the_lock_script_stops_its_work_when_the_session_ends(self):
        run = self.start_lock_script()
        run.stdout.readline()
        (holder,) = self.get("/v1/names/locks/nightly")["registrations"]
        self.ctl("end-session", str(holder["session"]))
        self.assertNotEqual(run.wait(timeout=30), 0)
        self.assertEqual(run.stdout.read(), b"")  # The child of `report` has ended too.

    def test_the_lock_script_stops_its_work_and_releases_the_lock_on_sigterm(self):
        run = self.start_lock_script()
        run.stdout.readline()
        run.terminate()
        self.assertEqual((run.wait(timeout=30), run.stdout.read()), (1, b""))
        self.assertEqual(self.ask("/v1/names/locks/nightly")[0], 404)

    def test_members(self):
        status = self.get("/v1/status", "2")
        self.assertEqual((status["node"], len(status["members"])), ("n2", 3))
        self.assertEqual(len(self.get("/v1/members")["members"]), 3)
        new = "/v1/members/4?learner&peer=127.0.0.1:1&client=127.0.0.1:2"
        status, _, body = self.ask(new, method="PUT")
        self.assertEqual(status, 200, body)
        members = json.loads(body)["members"]
        self.assertEqual(members[3]["client_address"], "127.0.0.1:2")
        self.assertEqual(self.ask("/v1/members/n4", method="DELETE")[0], 200)
        self.assertEqual(len(self.get("/v1/members", "3")["members"]), 3)
        leads = json.loads(self.ask("/v1/transfer?to=3", method="POST")[2])
        self.assertEqual(leads, {"leader": "n3"})
        for path, words in (
            ("/v1/members/4?peer=127.0.0.1:1", "client=ADDRESS"),
            ("/v1/members/4?peer=127.0.0.1&client=x", "peer: "),
            ("/v1/members/four", "is not a node"),
            ("/v1/members/4?pear=x", "peer"),
        ):
            status, _, body = self.ask(path, method="PUT")
            self.assertEqual(status, 400)
            self.assertIn(words, body)

    def test_keys(self):
        keys = self.get("/v1/keys/s?prefix=web/")["keys"]
        self.assertEqual(sorted(keys), ["web/1", "web/2", "web/3"])
        held = self.get("/v1/names/s/web%2F1")["registrations"][0]
        process = f"{held['session']}:{held['process']}"
        self.assertIn("web/1", self.get(f"/v1/keys/s?process={process}")["keys"])

    def test_changes(self):
        before = self.get("/v1/names/s")["revision"]
        stream = self.connect("3")
        self.addCleanup(stream.close)
        stream.request("GET", f"/v1/changes/s?output=stream&after={before}")
        events = stream.getresponse()
        self.assertEqual(events.headers["Content-Type"], "text/event-stream")
        self.assertRegex(events.readline() + events.readline(), rb"^retry: \d+\n\n$")
        self.ctl("update", "s", "web/1", "--set=10.0.0.9:80")
        polled = self.get(f"/v1/changes/s?after={before}&wait=30s", "2")
        self.assertEqual([one["key"] for one in polled["changes"]], ["web/1"])
        seen = events.readline().decode().removeprefix("id: ").strip()
        body = json.loads(events.readline().decode().removeprefix("data: "))
        self.assertEqual(body, polled["changes"][0])
        self.assertGreaterEqual(int(seen), body["revision"])
        # A browser that reconnects to any node sends the last ID that it has seen.
        self.ctl("update", "s", "web/3", "--add=1")
        again = self.connect("1")
        self.addCleanup(again.close)
        again.request(
            "GET",
            f"/v1/changes/s?after={before}",
            headers={"Accept": "text/event-stream", "Last-Event-ID": seen},
        )
        events = again.getresponse()
        for _ in ("retry", "", "id"):
            events.readline()
        body = json.loads(events.readline().decode().removeprefix("data: "))
        self.assertEqual((body["key"], body["registration"]["value"]), ("web/3", 4))

    def write(self, method, path, body=None, node="1"):
        status, _, text = self.ask("/v1/" + path, node, method, body)
        return status, json.loads(text)

    def test_heartbeats(self):
        mine = "names/s/me?session=11111111-aaaa"
        status, first = self.write("PUT", f"{mine}&ttl=30s", "10.0.0.5:80")
        self.assertEqual((status, first["ttl_ms"], first["held"]), (200, 30000, False))
        revision = self.get("/v1/registries")["revision"]
        # The first member knows the session by now, and writes nothing.
        for _ in range(3):
            self.assertEqual(self.write("PUT", mine, "10.0.0.5:80"), (status, first))
        self.assertEqual(self.get("/v1/registries")["revision"], revision)
        for node in "23":
            self.assertEqual(self.write("PUT", mine, "10.0.0.5:80", node), (200, first))
        taken = self.write("PUT", "names/s/me?session=22222222-bbbb&ttl=1s", "x", "2")
        self.assertEqual((taken[0], taken[1]["error"]), (409, "already_registered"))
        self.assertEqual(taken[1]["holder"], first["registration"])
        other = "names/s/me?session=22222222-bbbb"
        self.assertEqual(self.write("DELETE", other)[1]["error"], "not_owner")
        for removed in (1, 0):
            end = self.write("DELETE", "sessions/11111111-aaaa")
            self.assertEqual(end[1]["removed"], removed)
        # A lock that renews without ttl must not open a new session.
        for node in "123":
            status, gone = self.write("PUT", mine, "10.0.0.5:80", node)
            self.assertEqual((status, gone["error"]), (409, "session_expired"))
        # Another member opens the session again; the first has to find that out.
        again = self.write("PUT", f"{mine}&ttl=30s", "10.0.0.5:80", "2")
        self.assertEqual(self.write("PUT", mine, "10.0.0.5:80", "1"), again)

    def test_counts_once(self):
        path = "names/counters/visits"
        made = self.write(
            "PUT", f"{path}?session=11111111-aaaa&ttl=9s&create=unique&integer", "41\n"
        )
        self.assertEqual(made[1]["registration"]["value"], 41)
        add = f"{path}?add=1&session=11111111-aaaa&sequence=1"
        responses = [self.write("POST", add, node=node) for node in "123"]
        self.assertEqual(responses[0][1]["previous"], 41)
        self.assertEqual(responses, responses[:1] * 3)
        # The first request creates the counter, and is counted.
        new = "names/hits/all?add=1&create&session=11111111-aaaa&sequence=2"
        sums = [self.write("POST", new, node=node)[1] for node in "123"]
        self.assertEqual([one["registration"]["value"] for one in sums], [1, 1, 1])
        again = self.write("PUT", f"{path}?session=11111111-aaaa&create=duplicate", "x")
        self.assertEqual((again[0], again[1]["error"]), (409, "kind_mismatch"))

    def hold(self, path, node):
        connection = self.connect(node)
        connection.request("PUT", f"/v1/{path}", "me")
        response = connection.getresponse()
        return connection, response, json.loads(response.readline())

    def test_held_by_a_connection(self):
        first, _, body = self.hold("names/locks/nightly?hold&create=unique", "1")
        self.assertTrue(body["held"])
        self.assertEqual(self.ask("/v1/names/locks/nightly?hold", "2", "PUT")[0], 409)
        waits = threading.Thread(target=first.close)
        waits.start()  # the next waiter gets the lock immediately
        second, _, body = self.hold("names/locks/nightly?hold&wait=30s", "2")
        waits.join()
        third, response, _ = self.hold("names/s/mine?session=33333333-cccc&hold", "3")
        self.ctl("unregister", "locks", "nightly", "--force")
        self.ctl("unregister", "s", "mine", "--force")
        # The holder must not mistake the end of the stream for a normal release.
        with self.assertRaises(http.client.IncompleteRead):
            response.read()
        second.close()
        third.close()

    def test_comes_back_to_another_member(self):
        path = "names/s/mine?session=33333333-cccc&hold&ttl=30s"
        old, _, first = self.hold(path, "1")
        new, _, second = self.hold(path, "2")
        self.assertEqual(second["registration"], first["registration"])
        before = self.get("/v1/registries")["revision"]
        old.close()  # the end that the first member logs does nothing
        deadline = time.monotonic() + 30
        while self.get("/v1/registries")["revision"] == before:
            self.assertLess(time.monotonic(), deadline)
        kept = self.write("PUT", "names/s/mine?session=33333333-cccc", "me")
        self.assertEqual(kept[1]["registration"], first["registration"])
        new.close()

    def test_leader_is_killed(self):
        mine = "names/s/me?session=11111111-aaaa&ttl=30s"
        first = self.write("PUT", mine, "x")
        held, _, _ = self.hold("names/s/held?hold", "3")
        status = json.loads(self.ctl("status", "--output=json"))
        leader = next(
            one["node"][1] for one in status["endpoints"] if one.get("role") == "leader"
        )
        self.end(leader)
        for node in sorted(set("123") - {leader}):
            self.assertEqual(self.write("PUT", mine, "x", node), first)
        # A name held through the killed node remains until its lease expires.
        self.assertEqual(len(self.get("/v1/names/s/held", node)["registrations"]), 1)
        held.close()

    def test_calls_a_server(self):
        self.assertEqual(self.ask("/v1/calls/counters/visits")[0], 405)
        nobody = self.ask("/v1/calls/counters/visits", "1", "POST", "x")
        self.assertEqual(nobody[0], 404)
        self.assertIn("is not a server", self.ask("/v1/calls/s/web/1", "1", "POST")[2])
        server = subprocess.Popen(
            [SERVER, "serve"], env={"RAREGISTRY_ENDPOINTS": self.members.endpoints}
        )
        self.addCleanup(server.wait)
        self.addCleanup(server.kill)
        self.get("/v1/names/counters/visits?wait=60s")
        for count in "123":
            output = self.ask("/v1/calls/counters/visits", count, "POST", "one more")
            self.assertEqual(output[::2], (200, count))
        longest = self.ask("/v1/calls/counters/visits", "1", "POST", "x" * 1_000_000)
        self.assertEqual(longest[::2], (200, "3"))

    def test_health(self):
        self.assertEqual(self.ask("/livez")[::2], (200, "ok\n"))
        self.wait_for("/readyz", "1", 200)
        newest = self.get("/v1/names/s")["revision"]
        self.get(f"/v1/names/s/web/1?at_least={newest}")  # this member has it now
        self.end("2")
        self.end("3")
        self.assertIn("no_leader: ", self.wait_for("/readyz", "1", 503))
        self.assertEqual(self.ask("/livez")[0], 200)
        self.assertIn("\nraregistry_quorum_margin -1\n", self.ask("/metrics")[2])
        # Without a majority, the node can serve only stale reads.
        self.assertEqual(self.ask("/v1/names/s/web/1")[0], 503)
        self.assertEqual(self.ask("/v1/names/s/web/1?at_least=0")[0], 200)

    def test_pages_of_others(self):
        path = "/v1/registries"
        for headers, status in (
            ({"Host": "registry.example.com"}, 200),
            ({"Host": "Registry.Example.com:443"}, 200),
            ({"Host": "evil.example.com"}, 421),
            ({"Origin": "http://evil.example.com"}, 403),
            ({"Origin": "null"}, 403),
            ({"Sec_Fetch_Site": "cross-site"}, 403),
            ({"Sec_Fetch_Site": "same-origin"}, 200),
        ):
            with self.subTest(headers=headers):
                self.assertEqual(self.ask(path, **headers)[0], status)
        self.assertEqual(self.ask("/readyz", Host="10.0.0.7.probe")[0], 200)
        other = {"method": "DELETE", "Sec_Fetch_Site": "cross-site"}
        self.assertEqual(self.ask("/v1/registries/s", **other)[0], 403)
        self.assertEqual(self.ask(path, method="PATCH")[0], 405)

    def test_limits(self):
        digits = self.ask("/v1/names/s/k?session=123456789&ttl=1s", method="PUT")
        self.assertIn("only of digits", digits[2])
        with socket.create_connection(("localhost", self.http["1"])) as client:
            client.sendall(b"GET / HTTP/1.1\r\nX: " + b"x" * 20000)
            self.assertIn(b" 431 ", client.recv(100))
        for listen, plaintext, code in (("0.0.0.0:0", "", 2), ("x", "", 2)):
            run = subprocess.run(
                [
                    REGISTRYD,
                    "--data_dir=none",
                    "--node=1",
                    "--cluster_token=t",
                    "--cluster=1=a:1/a:2",
                    f"--http_listen={listen}",
                    f"--plaintext={plaintext}",
                ],
                capture_output=True,
                text=True,
                check=False,
            )
            self.assertEqual(run.returncode, code)
            self.assertIn("http_listen", run.stderr)


class UpgradeTest(unittest.TestCase):
    def test_half_way(self):
        """Reads work, and a write reports what is missing."""
        members = Cluster(REGISTRYD, REGISTRYCTL, "cluster_version = 2\n")
        self.addCleanup(members.close)
        members.ctl("import", "-", text=NAMES)
        self.assertEqual(members.get("/v1/names/s?count")["count"], 3)
        url = f"http://localhost:{members.http['1']}/v1/names/s/new?hold"
        request = urllib.request.Request(url, b"x", method="PUT")
        with self.assertRaises(urllib.error.HTTPError) as refused:
            urllib.request.urlopen(request)
        self.addCleanup(refused.exception.close)
        self.assertEqual(refused.exception.code, 503)
        self.assertIn("newer cluster version", json.load(refused.exception)["title"])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
