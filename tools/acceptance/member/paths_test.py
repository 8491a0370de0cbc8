"""C++ programs behind restarting proxies, and with the address of another cluster.

Arguments: the application, registryd and registryctl.
"""

import os
import signal
import socket
import subprocess
import sys
import tempfile
import unittest

from cluster import Cluster, freeze, until
from ports import free_ports
from proxy import Proxy
from reverse_proxy import ReverseProxy

APP, REGISTRYD, REGISTRYCTL = (os.path.abspath(path) for path in sys.argv[1:4])
HAPROXY_TCP = """
listen raregistry
    mode tcp
    option tcplog
    bind :7280
    server n1 10.0.0.1:7280
"""


class App(subprocess.Popen):
    """Its lease is an hour, so only a closed connection can release its names."""

    def ask(self, line):
        print(line, file=self.stdin, flush=True)
        return self.stdout.readline().strip()

    def do(self, *lines):
        for line in lines:
            result = self.ask(line)
            assert result == "ok", f"{line}: {result}"
        return self


class PathsTest(unittest.TestCase):
    def cluster(self, more="", size=1):
        cluster = Cluster(REGISTRYD, REGISTRYCTL, more, size)
        self.addCleanup(cluster.close)
        cluster.ctl("create", "r", "--kind=unique")
        return cluster

    def app(self, **settings):
        env = {f"RAREGISTRY_{key.upper()}": str(v) for key, v in settings.items()}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE}
        app = self.enterContext(App([APP], env=env, text=True, **pipes))
        self.addCleanup(app.kill)
        return app

    def relay(self, target, port=0):
        relay = Proxy(target, listen=("127.0.0.1", port))
        self.addCleanup(relay.close)
        return relay

    def frozen_holder(self, key, **settings):
        """It cannot register its name again, which would hide a release."""
        app = self.app(**settings).do("client", f"hold {key}", f"hold {key}2")
        freeze(app)
        return app

    def check_stop_of_proxy(self, cluster, address, stop):
        living = self.frozen_holder("living", endpoints=address)
        self.frozen_holder("early", endpoints=address, name_release="early")
        before = cluster.ask("GET", "names/r/living")[1]["registrations"]
        stop()
        until(lambda: cluster.ask("GET", "names/r/early")[0] == 404)
        self.app(endpoints=cluster.endpoints).do("client", "hold barrier")
        status, after = cluster.ask("GET", "names/r/living")
        self.assertEqual((status, after.get("registrations")), (200, before))
        return living

    def test_a_restarting_relay_releases_nothing_but_an_exit_does(self):
        cluster = self.cluster()
        relay = self.relay(cluster.clients["1"])
        living = self.check_stop_of_proxy(
            cluster, relay.endpoint, relay.close_connections
        )
        living.send_signal(signal.SIGCONT)
        living.stdin.close()
        self.assertEqual(living.wait(), 0)
        self.assertEqual(cluster.ask("GET", "names/r/living")[0], 404)

    def test_a_restarting_haproxy_releases_nothing(self):
        cluster = self.cluster()
        proxy = ReverseProxy("haproxy", HAPROXY_TCP, [cluster.clients["1"]])
        self.addCleanup(proxy.close)
        self.check_stop_of_proxy(cluster, proxy.address(), proxy.stop)

    def test_a_kill_releases_a_name_on_a_direct_path_or_by_the_setting(self):
        for more in ("", "name_release = early\n"):
            cluster = self.cluster(more)
            relay = self.relay(cluster.clients["1"])
            address = relay.endpoint if more else cluster.endpoints
            self.frozen_holder("killed", endpoints=address).kill()
            until(lambda c=cluster: c.ask("GET", "names/r/killed")[0] == 404)

    def test_an_unknown_name_release_gets_a_warning(self):
        cluster = self.cluster()
        for value in ("early", "Early"):
            env = {"RAREGISTRY_NAME_RELEASE": value}
            log = cluster.run_ctl("registries", env=env, text=True).stderr
            self.assertEqual("is ignored" in log, value == "Early", log)

    def test_restarting_relays_do_not_make_an_embedded_leader_look_killed(self):
        nodes = (1, 2, 3)
        front, back, client = ({n: free_ports(1)[0] for n in nodes} for _ in range(3))
        relays = {n: self.relay(back[n], front[n]) for n in nodes}
        entries = (f"{n}=127.0.0.1:{front[n]}/127.0.0.1:{client[n]}" for n in nodes)
        shared = {"cluster": ",".join(entries), "founding_wait_ms": 0}
        apps = {
            n: self.app(
                node=n,
                peer_listen=f"127.0.0.1:{back[n]}",
                data_dir=self.enterContext(tempfile.TemporaryDirectory()) + "/data",
                **shared,
            ).do("member", "client")
            for n in nodes
        }
        apps[3].do("wait", "hold living")
        ctl = [REGISTRYCTL, f"--endpoints=127.0.0.1:{client[1]}"]
        until(lambda: subprocess.call([*ctl, "transfer", "3"]) == 0)
        freeze(apps[3])
        relays[3].close()
        relays[1].close_connections()
        relays[2].close_connections()
        apps[1].do("hold after_election")
        # A new leader releases the names of a killed leader within 2.5 s.
        watch = [*ctl, "wait", "r", "living", "--gone", "--timeout=3s"]
        self.assertNotEqual(subprocess.call(watch), 0)
        apps[1].do("lookup living")

    def test_an_address_of_another_cluster_grants_no_held_name(self):
        own, other = self.cluster(size=2), self.cluster()  # The tokens are equal.
        self.app(endpoints=own.endpoints).do("client", "hold k")
        silent = self.enterContext(socket.create_server(("127.0.0.1", 0)))
        endpoints = f"{other.endpoints},{own.endpoints}"
        # A client begins at a random address.
        for more in [""] * 12 + [f",127.0.0.1:{silent.getsockname()[1]}"]:
            rival = self.app(endpoints=endpoints + more).do("client")
            self.assertIn("is already held", rival.ask("hold k"))

    def test_a_tie_names_both_clusters(self):
        first, second = self.cluster(), self.cluster()
        addresses = (first.endpoints, second.endpoints)
        first.endpoints = ",".join(addresses)
        first.await_refusal("is at %s; .* is at %s" % addresses)

    def test_nodes_without_a_leader_do_not_count(self):
        remains, own = self.cluster(size=4), self.cluster()
        remains.end("3")
        remains.end("4")
        for node in "12":
            until(lambda n=node: remains.metrics(n)["has_leader"] == 0)
        own.endpoints = remains.endpoints_of("12") + "," + own.endpoints
        own.ctl("lock", "k", "--", "true")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[3:])
