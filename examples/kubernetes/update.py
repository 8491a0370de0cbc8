#!/usr/bin/env python3
"""Replaces the outdated pods of the StatefulSet raregistry, one at a time.

The command uses kubectl's current context. It stores no state, so you can interrupt
it and run it again. Example:

    kubectl -n raregistry set image statefulset/raregistry registryd=IMAGE
    examples/kubernetes/update.py

Before each eviction, it runs `registryctl status` in the pod. If the cluster requires
accounts, set RAREGISTRY_SECRET_FILE or RAREGISTRY_SECRET on this machine.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import os
import subprocess
import sys
import time
from typing import Any

# The secret travels on standard input, because arguments appear in audit logs.
WITH_SECRET = (
    "unset RAREGISTRY_SECRET_FILE; read -r RAREGISTRY_SECRET; "
    'export RAREGISTRY_SECRET; exec "$@"'
)


class KubectlError(Exception):
    """The API server was unreachable, or refused a request."""


def kubectl(namespace: str, *words: str, body: str = "") -> Any:
    """Returns the JSON output. A command in a pod may report a problem with both JSON
    and an exit code, so its exit code is ignored."""
    command = ["kubectl", "-n", namespace, *words]
    try:
        done = subprocess.run(
            command, input=body, text=True, capture_output=True, timeout=30
        )
    except (OSError, subprocess.TimeoutExpired) as error:
        raise KubectlError(f"kubectl failed: {error}") from error
    if done.returncode == 0 or words[0] == "exec":
        with contextlib.suppress(ValueError):
            return json.loads(done.stdout)
    raise KubectlError(f"kubectl failed: {done.stderr.strip()}")


def read_secret() -> str:
    if not (path := os.environ.get("RAREGISTRY_SECRET_FILE")):
        return os.environ.get("RAREGISTRY_SECRET", "").strip()
    try:
        with open(path, encoding="utf-8-sig") as file:
            return file.read(4096).strip()
    except (OSError, ValueError) as error:
        # The path is not printed, because it may be a misplaced secret.
        cause = getattr(error, "strerror", "it is not text")
        sys.exit(f"Cannot read RAREGISTRY_SECRET_FILE: {cause}")


def why_needed(node: str, members: list[Any], status: Any) -> str | None:
    """Says why the cluster cannot spare `node`, or returns None if it can."""
    if len(members) < 3:  # Such a cluster can never spare a voter.
        return None
    working = {answer["node"] for answer in status["endpoints"] if answer.get("leader")}
    working -= {node, *status["stalled_voters"]}
    # While the members change, both the old and the new voters need a majority.
    for side in ("before", "after"):
        voters = {member["node"] for member in members if member[side] == "voter"}
        if node in voters and 2 * len(voters & working) <= len(voters):
            learners = {member["node"] for member in members} - voters
            causes = [f"{n} is not working" for n in sorted(voters - working - {node})]
            causes += [f"{n} is not a voter" for n in sorted(learners)]
            return ", ".join(causes)
    return None


def no_status(name: str, answer: Any) -> str:
    text = (
        f"Cannot get the status of {name}: {answer['detail'] or answer['error']}\n"
        "With TLS, pass --tls. With accounts, set RAREGISTRY_SECRET_FILE; without "
        "TLS, the pods then need RAREGISTRY_PLAINTEXT=1."
    )
    if answer["error"] == "permission_denied":
        sys.exit(text)
    return text


def ready_period(pod: Any) -> str | None:
    """Identifies the pod's current period of readiness, or returns None if unready."""
    if pod and "deletionTimestamp" not in pod["metadata"]:
        for condition in pod["status"].get("conditions", []):
            if (condition["type"], condition["status"]) == ("Ready", "True"):
                return f"{pod['metadata']['uid']} {condition['lastTransitionTime']}"
    return None


