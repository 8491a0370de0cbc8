"""Two browsers bid in examples/auction behind nginx, while its processes are killed.

Arguments: registryctl and the auction. The test prints the time of the failover.
OUTAGE_SECONDS in the environment prolongs the time for which all processes are down.
"""

import http.client
import json
import os
import pathlib
import resource
import socket
import subprocess
import sys
import tempfile
import time
import unittest

from browser import Browser
from cluster import TIMEOUT, until
from ports import free_ports
from reverse_proxy import ReverseProxy

REGISTRYCTL, AUCTION = sys.argv[1:3]
DEFAULTS = "server { listen 7280; location / { proxy_pass http://10.0.0.1:7280; } }"


def listens(port):
    with socket.socket() as probe:
        return probe.connect_ex(("127.0.0.1", port)) == 0


class AuctionTest(unittest.TestCase):
    def setUp(self):
        ports = free_ports(9)
        self.web = ports[6:]
        self.environment = {
            "HOME": self.enterContext(tempfile.TemporaryDirectory()),
            "RAREGISTRY_CLUSTER": ",".join(
                f"{n + 1}=127.0.0.1:{ports[n]}/127.0.0.1:{ports[n + 3]}"
                for n in range(3)
            ),
        }
        self.processes = [self.start(n) for n in range(3)]
        until(lambda: all(map(listens, self.web)))

    def start(self, n, **options):
        own = {"RAREGISTRY_NODE": str(n + 1), "RAREGISTRY_PROGRAM": str(n)}
        process = subprocess.Popen(
            [AUCTION, str(self.web[n])], env=self.environment | own, **options
        )
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def holders(self, *name):
        words = [REGISTRYCTL, "lookup", *name, "--output=json"]
        done = subprocess.run(words, env=self.environment, capture_output=True)
        found = json.loads(done.stdout or "{}").get("registrations", [])
        return [int(one["program"]) for one in found]

    def view(self, n):
        proxy = ReverseProxy("nginx", DEFAULTS, [self.web[n]])
        self.addCleanup(proxy.close)
        browser = Browser()
        self.addCleanup(browser.close)
        browser.open(f"http://{proxy.address()}/")
        browser.wait_for_text("#best", "No bids yet")
        return browser

    def bid(self, bidder, viewer, who, price):
        bidder.type("#who", who)
        bidder.type("#price", str(price))
        bidder.click("#bid")
        viewer.wait_for_text("#best", f"{price} from {who}")

    def test_viewers_see_each_others_bids_through_a_kill_and_an_outage(self):
        until(lambda: len(self.holders("lots.hosts", "host")) == 3)
        show = [REGISTRYCTL, "call", "lots", "clock", "--method=show"]
        subprocess.run(show, env=self.environment, check=True, capture_output=True)
        (host,) = self.holders("lots", "clock")
        first, second = (self.view(n) for n in range(3) if n != host)
        self.bid(first, second, "<b>Ann</b>", 10)
        self.bid(second, first, "Bob", 20)
        self.bid(first, second, "Ann", 21)
        second.click("#bid")
        second.wait_for_text("#problem", "bid more than 21")

        killed = time.monotonic()
        self.processes[host].kill()
        self.bid(second, first, "Bob", 30)
        self.bid(first, second, "Ann", 40)
        print(f"both bids were seen {time.monotonic() - killed:.2f} s after the kill")

        for process in self.processes:
            process.kill()
            process.wait()
        for browser in (first, second):
            browser.wait_for_status("/events/", 502)
            self.assertEqual(browser.text("#state"), "Reconnecting…")
        first.click("#bid")
        first.wait_for_text("#problem", "unreachable")
        time.sleep(float(os.environ.get("OUTAGE_SECONDS", 0)))
        restarted = time.monotonic()
        self.processes = [self.start(n) for n in range(3)]
        for browser in (first, second):
            # The lot's timer keeps running, so a slow machine finds the lot sold.
            browser.wait("/Open|Sold/.test(document.querySelector('#state').innerText)")
            self.assertEqual(browser.text("#best"), "40 from Ann")
        print(f"both recovered {time.monotonic() - restarted:.2f} s after the restart")
        second.type("#price", "50")
        second.click("#bid")
        first.wait("/50 from Bob|Sold/.test(document.body.innerText)")
        print("the first viewer then saw", first.text("#best"))

        first.open(first.evaluate("location.origin") + "/?lot=" + "x" * 5000)
        first.wait_for_text("#state", "Updates have stopped")
        self.assertEqual(first.errors + second.errors, [])

    def stream(self):
        link = http.client.HTTPConnection("127.0.0.1", self.web[0], TIMEOUT)
        self.addCleanup(link.close)
        link.request("GET", "/events/quiet")
        return link

    def test_a_viewer_waits_for_a_free_descriptor_and_then_gets_heartbeats(self):
        # A node without a majority writes nothing, and so needs no descriptor.
        for process in self.processes:
            process.kill()
            process.wait()
        process = self.start(0, stderr=subprocess.PIPE, text=True)
        self.addCleanup(process.stderr.close)
        until(lambda: listens(self.web[0]))
        with self.stream().getresponse() as response:
            self.assertEqual(response.readline(), b"event: waiting\n")
        limits = resource.prlimit(process.pid, resource.RLIMIT_NOFILE)
        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, (3, limits[1]))
        link = self.stream()
        until(lambda: "auction: cannot accept" in process.stderr.readline())

        def sleeps():
            words = pathlib.Path(f"/proc/{process.pid}/status").read_text().split()
            return int(words[words.index("voluntary_ctxt_switches:") + 1])

        before = sleeps()
        until(lambda: sleeps() >= before + 10)  # A spinning loop never sleeps.
        resource.prlimit(process.pid, resource.RLIMIT_NOFILE, limits)
        with link.getresponse() as response:
            self.assertIn(b"event: heartbeat\n", response)


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
