"""Real nodes form a cluster with the settings and probes of the Kubernetes example.

Arguments: the manifest, the Containerfile, registryd, registryctl, docs/kubernetes.md,
maintenance.yaml, docs/recovery.md, past.yaml, backup.yaml.

The test stands in for the kubelet and for DNS. Each pod gets a network namespace, a
host name, its volumes and a read-only root. /etc/hosts has the Services' DNS records.
"""

import datetime
import http.client
import itertools
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
import unittest
from unittest import mock

import skip
import yaml

MANIFEST, CONTAINERFILE, REGISTRYD, REGISTRYCTL = map(os.path.abspath, sys.argv[1:5])
PAGE, MAINTENANCE = (pathlib.Path(name).absolute() for name in sys.argv[5:7])
RECOVERY_PAGE, PAST = (pathlib.Path(name).absolute() for name in sys.argv[7:9])
OBJECTS = {
    (item["kind"], item["metadata"]["name"]): item
    for file in (MANIFEST, sys.argv[9])
    for document in yaml.safe_load_all(pathlib.Path(file).read_text())
    for item in document.get("items", [document])
}
JOB = OBJECTS["CronJob", "backup"]["spec"]["jobTemplate"]["spec"]["template"]["spec"]
SET = OBJECTS["StatefulSet", "raregistry"]
POD = SET["spec"]["template"]["spec"]
(CONTAINER,) = POD["containers"]
PORTS = {port["name"]: port["containerPort"] for port in CONTAINER["ports"]}
DOMAIN = f"{SET['metadata']['namespace']}.svc.cluster.local"
SERVICE = f"raregistry.{DOMAIN}"
IMAGE = re.sub(r"(?m)^\s*#.*\n", "", pathlib.Path(CONTAINERFILE).read_text())
HOST_NUMBERS = itertools.count(2)
CONFIG = OBJECTS["ConfigMap", "raregistry"]["data"]
# This kubectl sends its arguments to the test, and runs the command that it gets back.
KUBECTL = """exec 3<&0 4>&1 </dev/null >&2
kubectl() {
    if [ "$*" = "apply -f -" ]; then cat >applied.yaml; fi
    echo "${@@Q}" >&4; read -r reply <&3; eval "$reply"
}
"""


def shell(script):
    subprocess.run(["sh", "-ec", script], check=True)


def until(condition):
    deadline = time.monotonic() + 120
    while not condition():
        if time.monotonic() > deadline:
            raise TimeoutError("the condition did not become true")
        time.sleep(0.05)


def get(host, port, path, headers=()):
    connection = http.client.HTTPConnection(host, port, timeout=30)
    try:
        connection.request("GET", path, headers=dict(headers))
        return connection.getresponse().status
    except ConnectionError:
        return None
    finally:
        connection.close()


