"""The steps of the trial, which run in the guest. Arguments: the names of steps.

Each step but `embedded` needs `install`, and `shrink` follows `grow`.
"""

import concurrent.futures
import contextlib
import datetime
import json
import os
import re
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from urllib.request import Request, urlopen

import raregistry

SOURCE = Path("/trial")
IMAGE = "localhost/raregistry:trial"
KUBECTL = "kubectl -n raregistry"
HOSTS = [f"raregistry-{n}.raregistry.svc.cluster.local" for n in range(5)]
# The guest is one small machine, and the manual allows the shorter waits.
ADAPTATIONS = {
    r"registry\.example\.org/\S+": IMAGE,
    r"(?m)^      affinity:\n(       .*\n)+": "",
    "cpu: 250m": "cpu: 100m",
    "memory: 1Gi": "memory: 256Mi",
    "Seconds: 35": "Seconds: 5",
}


def sh(script: str) -> str:
    return subprocess.check_output(["bash", "-ec", script], text=True)


def responds(request: Request) -> bool:
    with contextlib.suppress(OSError), urlopen(request, timeout=1):
        return True
    return False


def until(condition: Callable[[], object]) -> None:
    deadline = time.monotonic() + 300
    while not condition():
        assert time.monotonic() < deadline, "the condition did not become true"
        time.sleep(0.5)


def follow(*headings: str) -> None:
    """Runs the commands below the manual's headings in one shell."""
    text, script = (SOURCE / "docs/kubernetes.md").read_text(), ""
    for heading in headings:
        section = text.split(f"# {heading}\n")[1].split("\n#")[0]
        script += "".join(re.findall(r"(?m)^    (.*\n)", section)) + "[ $? = 0 ]\n"
    subprocess.run(["bash", "-ec", script], check=True)


def edit(pattern: str, replacement: str) -> None:
    file = Path("examples/kubernetes/raregistry.yaml")
    text, count = re.subn(pattern, replacement, file.read_text())
    assert count, f"the manifest lacks {pattern}"
    file.write_text(text)


def prepare() -> None:
    """Writes the adapted examples, and keeps six empty volumes available."""
    shutil.copytree(SOURCE / "examples", "examples", dirs_exist_ok=True)
    for file in Path("examples/kubernetes").glob("*.yaml"):
        for pattern, replacement in ADAPTATIONS.items():
            file.write_text(re.sub(pattern, replacement, file.read_text()))
    volumes = ""
    while sum(not any(path.iterdir()) for path in Path("/mnt").iterdir()) < 6:
        path = Path("/mnt", f"v{time.time_ns()}")
        path.mkdir()
        volumes += f"""---\n{{apiVersion: v1, kind: PersistentVolume,
            metadata: {{name: {path.name}}}, spec: {{capacity: {{storage: 8Gi}},
            accessModes: [ReadWriteOnce], local: {{path: {path}}}, nodeAffinity:
            {{required: {{nodeSelectorTerms: [{{matchExpressions:
            [{{key: kubernetes.io/hostname, operator: Exists}}]}}]}}}}}}}}\n"""
    if volumes:
        sh(f"kubectl create --validate=false -f - <<<'{volumes}'")


def containers() -> list[Any]:
    pods = sh(f"{KUBECTL} get pods -l app.kubernetes.io/name=raregistry -o json")
    return [pod["status"]["containerStatuses"][0] for pod in json.loads(pods)["items"]]


def cgroup(container: Any) -> Path:
    name = container["containerID"].removeprefix("containerd://")
    return next(Path("/sys/fs/cgroup/kubepods.slice").glob(f"*/*/*{name}*"))


def ready(host: str) -> bool:
    return responds(Request(f"http://{host}:7280/readyz"))


def settle(count: int = 3) -> None:
    """Waits for `count` working voters and ready pods."""
    until(lambda: all(map(ready, HOSTS[:count])))
    assert len(re.findall(r"(?m)^n\d.* voter", sh("registryctl member"))) == count
    condition = f"--for=jsonpath='{{.status.readyReplicas}}'={count}"
    sh(f"{KUBECTL} wait statefulset/raregistry --timeout=5m {condition}")


@contextlib.contextmanager
def locks_held(hosts: list[str] = HOSTS[:3], actors: bool = False) -> Iterator[None]:
    """Holds a lock in Python and a lock in C++, and writes twice a second. Fails if a
    lock is lost, or if a write fails or does not count exactly once."""
    name, stop = f"n{time.time_ns()}", threading.Event()
    client = raregistry.Client(",".join(f"{host}:7280" for host in hosts), timeout=60)

    def write() -> str:
        longest, count = 0.0, 0
        while not stop.wait(0.5):
            start, count = time.monotonic(), count + 1
            if actors:  # A move of one point. The second byte of a Score is its total.
                room, move = f"{name}-{count % 20}", b"\x0a\x01a\x10\x01"
                score = client.unique("rooms").call(room, move, method="move")
                assert score[1] == (count + 19) // 20
            else:
                assert client.unique("counts").add(name, 1, create=True) == count
            longest = max(longest, time.monotonic() - start)
        return f"The slowest of {count} writes took {longest:.2f} s."

    endpoints = ",".join(f"{host}:7200" for host in hosts)
    command = ["registryctl", f"--endpoints={endpoints}", "lock", name, "--"]
    command += ["sh", "-c", "echo; exec cat"]
    with (
        client,
        client.unique("locks").locked(f"{name}-python") as lock,
        subprocess.Popen(command, stdin=subprocess.PIPE, stdout=subprocess.PIPE) as ctl,
        concurrent.futures.ThreadPoolExecutor() as pool,
    ):
        assert ctl.stdout and ctl.stdout.readline()
        writer = pool.submit(write)
        try:
            yield
            time.sleep(11)  # Outlasts a lease that is no longer renewed.
        finally:
            stop.set()
        print(writer.result())
        assert lock and ctl.poll() is None, "a lock was lost"
        assert len(list(client.unique("locks").list(name))) == 2, "a lock was lost"


