"""Real nodes form a cluster with the settings and probes of the Kubernetes example.

Arguments: the manifest, the Containerfile, registryd, registryctl.

The test stands in for the kubelet and for DNS. Each pod gets a network namespace, a
host name, its volumes and a read-only root. /etc/hosts has the Services' DNS records.
"""

import http.client
import itertools
import os
import pathlib
import re
import shutil
import subprocess
import sys
import tempfile
import time
import unittest

import needs
import yaml

MANIFEST, CONTAINERFILE, REGISTRYD, REGISTRYCTL = map(os.path.abspath, sys.argv[1:5])
OBJECTS = {
    (item["kind"], item["metadata"]["name"]): item
    for item in yaml.safe_load_all(pathlib.Path(MANIFEST).read_text())
}
SET = OBJECTS["StatefulSet", "raregistry"]
POD = SET["spec"]["template"]["spec"]
(CONTAINER,) = POD["containers"]
PORTS = {port["name"]: port["containerPort"] for port in CONTAINER["ports"]}
DOMAIN = f"{SET['metadata']['namespace']}.svc.cluster.local"
SERVICE = f"raregistry.{DOMAIN}"
IMAGE = pathlib.Path(CONTAINERFILE).read_text()
HOST_NUMBERS = itertools.count(2)


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("the condition did not become true")
        time.sleep(0.05)


def get(host, port, path):
    connection = http.client.HTTPConnection(host, port, timeout=30)
    try:
        connection.request("GET", path)
        return connection.getresponse().status
    except ConnectionError:
        return None
    finally:
        connection.close()


class Pod:
    """Each start gives the pod a new IP address, and keeps only its claimed volume."""

    def __init__(self, directory, ordinal):
        self.name = f"{SET['metadata']['name']}-{ordinal}"
        self.claims = directory / self.name
        self.address = None
        self.process = None

    def mounts(self, root):
        """Returns the commands that mount the pod's volumes below `root`."""
        volumes = {volume["name"]: volume for volume in POD["volumes"]}
        claims = [c["metadata"]["name"] for c in SET["spec"]["volumeClaimTemplates"]]
        commands = []
        for mount in CONTAINER["volumeMounts"]:
            name, target = mount["name"], pathlib.Path(f"{root}{mount['mountPath']}")
            target.mkdir(parents=True)
            if name in claims:
                (self.claims / name / "lost+found").mkdir(parents=True, exist_ok=True)
                commands.append(f"mount --bind {self.claims / name} {target}")
            elif "emptyDir" in volumes[name]:
                size = volumes[name]["emptyDir"]["sizeLimit"].removesuffix("i")
                commands.append(f"mount -t tmpfs -o size={size} tmpfs {target}")
            else:
                files = OBJECTS["ConfigMap", volumes[name]["configMap"]["name"]]["data"]
                for file, text in files.items():
                    (target / file).write_text(text)
        return commands

    def start(self):
        number = next(HOST_NUMBERS)
        self.address, space = f"192.0.2.{number}", f"pod{number}"
        root = self.claims.with_name(space)
        mounts = self.mounts(root)
        for path in ("/usr", "/lib", "/lib64", "/proc"):
            if os.path.exists(path):
                mounts.append(f"mount --rbind {path} {root}{path}")
                (root / path[1:]).mkdir()
        for source in ("/etc/hosts", "/dev/null", "/dev/urandom", REGISTRYD):
            target = root / ("registryd" if source == REGISTRYD else source[1:])
            target.touch()
            mounts.append(f"mount --bind {source} {target}")
        shell(
            f"""ip netns add {space}
            ip link add name {space} type veth peer name eth0 netns {space}
            ip link set {space} master pods up
            ip -n {space} address add {self.address}/24 dev eth0
            ip -n {space} link set eth0 up
            ip -n {space} link set lo up"""
        )
        script = [
            f"hostname {self.name}",
            f"mount --bind {root} {root}",
            *mounts,
            f"mount -o remount,bind,ro {root}",
            f'exec unshare --root={root} /registryd "$@"',
        ]
        self.process = subprocess.Popen(
            ["nsenter", f"--net=/run/netns/{space}", "unshare", "--mount", "--uts"]
            + ["sh", "-ec", "\n".join(script), "sh", *CONTAINER["args"]],
            env=dict(re.findall(r"(RAREGISTRY_\w+)=(\S+)", IMAGE))
            | {"PATH": os.environ["PATH"]},
        )

    def stop(self):
        self.process.terminate()
        return self.process.wait()

    def passes(self, probe):
        if self.process.poll() is not None:
            raise AssertionError(f"{self.name} exited with {self.process.returncode}")
        request = CONTAINER[probe]["httpGet"]
        return get(self.address, PORTS[request["port"]], request["path"]) == 200