class Pod:
    """Each start gives the pod a new IP address, and keeps only its claimed volume."""

    def __init__(self, directory, ordinal, spec=POD):
        self.spec = spec
        (self.container,) = spec["containers"]
        self.name = f"{SET['metadata']['name']}-{ordinal}"
        self.claims = directory / self.name
        self.address = None
        self.process = None

    def mounts(self, root):
        """Returns the commands that mount the pod's volumes below `root`."""
        volumes = {volume["name"]: volume for volume in self.spec["volumes"]}
        claims = [c["metadata"]["name"] for c in SET["spec"]["volumeClaimTemplates"]]
        commands = []
        for mount in self.container["volumeMounts"]:
            name, target = mount["name"], pathlib.Path(f"{root}{mount['mountPath']}")
            target.mkdir(parents=True)
            if name in claims or "persistentVolumeClaim" in volumes[name]:
                (self.claims / "data/lost+found").mkdir(parents=True, exist_ok=True)
                commands.append(f"mount --bind {self.claims / 'data'} {target}")
                if mount.get("readOnly"):
                    commands.append(f"mount -o remount,bind,ro {target}")
            elif "emptyDir" in volumes[name]:
                size = volumes[name]["emptyDir"].get("sizeLimit", "1G").rstrip("i")
                commands.append(f"mount -t tmpfs -o size={size} tmpfs {target}")
            else:
                files = OBJECTS["ConfigMap", volumes[name]["configMap"]["name"]]["data"]
                for file, text in files.items():
                    (target / file).write_text(text)
        return commands

    def start(self):
        number = next(HOST_NUMBERS)
        self.address, space = f"192.0.2.{number}", f"pod{number}"
        root = self.root = self.claims.with_name(space)
        mounts = self.mounts(root)
        for path in ("/usr", "/lib", "/lib64", "/proc"):
            if os.path.exists(path):
                mounts.append(f"mount --rbind {path} {root}{path}")
                (root / path[1:]).mkdir()
        programs = {REGISTRYD: "opt/registryd", REGISTRYCTL: "opt/registryctl"}
        for source in ("/etc/hosts", "/dev/null", "/dev/urandom", *programs):
            target = root / programs.get(source, source[1:])
            target.parent.mkdir(exist_ok=True)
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
            f'exec unshare --root={root} "$@"',
        ]
        command = self.container.get("command") or ["registryd"]
        command = command + self.container.get("args", [])
        self.env = (
            dict(re.findall(r"(RAREGISTRY_\w+)=(\S+)", IMAGE))
            | {item["name"]: item["value"] for item in self.container.get("env", [])}
            | {"PATH": "/opt:" + os.environ["PATH"]}
        )
        self.process = subprocess.Popen(
            ["nsenter", f"--net=/run/netns/{space}", "unshare", "--mount", "--uts"]
            + ["sh", "-ec", "\n".join(script), "sh", *command],
            env=self.env,
        )
        program = pathlib.Path(f"/proc/{self.process.pid}/comm")
        until(lambda: program.read_text().strip() == command[0])

    def inside(self, words: list[str]) -> str:
        """Returns a command that runs `words` in the pod, which has no process 1."""
        pid = self.process.pid
        words = [re.sub(r"(kill .*) 1\b", rf"\1 {pid}", word) for word in words]
        if words[0] == "registryd" and "--check" not in words:
            words.append("--now")  # The test does not wait for old leases.
        env = [f"{name}={value}" for name, value in self.env.items()]
        enter = ["nsenter", f"--target={pid}", "--net", "--uts", "--mount"]
        root = ["unshare", f"--root={self.root}"]
        return shlex.join(["env", "-i", *env, *enter, *root, *words])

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
        for (kind, name), item in OBJECTS.items():
            if kind == "Service":
                pod = {"statefulset.kubernetes.io/pod-name": name}
                selector = pod if name[-1].isdigit() else labels
                self.assertEqual(item["spec"]["selector"], selector)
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
        for ordinal in range(5):
            own = OBJECTS["Service", f"raregistry-{ordinal}"]["spec"]
            self.assertNotIn("clusterIP", own)
            self.assertTrue(own["publishNotReadyAddresses"])

    def test_updates_and_drains_outlast_dns_caches(self) -> None:
        self.assertEqual(SET["spec"]["updateStrategy"], {"type": "OnDelete"})
        self.assertGreater(SET["spec"]["minReadySeconds"], 30)
        self.assertGreater(CONTAINER["readinessProbe"]["initialDelaySeconds"], 30)

    def test_the_maintenance_pods_match_the_nodes(self) -> None:
        pods = [yaml.safe_load(file.read_text()) for file in (MAINTENANCE, PAST)]
        for spec in JOB, *(pod["spec"] for pod in pods):
            self.assertEqual(spec["securityContext"], POD["securityContext"])
            self.assertEqual(spec["containers"][0]["image"], CONTAINER["image"])

    def test_the_pods_run_as_the_user_of_the_image(self):
        context = POD["securityContext"]
        self.assertIn(f"USER {context['runAsUser']}:{context['runAsGroup']}\n", IMAGE)


