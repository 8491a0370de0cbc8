"""Two browsers bid in examples/auction, and the lot's host is killed.

Arguments: registryctl and the auction. The test prints the time of the failover.
"""

import json
import socket
import subprocess
import sys
import tempfile
import time
import unittest

from browser import Browser
from cluster import until
from ports import free_ports

REGISTRYCTL, AUCTION = sys.argv[1:3]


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

    def start(self, n):
        own = {"RAREGISTRY_NODE": str(n + 1), "RAREGISTRY_PROGRAM": str(n)}
        process = subprocess.Popen(
            [AUCTION, str(self.web[n])], env=self.environment | own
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
        browser = Browser()
        self.addCleanup(browser.close)
        browser.open(f"http://127.0.0.1:{self.web[n]}/")
        browser.wait_for_text("#best", "No bids yet")
        return browser

    def bid(self, bidder, viewer, who, price):
        bidder.type("#who", who)
        bidder.type("#price", str(price))
        bidder.click("#bid")
        viewer.wait_for_text("#best", f"{price} from {who}")

    def test_viewers_see_each_others_bids_through_a_kill(self):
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
        self.assertEqual(first.errors + second.errors, [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