class ManifestTest(unittest.TestCase):
    def test_the_selectors_and_ports_match_the_pods(self):
        labels = SET["spec"]["template"]["metadata"]["labels"]
        for (kind, _), item in OBJECTS.items():
            if kind == "Service":
                self.assertEqual(item["spec"]["selector"], labels)
                for port in item["spec"]["ports"]:
                    self.assertEqual(port["port"], PORTS[port["targetPort"]])
        budget = OBJECTS["PodDisruptionBudget", "raregistry"]["spec"]
        self.assertEqual(budget["selector"]["matchLabels"], labels)
        self.assertLess(2 * budget["maxUnavailable"], SET["spec"]["replicas"])

    def test_pods_that_are_not_ready_can_find_each_other(self):
        self.assertEqual(SET["spec"]["podManagementPolicy"], "Parallel")
        headless = OBJECTS["Service", SET["spec"]["serviceName"]]["spec"]
        self.assertEqual(headless["clusterIP"], "None")
        self.assertTrue(headless["publishNotReadyAddresses"])

    def test_the_pods_run_as_the_user_of_the_image(self):
        context = POD["securityContext"]
        self.assertIn(f"USER {context['runAsUser']}:{context['runAsGroup']}\n", IMAGE)


class ClusterTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.hosts = self.directory / "hosts"
        self.hosts.touch()
        self.pods = []
        shell(
            f"""mount -t tmpfs tmpfs /run
            mount --bind {self.hosts} /etc/hosts
            ip link add name pods type bridge
            ip address add 192.0.2.1/24 dev pods
            ip link set pods up"""
        )

    def publish(self):
        """Writes the DNS records. The client Service leads to the first pod."""
        headless = f"{SET['spec']['serviceName']}.{DOMAIN}"
        records = [f"{pod.address} {pod.name}.{headless}\n" for pod in self.pods]
        self.hosts.write_text("".join(records) + f"{self.pods[0].address} {SERVICE}\n")

    def add_pod(self):
        """Starts the next pod. Its DNS record appears only after it has started."""
        pod = Pod(self.directory, len(self.pods))
        pod.start()
        self.addCleanup(pod.stop)
        self.pods.append(pod)
        until(lambda: pod.passes("startupProbe"))
        self.publish()
        return pod

    def wait_until_ready(self):
        until(lambda: all(pod.passes("readinessProbe") for pod in self.pods))

    def ctl(self, *words):
        flags = [f"--endpoints={SERVICE}:{PORTS['client']}", "--timeout=60s"]
        return subprocess.check_output([REGISTRYCTL, *flags, *words], text=True)

    def test_the_life_of_a_cluster(self):
        first = self.add_pod()
        self.assertTrue(first.passes("livenessProbe"))
        self.assertFalse(first.passes("readinessProbe"))
        while len(self.pods) < SET["spec"]["replicas"]:
            self.add_pod()
        self.wait_until_ready()
        self.ctl("create", "services", "--kind=unique")
        self.ctl("register", "services", "orders", "10.0.0.5:8080", "--ttl=1h")

        for pod in reversed(self.pods):  # A rolling update.
            self.assertEqual(pod.stop(), 0)
            pod.start()
            self.publish()
            self.wait_until_ready()

        self.assertEqual(first.stop(), 0)
        shutil.rmtree(first.claims)  # The pod loses its volume.
        first.start()
        self.publish()
        self.wait_until_ready()
        self.assertRegex(self.ctl("member", "--wait"), r"n1\.2 .*voter")

        self.assertIn("10.0.0.5:8080", self.ctl("lookup", "services", "orders"))
        self.assertEqual(get(SERVICE, PORTS["http"], "/v1/names/services/orders"), 200)


if __name__ == "__main__":
    if sys.argv[-1] != "--isolated":
        with needs.for_whole_file():
            unshare = needs.namespaces("--net", "--mount")
            for name in ("ip", "hostname", "mount", "nsenter"):
                os.environ["PATH"] += ":" + os.path.dirname(needs.program(name))
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv, "--isolated"])
    unittest.main(argv=sys.argv[:1])