class ClusterTest(unittest.TestCase):
    def setUp(self):
        self.directory = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.hosts = self.directory / "hosts"
        self.hosts.touch()
        self.pods = []
        (self.directory / "examples").symlink_to(MAINTENANCE.parent.parent)
        shell(
            f"""mount -t tmpfs tmpfs /run
            mount --bind {self.hosts} /etc/hosts
            ip link add name pods type bridge
            ip address add 192.0.2.1/24 dev pods
            ip link set pods up"""
        )

    def publish(self):
        """Writes the DNS records. The client Service leads to the first pod."""
        records = [f"{pod.address} {pod.name}.{DOMAIN}\n" for pod in self.pods]
        records += [f"{pod.address} {SERVICE}\n" for pod in self.pods[:1]]
        self.hosts.write_text("".join(records))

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

    def try_transfer(self, node):
        try:
            return self.ctl("transfer", node)
        except subprocess.CalledProcessError:
            return None  # One slow sync at the target ends a transfer.

    def scale(self, replicas: int) -> None:
        while len(self.pods) > replicas:
            self.assertEqual(self.pods.pop().stop(), 0)
            self.publish()
        while len(self.pods) < replicas:
            self.add_pod()

    def count_ready(self) -> int:
        return sum(pod.passes("readinessProbe") for pod in self.pods)

    def kubectl(self, words: list[str]) -> str:
        """Acts as Kubernetes would. Returns the command that the shell must run."""
        match words[2:] if words[:2] == ["-n", "raregistry"] else words:
            case ["exec", "-i", name, "--", *rest] | ["exec", name, "--", *rest]:
                pod = self.pods[int(name[-1])] if name[-1].isdigit() else self.idle
                return pod.inside(rest) + ("" if "-i" in words else " </dev/null")
            case ["apply", "-f", "examples/kubernetes/raregistry.yaml"]:
                self.scale(SET["spec"]["replicas"])
            case ["apply", "-f", "-"]:
                text = (self.directory / "applied.yaml").read_text()
                spec = yaml.safe_load(text)["spec"]
                ordinal = "backups"
                if "claimName: backups" not in text:
                    self.assertIn(f"claimName: data-{spec['hostname']}", text)
                    ordinal = spec["hostname"][-1]
                self.idle = Pod(self.directory, ordinal, spec)
                self.idle.start()
                self.addCleanup(self.idle.stop)
            case ["apply", "-f", "examples/kubernetes/past.yaml"]:
                spec = yaml.safe_load(PAST.read_text())["spec"]
                claim = spec["volumes"][0]["persistentVolumeClaim"]["claimName"]
                self.idle = Pod(self.directory, claim[-1], spec)
                self.idle.start()
                self.addCleanup(self.idle.stop)
            case ["create", "job", _, "--from=cronjob/backup"]:
                self.job = Pod(self.directory, "backups", JOB)
                self.job.start()
            case ["wait", "job/backup-now", *_]:
                self.assertEqual(self.job.process.wait(), 0)
            case ["apply", "-f", "examples/kubernetes/backup.yaml"]:
                pass
            case ["delete", "job", "backup-now"]:
                pass
            case ["scale", "statefulset/raregistry", replicas]:
                self.scale(int(replicas.removeprefix("--replicas=")))
            case ["wait", "statefulset/raregistry", _, condition]:
                until(lambda: self.count_ready() == int(condition[-1]))
            case ["wait", "pod" | "pod/maintenance" | "pod/past" | "pod/backups", *_]:
                pass
            case ["delete", "pod", "maintenance" | "past" | "backups"]:
                self.idle.stop()
            case ["delete", "pvc", *claims]:
                for claim in set(claims) - {"--ignore-not-found"}:
                    shutil.rmtree(self.directory / claim.removeprefix("data-"))
            case _:
                self.fail(f"The test does not know the kubectl command {words}.")
        return "true"

    def follow(self, *headings: str, page: str = PAGE.read_text()) -> None:
        """Runs the commands below the manual's headings in one shell."""
        script = KUBECTL
        for heading in headings:
            section = page.split(f"# {heading}\n")[1].split("\n#")[0]
            script += "".join(re.findall(r"(?m)^    (.*\n)", section)) + "[ $? = 0 ]\n"
        with subprocess.Popen(
            ["bash", "-ec", script],
            cwd=self.directory,
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            text=True,
        ) as bash:
            for line in bash.stdout:
                print(self.kubectl(shlex.split(line)), file=bash.stdin, flush=True)
        self.assertEqual(bash.returncode, 0, headings)
        self.wait_until_ready()

    def check_reload(self) -> None:
        pod, host = self.pods[0], {"Host": "added"}
        request = pod.address, PORTS["http"], "/v1/status", host
        file = pod.root / "etc/raregistry/registryd.conf"
        file.write_text(file.read_text().replace("names = ", "names = added,"))
        self.assertEqual(get(*request), 421)
        self.follow("Reload")
        until(lambda: get(*request) == 200)

    def check_undo(self) -> None:
        def write(value: str) -> None:
            put = self.ctl("records", "put", "accounts", "eu/a", value, "--output=json")
            until(lambda: covered() >= json.loads(put)["revision"])

        def covered() -> int:
            source = f"--from={self.pods[0].claims}/data"
            found = json.loads(self.ctl("past", "range", source, "--output=json"))
            ends = (r["last"] for r in found["ranges"] if r["status"] == "committed")
            return int(max(ends, default=0))

        self.ctl("create", "accounts", "--kind=unique")
        write("good")
        now = datetime.datetime.now(datetime.UTC).isoformat()
        write("bad")
        page = RECOVERY_PAGE.read_text().replace("09:00", now)
        self.follow("In Kubernetes", page=page)
        self.assertIn("good", self.ctl("records", "get", "accounts", "eu/a"))
        self.ctl("past", "apply", str(self.directory / "fix.plan.undo"))
        self.assertIn("bad", self.ctl("records", "get", "accounts", "eu/a"))

    def check_recovery(self) -> None:
        self.ctl("create", "earlier", "--kind=unique")
        volume = self.directory / "raregistry-backups/data"
        volume.mkdir(parents=True)
        for year in range(2001, 2009):
            (volume / f"{year}.backup").touch()
        self.follow("Back up")
        kept = sorted(file.name for file in volume.glob("*.*"))
        self.assertEqual((len(kept), kept[0]), (7, "2003.backup"))
        self.ctl("create", "later", "--kind=unique")
        # The surviving volume must have the last write.
        until(lambda: self.try_transfer("2"))
        for pod in self.pods[::2]:
            pod.stop()
            shutil.rmtree(pod.claims)
        for pod in self.pods[::2]:
            pod.start()
            until(lambda: pod.passes("startupProbe"))
        self.publish()
        self.follow("Stop the nodes", "Either recover the volume", "Start the nodes")
        self.assertIn("later", self.ctl("registries"))
        self.follow("Stop the nodes", "Or restore a backup", "Start the nodes")
        self.assertIn("earlier", self.ctl("registries"))
        self.assertNotIn("later", self.ctl("registries"))

    def check_growth(self) -> None:
        hosts = {n + 1: f"raregistry-{n}.{DOMAIN}" for n in (3, 4)}
        added = "".join(f",{n}={host}:7101/{host}:7200" for n, host in hosts.items())
        text = re.sub("cluster = .*", rf"\g<0>{added}", CONFIG["registryd.conf"])
        files = {"registryd.conf": text + "joiners = 4,5\n"}
        with mock.patch.dict(CONFIG, files), mock.patch.dict(SET["spec"], replicas=5):
            self.follow("Grow")
        self.assertEqual(len(re.findall(r"n\d.* voter", self.ctl("member"))), 5)

    def test_the_life_of_a_cluster(self):
        first = self.add_pod()
        self.assertTrue(first.passes("livenessProbe"))
        self.assertFalse(first.passes("readinessProbe"))
        self.follow("Install")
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

        self.check_reload()
        self.check_undo()
        self.check_recovery()
        self.check_growth()
        self.follow("Shrink")
        self.assertEqual(len(re.findall(r"n\d.* voter", self.ctl("member"))), 3)
        self.assertEqual(len(self.pods), 3)
        self.check_growth()


if __name__ == "__main__":
    if sys.argv[-1] != "--isolated":
        with skip.for_whole_file():
            unshare = skip.namespaces("--net", "--mount")
            for name in ("ip", "hostname", "mount", "nsenter"):
                os.environ["PATH"] += ":" + os.path.dirname(skip.program(name))
        os.execvp("unshare", [*unshare, sys.executable, *sys.argv, "--isolated"])
    unittest.main(argv=sys.argv[:1])