def install() -> None:
    follow("Install")


def update() -> None:
    edit("env:\n", rf"\g<0>            - {{name: CHANGE, value: v{time.time_ns()}}}\n")
    before = set(map(cgroup, containers()))
    with locks_held():
        follow("Update")
    assert not before & set(map(cgroup, containers()))


def reload() -> None:
    edit("http_names = ", r"\g<0>added,")
    sh("kubectl apply -f examples/kubernetes/raregistry.yaml")
    files = "/var/lib/kubelet/pods/*/volumes/*/config/registryd.conf"
    until(lambda: not sh(f"grep -L added, {files} || true"))
    with locks_held():
        follow("Reload")
        url = f"http://{HOSTS[0]}:7280/v1/status"
        until(lambda: responds(Request(url, headers={"Host": "added"})))


def kill() -> None:
    with locks_held():
        sh("registryctl transfer 1")
        (cgroup(containers()[0]) / "cgroup.kill").write_text("1")
        until(lambda: list(Path("/mnt").glob("*/traces/*killed.trace")))
        settle()


def lose_volume() -> None:
    with locks_held():
        sh("registryctl transfer 2")
        sh(f"{KUBECTL} delete pvc/data-raregistry-1 pod/raregistry-1")
        settle()
        assert re.search(r"(?m)^n2\.\d+ .*voter", sh("registryctl member"))


def grow() -> None:
    added = "".join(f",{n + 1}={HOSTS[n]}:7101/{HOSTS[n]}:7200" for n in (3, 4))
    edit(" cluster = .*", rf"\g<0>{added}\n    joiners = 4,5")
    edit("replicas: 3", "replicas: 5")
    with locks_held():
        follow("Grow")
        settle(5)


def shrink() -> None:
    with locks_held():
        sh("registryctl transfer 5")
        follow("Shrink")
        sh(f"{KUBECTL} delete pod raregistry-2")  # The cluster can spare a pod again.
        settle()


def delete_all() -> None:
    settle()  # Also fills the DNS cache.
    sh(f"{KUBECTL} delete pods -l app.kubernetes.io/name=raregistry")
    until(lambda: all(map(ready, HOSTS[:3])))
    now = datetime.datetime.now(datetime.UTC)
    settle()
    starts = [container["state"]["running"]["startedAt"] for container in containers()]
    delay = (now - datetime.datetime.fromisoformat(min(starts))).total_seconds()
    print(f"All nodes had a leader {delay:.1f} s after the first node started.")
    assert delay < 10


def back_up() -> None:
    sh("registryctl create earlier --kind=unique")
    with locks_held():
        follow("Back up")
    sh("registryctl create later --kind=unique")


def recover() -> None:
    sh("registryctl transfer 2")  # The surviving volume must have the last write.
    before = sh("registryctl registries")
    follow("Stop the nodes", "Either recover the volume", "Start the nodes")
    settle()
    assert ("later" in before) == ("later" in sh("registryctl registries"))


def restore() -> None:
    """Needs the file that `back_up` has fetched."""
    follow("Stop the nodes", "Or restore a backup", "Start the nodes")
    settle()
    registries = sh("registryctl registries")
    assert "earlier" in registries and "later" not in registries


def slow_import() -> None:
    """The followers get little of the busy CPU, so their snapshots lag."""
    with open("records.json", "w") as file:
        for n in range(1300):
            record = {"registry": "big", "key": str(n), "record": f"{n:60000}"}
            print(json.dumps(record), file=file)
    piped = f"{KUBECTL} exec -i raregistry-0 -- registryctl import - --create=unique"
    sh(f"registryctl transfer 1; head -n 3 records.json | {piped}")
    before = list(map(cgroup, containers()))
    with locks_held():
        for group, weight in zip(before, ("10", "1", "1")):
            (group.parent / "cpu.weight").write_text(weight)
        print(sh("registryctl import records.json --timeout=5m"), end="")
        for group in before:
            (group.parent / "cpu.weight").write_text("4")
        settle()
    assert before == list(map(cgroup, containers())), "a node was killed"


def embedded() -> None:
    follow("An embedded node")
    hosts = [f"rooms-{n}.rooms.svc.cluster.local" for n in range(3)]
    with locks_held(hosts, actors=True):
        time.sleep(10)  # Activates every room.
        sh("kubectl -n rooms rollout restart statefulset/rooms")
        sh("kubectl -n rooms rollout status statefulset/rooms --timeout=10m")
    sh("kubectl -n rooms scale statefulset/rooms --replicas=0")


STEPS = [install, update, reload, kill, lose_volume, grow, shrink, delete_all]
STEPS += [back_up, recover, restore, slow_import, embedded]


def main() -> None:
    steps = {step.__name__: step for step in STEPS}
    if unknown := set(sys.argv[1:]) - set(steps):
        sys.exit(f"There is no step {min(unknown)}. Choose from: {' '.join(steps)}")
    os.chdir("/root")
    os.environ["GOGC"] = "off"  # Makes kubectl cheaper to emulate.
    os.environ["RAREGISTRY_ENDPOINTS"] = ",".join(f"{h}:7200" for h in HOSTS[:3])
    for name in sys.argv[1:] or steps:
        print(f"== {name}")
        prepare()
        start = time.monotonic()
        steps[name]()
        print(f"== {name} passed in {time.monotonic() - start:.0f} s")


if __name__ == "__main__":
    main()
