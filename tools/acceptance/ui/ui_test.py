"""Uses the status page of a real cluster.

Arguments: registryd, registryctl, examples/users and actor_app.
"""

import concurrent.futures
import contextlib
import http.server
import itertools
import re
import signal
import subprocess
import sys
import threading
import time
import unittest
import urllib.error
import urllib.parse
import urllib.request

from browser import Browser
from cluster import Cluster, freeze, until

MARKUP = "</td><img src=x onerror=document.title=1>//../&a=#%+"


class ClusterCase(unittest.TestCase):
    def setUp(self):
        self.cluster = Cluster(sys.argv[1], sys.argv[2])
        self.addCleanup(self.cluster.close)
        self.cluster.ctl("create", "r", "--kind=unique")
        metrics = self.cluster.metrics
        until(lambda: all(metrics(n).get("cluster_version", 0) >= 4 for n in "123"))
        self.leader, self.other, self.node = self.cluster.roles()
        self.origin = f"http://localhost:{self.cluster.http[self.node]}"


class RoutesTest(ClusterCase):
    def test_a_link_from_another_site_opens_the_page_under_a_strict_policy(self):
        for path in ("/ui", "/ui/", "/ui/main.js"):
            request = urllib.request.Request(self.origin + path)
            request.add_header("Sec-Fetch-Site", "cross-site")
            with urllib.request.urlopen(request) as response:
                policy = response.headers["Content-Security-Policy"]
            self.assertIn("default-src 'none'", policy)
            self.assertNotRegex(policy, r"unsafe|[*:]")

    def test_a_follower_reports_a_frozen_member_and_its_return(self):
        def report():
            cluster = self.cluster.get("/v1/cluster", self.node)
            member = cluster["members"][int(self.other) - 1]
            return cluster["quorum_margin"], member["problems"], member.get("lag")

        process = self.cluster.nodes[self.other].process
        freeze(process)
        until(lambda: report() == (0, ["unreachable"], None))
        process.send_signal(signal.SIGCONT)
        until(lambda: report() == (1, [], 0))