class Update:
    def __init__(self, namespace: str, timeout: int, tls: str | None) -> None:
        self.namespace = namespace
        self.timeout = timeout
        self.tls = tls
        self.secret = read_secret()
        self.last_progress = time.monotonic()
        self.first_seen: dict[str, float] = {}

    def settled(self, pod: Any, seconds: int) -> bool:
        """Uses the local clock, because the clock of the pod's machine may differ."""
        period, now = ready_period(pod), time.monotonic()
        if period is None:
            return False
        return now - self.first_seen.setdefault(period, now) >= seconds

    def status(self, name: str, endpoints: str | None) -> Any:
        """Runs `registryctl status` in a pod. By default, it asks that pod's node."""
        command = ["registryctl", "status", "--output=json"]
        if self.tls:
            command.append(f"--tls={self.tls}")
        if endpoints:
            command.append(f"--endpoints={endpoints}")
        elif self.tls:  # The certificate has the pod's full name.
            script = 'exec "$@" --endpoints="$(hostname -f):7200"'
            command = ["sh", "-c", script, "sh", *command]
        if self.secret:
            command = ["sh", "-c", WITH_SECRET, "sh", *command]
        words = ["exec", "-i", name, "-c", "registryd", "--", *command]
        return kubectl(self.namespace, *words, body=self.secret + "\n")

    def obstacle(self, name: str, ready: bool) -> str | None:
        """Ready pods do not prove a majority, because a member may have no pod. An
        unready pod may have a working voter, because the probe starts late."""
        try:
            own = self.status(name, None)["endpoints"][0]
        except KubectlError as error:
            if ready or "Forbidden" in str(error):
                raise
            return None
        if "error" in own and (ready or own["error"] == "permission_denied"):
            return no_status(name, own)
        if not ready and not own.get("leader"):
            return None
        endpoints = ",".join(member["client_address"] for member in own["members"])
        status = self.status(name, endpoints)
        # A node is more lenient with its loopback address than with its public one.
        silent = all("error" in answer for answer in status["endpoints"])
        for member, answer in zip(own["members"], status["endpoints"]):
            if member["node"] == own["node"] and "error" in answer:
                # On some networks, a pod cannot reach its own Service.
                if silent or (ready and answer["error"] == "permission_denied"):
                    return no_status(name, answer)
        if not ready and own["node"] in status["stalled_voters"]:
            return None
        cause = why_needed(own["node"], own["members"], status)
        if cause is None:
            return None
        return (
            f"Evicting {name} would cost the majority, because {cause}.\n"
            "Repair, promote or remove those members with `registryctl member`."
        )

    def evict(self, pod: Any) -> None:
        """Unlike a deletion, an eviction is refused if a drain has just taken a pod."""
        name = pod["metadata"]["name"]
        eviction = {
            "apiVersion": "policy/v1",
            "kind": "Eviction",
            "metadata": {"name": name},
            "deleteOptions": {"preconditions": {"uid": pod["metadata"]["uid"]}},
        }
        path = f"/api/v1/namespaces/{self.namespace}/pods/{name}/eviction"
        body = json.dumps(eviction)
        kubectl(self.namespace, "create", "--raw", path, "-f", "-", body=body)
        self.last_progress = time.monotonic()

    def step(self) -> str | None:
        """Evicts at most one pod. Returns a report, or None if the update is done."""
        owner = kubectl(self.namespace, "get", "statefulset/raregistry", "-o", "json")
        spec, status = owner["spec"], owner["status"]
        pause = spec.get("minReadySeconds", 0)
        if spec["updateStrategy"]["type"] != "OnDelete" or not pause:
            sys.exit(
                "The update is unsafe, because the StatefulSet lacks OnDelete or "
                "minReadySeconds. Copy both settings from raregistry.yaml."
            )
        if status.get("observedGeneration") != owner["metadata"]["generation"]:
            return "Waiting for the StatefulSet controller to see the change."
        items = kubectl(self.namespace, "get", "pods", "-o", "json")["items"]
        found = {pod["metadata"]["name"]: pod for pod in items}
        names = [f"raregistry-{n}" for n in reversed(range(spec["replicas"]))]
        outdated = [
            name
            for name in names
            if name in found
            and "deletionTimestamp" not in found[name]["metadata"]
            and found[name]["metadata"]["labels"]["controller-revision-hash"]
            != status["updateRevision"]
        ]
        unready = [name for name in names if not ready_period(found.get(name))]
        # An unready pod goes first. Otherwise, a broken image could never be reverted.
        target = min(outdated, key=lambda name: name not in unready, default=None)
        # A new pod is ready once the leader reaches it. The third node may still have
        # the old address in its DNS cache, so evicting the leader would stop writes.
        unsettled = [name for name in names if not self.settled(found.get(name), pause)]
        if waiting := [name for name in unready if name != target]:
            return f"Waiting for {', '.join(waiting)} to become ready."
        if waiting := [name for name in unsettled if name != target]:
            return f"Waiting for {', '.join(waiting)} to stay ready for {pause} s."
        if target is None:
            return None
        if obstacle := self.obstacle(target, ready=target not in unready):
            return obstacle
        self.evict(found[target])
        return f"Evicted {target}."

    def run(self) -> None:
        # Only the first step fails at once, as it does for a wrong namespace.
        report, printed = self.step(), None
        while report is not None:
            if report != printed:
                print(report, flush=True)
                printed = report
            if time.monotonic() - self.last_progress > self.timeout:
                sys.exit(
                    f"The update stopped after {self.timeout} s without progress. "
                    f"{report}\nInspect `kubectl -n {self.namespace} describe pods`, "
                    "repair the pod or revert the change, and run this command again."
                )
            time.sleep(2)
            try:
                report = self.step()
            except KubectlError as error:
                report = str(error)
        print("All pods are up to date and ready.")


def main() -> None:
    parser = argparse.ArgumentParser(
        description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter
    )
    parser.add_argument(
        "-n", "--namespace", default="raregistry", help="default: %(default)s"
    )
    parser.add_argument(
        "--timeout",
        type=int,
        default=600,
        metavar="SECONDS",
        help="the time limit for each pod; default: %(default)s",
    )
    parser.add_argument(
        "--tls", metavar="DIR", help="the pods' TLS directory, if clients need TLS"
    )
    flags = parser.parse_args()
    try:
        Update(flags.namespace, flags.timeout, flags.tls).run()
    except KubectlError as error:
        sys.exit(f"{error}\nCheck kubectl, its current context, and --namespace.")
    except KeyboardInterrupt:
        print("The update was interrupted. Run it again to continue.", file=sys.stderr)
        sys.exit(130)


if __name__ == "__main__":
    main()
