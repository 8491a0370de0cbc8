"""Feeds Prometheus and a proxy's file as docs/live.md, the third argument, says."""

import json
import pathlib
import re
import subprocess
import sys
import tempfile
import urllib.request

import skip
from cluster import until
from http_case import HttpCase, main
from ports import free_ports

PROMETHEUS = """
scrape_configs:
  - job_name: web
%s    relabel_configs:
      - source_labels: [__meta_raregistry_key]
        target_label: key
"""


def block_with(text):
    page = pathlib.Path(sys.argv[3]).read_text(encoding="utf-8")
    return next(one for one in re.findall(r"(?m)(?:^    .*\n)+", page) if text in one)


class DiscoveryTest(HttpCase):
    def setUp(self):
        self.registry = "services"
        self.ok("PUT", "registries/services?kind=unique")
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.session = self.new_session()
        self.addCleanup(self.cluster.ask, "DELETE", f"sessions/{self.session}")

    def register(self, key, value):
        self.ok("PUT", f"names/{self.registry}/{key}?session={self.session}", value)

    def run_in_background(self, *words):
        with (self.directory / "errors").open("w") as errors:
            process = subprocess.Popen(words, cwd=self.directory, stderr=errors)
        self.addCleanup(process.wait)
        self.addCleanup(process.kill)
        return process

    def test_prometheus_discovers_the_addresses(self):
        target = f"127.0.0.1:{self.cluster.http['2']}"
        self.register("web/a", target)
        self.register("web/%FF", f"localhost:{self.cluster.http['2']}")
        self.register("web/starting", "not yet")
        self.register("db/a", "127.0.0.1:1")
        self.assertEqual(self.ok("GET", "names/unused?output=prometheus"), [])
        port = self.cluster.http["1"]
        config = PROMETHEUS % block_with("http_sd").replace("7280", str(port))
        (self.directory / "prometheus.yml").write_text(config)
        address = f"127.0.0.1:{free_ports(1)[0]}"
        self.run_in_background(
            skip.program("prometheus"),
            "--config.file=prometheus.yml",
            "--storage.tsdb.path=data",
            f"--web.listen-address={address}",
        )

        def targets():
            try:
                with urllib.request.urlopen(f"http://{address}/api/v1/targets") as page:
                    found = json.load(page)["data"]["activeTargets"]
            except OSError:
                return {}
            return {one["labels"]["key"]: one["labels"]["instance"] for one in found}

        until(targets)
        self.assertEqual(targets().keys(), {"web/a", "web%2F%FF"})
        self.assertEqual(targets()["web/a"], target)

    def test_a_file_follows_the_addresses_and_outlasts_an_outage(self):
        file, runs = self.directory / "servers.conf", self.directory / "runs"
        self.register("web/evil", "a:1; include /etc/passwd; server b:2")
        empty = "server 127.0.0.1:1 down;\n"
        nginx = self.directory / "nginx"
        fails_once = "[ -e tried ] || { : >tried; exit 1; }"
        nginx.write_text(f"#!/bin/sh\n{fails_once}\ncat servers.conf >>runs\n")
        nginx.chmod(0o755)
        programs = f"{self.directory}:{pathlib.Path(sys.argv[2]).absolute().parent}"
        watch = self.run_in_background(
            *("env", f"RAREGISTRY_ENDPOINTS={self.cluster.endpoints}"),
            *(f"PATH={programs}:/usr/bin:/bin", "sh", "-c"),
            "exec " + block_with("--write").strip(),
        )
        until(lambda: runs.exists() and runs.read_text() == empty)
        self.assertIn("skipped web/evil", (self.directory / "errors").read_text())
        for number in range(10, 30):
            self.register(f"web/{number}", f"web:{number}")
        expected = "".join(f"server web:{number};\n" for number in range(10, 30))
        until(lambda: runs.read_text().endswith(expected))
        self.assertLess(runs.read_text().count("web:10;"), 10)
        for node in "123":
            self.cluster.end(node)
        file.unlink()
        with self.assertRaises(subprocess.TimeoutExpired):
            watch.wait(9)  # Its request fails meanwhile.
        until(file.exists)
        self.assertEqual(file.read_text(), expected)
        for node in "123":
            self.cluster.start(node)
        self.ok("DELETE", f"sessions/{self.session}")
        until(lambda: file.read_text() == empty)
        until(lambda: runs.read_text().endswith(empty))
        watch.terminate()
        self.assertEqual(watch.wait(), -15)


if __name__ == "__main__":
    main()