class PageTest(ClusterCase):
    browser: Browser

    @classmethod
    def setUpClass(cls):
        cls.browser = Browser()
        cls.addClassCleanup(cls.browser.close)

    def tearDown(self):
        self.browser.open("about:blank")
        requests, self.browser.requests = self.browser.requests, []
        errors, self.browser.errors = self.browser.errors, []
        self.assertEqual(errors, [])
        for method, url in requests:
            self.assertEqual(method, "GET")
            self.assertTrue(url.startswith(self.origin + "/"), url)

    def open(self, fragment=""):
        self.browser.open(f"{self.origin}/ui#{fragment}")

    def see(self, selector, text):
        self.browser.wait_for_text(selector, text)

    def register(self, key, value="v", **more):
        fields = {"registry": "r", "key": key, "session": "a-session", "ttl": "10m"}
        path = "names?" + urllib.parse.urlencode(fields | more)
        until(lambda: self.cluster.ask("PUT", path, value, node=self.node)[0] == 200)

    def test_works_under_a_path_prefix_in_a_browser_without_abort_signal_any(self):
        node = self.origin

        class Proxy(http.server.BaseHTTPRequestHandler):
            def do_GET(self):
                try:
                    response = urllib.request.urlopen(node + self.path[len("/a/b") :])
                except urllib.error.HTTPError as error:
                    response = error
                with response:
                    self.send_response_only(response.status)
                    self.send_header("Content-Type", response.headers["Content-Type"])
                    self.end_headers()
                    self.wfile.write(response.read())

        proxy = http.server.ThreadingHTTPServer(("127.0.0.1", 0), Proxy)
        threading.Thread(target=proxy.serve_forever, daemon=True).start()
        self.addCleanup(proxy.server_close)
        self.addCleanup(proxy.shutdown)
        self.origin = f"http://localhost:{proxy.server_port}/a/b"
        for number, path in enumerate(("ui", "ui/")):
            self.browser.open(f"{self.origin}/{path}#registry=r")
            self.see("#title", "Registries")
            self.browser.evaluate("delete AbortSignal.any")
            self.register(f"key-{number}")
            self.see("#view", f"key-{number}")

    def test_paging_search_and_a_live_change(self):
        for index in range(60):
            self.register(f"key-{index:02}")
        self.open()
        self.browser.click("#view a")
        self.see("#view", "key-49")
        self.assertNotIn("key-50", self.browser.text("#view"))
        self.browser.click("[rel=next]")
        self.see("#view td", "key-50")
        self.browser.click("[rel=prev]")
        self.see("#view td", "key-00")
        self.browser.type("#search", "key-57")
        self.see("#view td", "key-57")
        self.register("key-570", "new-value")
        self.see("#view", "new-value")

    def test_markup_and_binary_keys_stay_text(self):
        self.register(MARKUP, MARKUP, program=MARKUP, machine=MARKUP)
        self.register(b"\xff\x00", str(2**62 + 1), integer="")
        self.open("registry=r")
        self.browser.click("#view a")
        for part in ("#title", "#holders td", "#holders code", "#timeline"):
            self.see(part, MARKUP)
        self.assertFalse(self.browser.evaluate("!!document.querySelector('main img')"))
        self.browser.resize(360, 700)
        self.addCleanup(self.browser.resize, 1200, 800)
        self.assertLessEqual(self.browser.evaluate("document.body.scrollWidth"), 360)
        self.open("registry=r")
        self.browser.click("#view tr:nth-child(2) a")
        self.see("#title", r"\xff\x00")
        self.see("#holders", str(2**62 + 1))

        for key in ["%3Cimg%3E"] + [f"%FF{index:02}" for index in range(50)]:
            self.cluster.ask("PUT", f"records/r/{key}", MARKUP)
        self.open("registry=r")
        self.browser.click("#view a[href*=records]")
        self.see("#view td", "<img>")
        self.see("#view code", MARKUP)
        self.assertFalse(self.browser.evaluate("!!document.querySelector('main img')"))
        self.browser.click("[rel=next]")
        self.see("#view td", r"\xff49")
        self.browser.type("#search", "<i")
        self.see("#view td", "<img>")

    def test_sessions_are_grouped_by_program(self):
        for n in "12":
            self.register(n, session=n + "-session", program=f"web[{n}]", machine=n)
        self.open("sessions")
        self.see("#view", "web")
        self.assertRegex(self.browser.text("#view"), r"web\s+2\s+2\s+1, 2")
        self.browser.click("#view a[href$=web]")
        self.see("#view", "web[2]")

    def test_actors_are_counted_by_host(self):
        hosts = {"registry": "r.hosts", "create": "duplicate"}
        for name in ("durable", "volatile", "idle"):
            self.register("host", session=f"{name}-entry", program=name, **hosts)
        for key in "ab":
            self.register(key, "actor", session="durable-entry")
        self.register("c", "actor", session="second-session", program="volatile")
        self.register("d", "actor", session="without-entry", program=MARKUP)
        self.register("e", "no actor", session="idle-entry")
        self.open()
        self.browser.click("#tab-actors")
        self.browser.click("#view a[href*=actors]")
        self.see("#view", MARKUP)
        self.assertEqual(
            " ".join(self.browser.text("#view tbody").split()),
            "durable – Accepting 2 50 % volatile – Accepting 1 25 %"
            f" idle – Accepting 0 0 % {MARKUP} – Leaving 1 25 %",
        )
        for name, entry in (
            ("durable", "1 durable methods=0123abcd stuck"),
            ("volatile", "2 volatile"),
            ("idle", f"3 {MARKUP} failing"),
        ):
            self.register("host", entry, session=f"{name}-entry", **hosts)
        for row, state in enumerate(("Stuck", "Unused", "Failing"), 1):
            self.see(f"#view tr:nth-child({row}) .bad", state)

    def test_messages_are_counted_and_their_errors_are_text(self):
        environment = {"RAREGISTRY_ENDPOINTS": self.cluster.endpoints}
        self.enterContext(
            subprocess.Popen([sys.argv[3]], env=environment, stdin=subprocess.PIPE)
        )
        self.cluster.ctl("wait", "users.hosts", "host")
        self.cluster.ctl("send", "users", "ann", "set", "--delay=1h")
        self.cluster.ctl("send", "users", "bob", MARKUP)
        self.open("actors=")
        self.see("#view td[data-label=Messages]", "2")
        self.see("#view td[data-label=Failing]", "1")
        self.browser.click("#view a[href*=users]")
        self.see("#view td[data-label=Method]", MARKUP)
        self.see("#view td[data-label=Error]", MARKUP)

        admin = self.cluster.administrator()
        allow = ("account", "allow", "anonymous", "--allow=read:*,write:users.hosts")
        self.cluster.ctl(*allow, secret=admin)
        self.see("#view", "needs the write permission")
        self.see("#state", "Live")

    def test_a_killed_leader_a_lost_majority_and_a_lost_node(self):
        self.open("registry=r")
        self.see("#leader", f"n{self.leader}")
        self.cluster.end(self.leader)
        self.see(f"#cluster tbody tr:nth-child({self.leader})", "Unreachable")
        self.register("after-the-election")
        self.see("#leader", f"n{self.cluster.roles()[0]}")
        self.see("#margin", "0")
        self.see("#warnings", f"n{self.leader}")
        self.see("#view:not(.stale)", "after-the-election")

        self.cluster.end(self.other)
        self.see("#margin", "-1")
        self.see("#alerts", "cluster has no leader")
        # In /v1/top, the less severe cause comes first.
        self.see("#warnings > .bad:first-child", "Critical: no_leader")
        self.see("#warnings > .warn", "Warning: unreachable")
        self.assertIn("Not current", self.browser.text("#view-alert"))
        self.see("#alerts", f"n{self.node} is not ready")

        self.cluster.start(self.other, sys.argv[1])
        self.see("#state", "Live")
        self.cluster.end(self.node)
        self.see("#alerts", "the node does not respond")
        self.see("#view.stale", "after-the-election")

    def test_three_name_views_in_an_outage_do_not_blame_the_node(self):
        def all_see(part, text):
            shown = f"view.document.getElementById('{part}')?.innerText"
            self.browser.wait(f"views.every(view => {shown}?.includes('{text}'))")

        self.open("registry=r&key=a")
        self.browser.evaluate("void (views = [window])")
        try:
            # Background tabs do not poll, and equal requests use one connection at a
            # time. Each view therefore has its own window and its own key.
            for key in "bc":
                script = f"void views.push(open('#registry=r&key={key}', '', 'popup'))"
                self.browser.call(
                    "Runtime.evaluate", expression=script, userGesture=True
                )
            all_see("state", "Live")
            self.cluster.end(self.leader)
            self.cluster.end(self.other)
            pages = "views.map(view => view.document.body.innerText).join()"
            # This covers two rounds of reads, which each wait 5 s for a leader.
            deadline = time.monotonic() + 12
            while time.monotonic() < deadline:
                text = self.browser.evaluate(pages)
                blame = f"(the node|n{self.node}) does not respond|is overdue"
                self.assertNotRegex(text, blame)
                time.sleep(0.1)
            all_see("alerts", "cluster has no leader")
        finally:
            self.browser.evaluate("views.slice(1).forEach(view => view.close())")

    def contend(self, machine, command):
        process = subprocess.Popen(
            [sys.argv[2], f"--endpoints={self.cluster.endpoints}", *command.split()],
            env={"RAREGISTRY_MACHINE": machine, "RAREGISTRY_PROGRAM": "backup"},
            stdin=subprocess.PIPE,
            stdout=subprocess.DEVNULL,
            stderr=subprocess.DEVNULL,
        )
        self.addCleanup(process.communicate)
        self.addCleanup(process.kill)
        return process

    def test_the_timeline_explains_why_a_frozen_holder_lost_its_lock(self):
        self.open("registry=locks&key=job")
        self.cluster.ctl("create", "locks", "--kind=unique")
        first = self.contend("host-a", "register locks job v --hold --ttl=3s")
        self.see("#holders", "backup on host-a")
        self.contend("host-b", "lock job -- /bin/cat")
        self.see("#queue", "backup on host-b")
        freeze(first)
        self.see("#holders", "backup on host-b")
        self.see("#queue", "Nobody is waiting")
        self.see(".timeline", "host-b")
        self.assertEqual(
            re.findall(r"(.+)\n[\d-]{10} [\d:]{8}", self.browser.text(".timeline")),
            [
                "backup on host-b acquired the name",
                "backup on host-a lost the name: its lease expired",
                "backup on host-a acquired the name",
            ],
        )

    def sign_in(self, secret):
        self.browser.type("#secret", secret)
        self.browser.click("#sign-in button")

    @contextlib.contextmanager
    def slow_calls(self, key, secret):
        """Keeps calling a slow handler of one room."""
        done = threading.Event()

        def call():
            while not done.is_set():
                words = ("call", "rooms", key, "900", "--method=sleep")
                self.cluster.ctl(*words, secret=secret)

        with concurrent.futures.ThreadPoolExecutor() as pool:
            calling = pool.submit(call)
            try:
                yield
            finally:
                done.set()
                calling.result()

    def test_a_warning_names_its_key_as_text_and_only_with_cluster_permission(self):
        admin = self.cluster.administrator()
        environment = {
            "RAREGISTRY_ENDPOINTS": self.cluster.endpoints,
            "RAREGISTRY_PROGRAM": "<img>private-host",
            "RAREGISTRY_SECRET": admin,
        }
        host = [sys.argv[4], "host"]
        self.enterContext(
            subprocess.Popen(host, env=environment, stdin=subprocess.PIPE)
        )
        self.cluster.ctl("wait", "rooms.hosts", "host")
        self.open()
        self.see("#state .good", "Live")
        evaluate = self.browser.evaluate

        with self.slow_calls("private\x1b[2J<img src=x>", admin):
            for part in ("#warnings", "#busiest-keys"):
                self.see(part, r"private\x1b[2J<img src=x>")
            self.see("#state .warn", "warning")
            self.see("#warnings .warn .note", "Remedy: ")
            self.see("#busiest-hosts", "<img>private-host")
            self.see("#busiest-clients", f"n{self.node} (HTTP)")
            self.assertFalse(evaluate("!!document.querySelector('main img')"))
            self.assertNotIn("\x1b", evaluate("document.body.textContent"))
            self.browser.resize(360, 700)
            self.addCleanup(self.browser.resize, 1200, 800)
            self.assertLessEqual(evaluate("document.body.scrollWidth"), 360)

            allow = ("account", "allow", "anonymous", "--allow=read:*")
            self.cluster.ctl(*allow, secret=admin)
            self.see("#busiest", "needs the cluster permission")
            # The nodes apply the change at different times.
            names = r"private|registryctl\S"  # The remedy names a command.
            self.browser.wait(f"!/{names}/.test(document.body.textContent)")
            self.see("#state .warn", "warning")
            self.assertNotRegex(str(self.cluster.get("/v1/top", self.node)), names)

        self.see("#state .good", "Live")
        # A loaded machine may cause a brief slow_disk at any time.
        self.browser.wait("!document.querySelector('#warnings').textContent")

    def test_charts_grow_and_leave_a_gap_for_an_outage(self):
        def count(chart, command):
            """JavaScript that counts a chart's steps ("h") or separate lines ("M")."""
            path = f"document.querySelector('#{chart} path')?.getAttribute('d')"
            return f"({path}?.split('{command}').length - 1 || 0)"

        def write_and_count():
            self.register("key", str(time.monotonic()))
            return self.browser.evaluate(count("commit_us", "h"))

        self.open()
        until(write_and_count)
        for chart in ("requests_per_second", "refused_per_second"):
            steps = self.browser.wait(count(chart, "h"))
            self.browser.wait(f"{count(chart, 'h')} > {steps}")

        self.cluster.end(self.node)
        self.see("#charts.stale #requests_per_second strong", "no data")
        lines = count("requests_per_second", "M")
        before = self.browser.evaluate(lines)
        self.cluster.start(self.node)
        self.browser.wait(f"{lines} > {before}")

    def test_a_chart_of_three_days_is_bounded_and_keeps_its_peak_and_gap(self):
        self.open()
        self.see("#title", "Registries")
        script = """import('/ui/charts.js').then(({ Series }) => {
          const series = new Series(), day = 86400;
          for (let n = 0; n < day; n++) series.add(n == 5000 ? 9 : 1, 1000);
          series.add(0, day * 1000);  // The tab was hidden.
          series.add(0, -day * 1000);  // The clock was set back.
          for (let n = 0; n < day; n++) series.add(0, 1000);
          return series.peaks;
        })"""
        peaks = self.browser.evaluate(script)
        self.assertLessEqual(len(peaks), 240)
        runs = [peak for peak, _ in itertools.groupby(peaks)]
        self.assertEqual(runs, [1, 9, 1, -1, 0])

    def test_accounts(self):
        self.register("team/key", "private-value")
        admin, ask = self.cluster.administrator(), self.cluster.ask
        ask("PUT", "accounts/team?allow=read:r:team/", secret=admin)
        secret = ask("POST", "accounts/team", secret=admin)[1]["secret"]
        ask("PUT", "accounts/anonymous?allow=none", secret=admin)
        until(lambda: ask("GET", "cluster", node=self.node)[0] == 401)

        self.open("registry=r")
        self.sign_in("wrong")
        self.see("#sign-in", "does not accept this secret")
        self.sign_in(secret)
        self.see("#view-alert", "search for their prefix")
        self.browser.type("#search", "team/")
        self.see("#view", "private-value")
        self.see("#state", "Live")
        kept = "JSON.stringify([location, localStorage, sessionStorage])"
        self.assertNotIn(secret, self.browser.evaluate(kept + " + document.cookie"))
        self.assertNotIn(secret, str(self.browser.requests))
        self.browser.click("#view a[href*=records]")
        self.see("#view-alert", "needs the write permission")
        self.browser.evaluate("history.back()")
        self.see("#view", "private-value")

        self.browser.click("#sign-out")
        self.see("#sign-in", "Enter the secret")
        self.assertNotIn("private", self.browser.evaluate("document.body.textContent"))


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1] + sys.argv[5:], verbosity=2)
