"""The script and the nginx settings of docs/reference/proxies.md, in a browser.

Arguments: that page, and examples/users.
"""

import pathlib
import re
import subprocess
import sys
import unittest

from browser import Browser
from cluster import Cluster
from reverse_proxy import ReverseProxy

PAGE, USERS = sys.argv[1:3]


def block(language: str) -> str:
    page = pathlib.Path(PAGE).read_text(encoding="utf-8")
    (text,) = re.findall(f"```{language}\n(.*?)```", page, re.DOTALL)
    return str(text)


class EventSourceTest(unittest.TestCase):
    def test_the_script_reconnects_after_a_bad_gateway(self) -> None:
        cluster = Cluster(size=1)
        self.addCleanup(cluster.close)
        environment = {"RAREGISTRY_ENDPOINTS": cluster.endpoints}
        host = subprocess.Popen([USERS], env=environment, stdin=subprocess.PIPE)
        self.addCleanup(self.enterContext(host).kill)
        proxy = ReverseProxy("nginx", block("nginx"), [cluster.http["1"]] * 3)
        self.addCleanup(proxy.close)
        browser = Browser()
        self.addCleanup(browser.close)
        cluster.ctl("call", "users", "ann", "Ann", "--method=set")
        browser.open(f"http://{proxy.address()}/ui/")
        browser.evaluate("var shown, show = (text) => { shown = text; };" + block("js"))
        browser.wait("shown == 'Ann'")

        cluster.end("1")
        browser.wait_for_status("output=stream", 502)
        self.assertEqual(browser.evaluate("shown"), "Reconnecting…")
        cluster.start("1")
        cluster.ctl("call", "users", "ann", "Anna", "--method=set")
        browser.wait("shown == 'Anna'")
        self.assertEqual(browser.errors, [])


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
