"""Runs update.py against a model of Kubernetes with a simulated clock."""

import json
import math
import os
import unittest
from typing import Any
from unittest import mock

import update

PAUSE = 35


class UpdateTest(unittest.TestCase):
    def setUp(self) -> None:
        self.now = 0.0
        self.image = "new"
        self.strategy = "OnDelete"
        self.observed_at = 0
        self.refusals = 0
        self.interrupt_at = math.inf
        self.evicted: list[int] = []
        self.pods: list[dict[str, Any]] = [
            {"uid": str(n), "image": "old", "ready_at": -100} for n in range(3)
        ]
        self.members = {f"n{n}": ("voter", "voter") for n in (1, 2, 3)}
        self.stalled: list[str] = []
        self.denied = ""  # the error of a status
        self.local_access = False  # despite that error
        self.reaches_own_service = True
        self.executed: list[tuple[tuple[str, ...], str]] = []
        self.enterContext(mock.patch.dict("os.environ", clear=True))
        clock = mock.Mock(monotonic=lambda: self.now, sleep=self.sleep)
        self.enterContext(mock.patch.multiple(update, time=clock, kubectl=self.kubectl))
        self.enterContext(mock.patch("sys.argv", ["update.py"]))

    def sleep(self, seconds: float) -> None:
        self.now += seconds
        for n, pod in enumerate(self.pods):
            if self.now >= pod.get("gone_at", math.inf) + 4:
                ready_at = math.inf if self.image == "broken" else self.now + 200
                self.pods[n] = {
                    "uid": f"{n}@{self.now}",
                    "image": self.image,
                    "ready_at": ready_at,
                }
        if self.now >= self.interrupt_at:
            self.interrupt_at = math.inf
            raise KeyboardInterrupt

    def kubectl(self, namespace: str, *words: str, body: str = "") -> Any:
        if words[0] == "create":
            return self.evict(json.loads(body))
        if words[0] == "exec":
            self.executed.append((words, body))
            return self.status(int(words[2][-1]), words[-1])
        if words[1] == "pods":
            gone_at = enumerate(pod.get("gone_at", math.inf) for pod in self.pods)
            return {"items": [self.item(n) for n, time in gone_at if self.now < time]}
        observed = self.now >= self.observed_at
        return {
            "metadata": {"generation": 2},
            "spec": {
                "replicas": len(self.pods),
                "minReadySeconds": PAUSE,
                "updateStrategy": {"type": self.strategy},
            },
            "status": {
                "observedGeneration": 2 if observed else 1,
                "updateRevision": self.image if observed else "old",
            },
        }

    def status(self, ordinal: int, last_flag: str) -> Any:
        """A member's address is its name, and only members with a pod respond."""
        pod = self.pods[ordinal]
        if self.now < pod["ready_at"] and "works" not in pod:
            raise update.KubectlError("The container is not running.")
        nodes, denied = [f"n{ordinal + 1}"], "" if self.local_access else self.denied
        if last_flag.startswith("--endpoints="):
            nodes = last_flag.removeprefix("--endpoints=").split(",")
            denied = self.denied
        members = [
            {"node": node, "client_address": node, "before": before, "after": after}
            for node, (before, after) in self.members.items()
        ]
        endpoints = [
            {"node": node, "leader": "n1", "members": members}
            if int(node[1:]) <= len(self.pods) and not denied
            else {"error": denied or "unavailable", "detail": "no response"}
            for node in nodes
        ]
        if not self.reaches_own_service and len(nodes) > 1:
            own = nodes.index(f"n{ordinal + 1}")
            endpoints[own] = {"error": "unavailable", "detail": "no response"}
        return {"endpoints": endpoints, "stalled_voters": self.stalled}

    def item(self, n: int) -> dict[str, Any]:
        """A terminating pod still reports that it is ready."""
        pod = self.pods[n]
        labels = {"controller-revision-hash": pod["image"]}
        metadata = {"name": f"raregistry-{n}", "uid": pod["uid"], "labels": labels}
        if "gone_at" in pod:
            metadata["deletionTimestamp"] = pod["gone_at"]
        condition = {
            "type": "Ready",
            "status": str(self.now >= pod["ready_at"]),
            "lastTransitionTime": self.now if "flaps" in pod else pod["ready_at"],
        }
        return {"metadata": metadata, "status": {"conditions": [condition]}}

    def evict(self, eviction: Any) -> None:
        if self.refusals:
            self.refusals -= 1
            raise update.KubectlError("The disruption budget allows no eviction.")
        n = int(eviction["metadata"]["name"][-1])
        precondition = eviction["deleteOptions"]["preconditions"]
        self.assertEqual(precondition, {"uid": self.pods[n]["uid"]})
        for other in self.pods[:n] + self.pods[n + 1 :]:
            self.assertNotIn("gone_at", other)
            self.assertGreaterEqual(self.now - other["ready_at"], PAUSE)
        self.pods[n]["gone_at"] = self.now + 6
        self.evicted.append(n)

    def succeeds(self, evicted: list[int]) -> None:
        update.main()
        self.assertEqual(self.evicted, evicted)
        for pod in self.pods:
            self.assertEqual(pod["image"], self.image)
            self.assertGreaterEqual(self.now - pod["ready_at"], PAUSE)

    def stops(self, message: str, evicted: list[int]) -> None:
        self.assertRaisesRegex(SystemExit, message, update.main)
        self.assertEqual(self.evicted, evicted)

    def test_each_pod_is_replaced_once(self) -> None:
        self.succeeds([2, 1, 0])
        self.succeeds([2, 1, 0])

    def test_a_pod_that_is_down_goes_first(self) -> None:
        self.pods[0]["ready_at"] = math.inf
        self.succeeds([0, 2, 1])

    def test_two_pods_are_down(self) -> None:
        self.pods[0]["ready_at"] = self.pods[1]["ready_at"] = math.inf
        self.stops("to become ready", [])

    def test_a_pod_never_finishes_terminating(self) -> None:
        self.pods[0]["gone_at"] = math.inf
        self.stops("raregistry-0 to become ready", [])

    def test_a_pod_is_unready_between_polls(self) -> None:
        self.pods[0]["flaps"] = True
        self.stops("raregistry-0 to stay ready", [])

    def test_a_broken_image_costs_one_pod_and_can_be_reverted(self) -> None:
        self.image = "broken"
        for _ in range(2):
            self.stops("raregistry-2 to become ready", [2])
        self.image = "old"
        self.succeeds([2, 2])

    def test_an_interrupted_update_continues(self) -> None:
        for self.interrupt_at in (38, 44, 100, 250):
            self.stops("130", [2])
        self.succeeds([2, 1, 0])

    def test_a_refused_eviction_is_retried(self) -> None:
        self.refusals = 3
        self.succeeds([2, 1, 0])

    def test_a_slow_controller_does_not_end_the_update(self) -> None:
        self.observed_at = 100
        self.succeeds([2, 1, 0])

    def test_voters_without_pods_must_be_removed_first(self) -> None:
        self.members |= {"n4": ("voter", "voter"), "n5": ("voter", "voter")}
        self.stops("majority, because n4 is not working, n5 is not working", [])
        del self.members["n5"]
        self.stops("majority, because n4 is not working", [])
        self.members["n4"] = ("voter", "none")
        self.stops("majority, because n4 is not working", [])
        self.members["n4"] = ("learner", "learner")
        self.succeeds([2, 1, 0])

    def test_a_learner_is_replaced_but_does_not_count(self) -> None:
        self.members["n3"] = ("learner", "learner")
        self.stops("raregistry-1 would cost the majority.* n3 is not a voter", [2])

    def test_a_stalled_voter_does_not_count(self) -> None:
        self.stalled = ["n1"]
        self.stops("n1 is not working", [])

    def test_an_unready_pod_is_replaced_despite_dead_voters(self) -> None:
        self.members |= {"n4": ("voter", "voter"), "n5": ("voter", "voter")}
        self.pods[0]["ready_at"] = math.inf
        self.stops("would cost the majority", [0])

    def test_an_unready_pod_may_have_a_needed_voter(self) -> None:
        self.members |= {"n4": ("voter", "voter"), "n5": ("voter", "voter")}
        self.pods[0] |= {"ready_at": math.inf, "works": True}
        self.stops("raregistry-0 would cost the majority", [])
        self.stalled = ["n1"]
        self.stops("would cost the majority", [0])

    def test_pods_need_not_reach_their_own_services(self) -> None:
        self.reaches_own_service = False
        self.test_each_pod_is_replaced_once()

    def test_a_single_node_is_replaced(self) -> None:
        del self.pods[1:], self.members["n2"], self.members["n3"]
        self.succeeds([0])

    def test_no_pod_is_evicted_without_a_status(self) -> None:
        self.denied = "unavailable"
        for self.local_access in False, True:
            self.stops("no response\n.*--tls.*RAREGISTRY_SECRET_FILE", [])

    def test_a_wrong_secret_ends_the_update_at_once(self) -> None:
        self.denied = "permission_denied"
        self.stops("^Cannot get the status", [])

    def test_an_unready_pod_that_works_is_not_evicted_without_access(self) -> None:
        self.pods[0] |= {"ready_at": math.inf, "works": True}
        self.denied = "permission_denied"
        self.stops("^Cannot get the status of raregistry-0", [])
        self.denied, self.local_access = "unavailable", True
        self.stops("Cannot get the status of raregistry-0", [])

    def test_a_misplaced_secret_is_not_printed(self) -> None:
        os.environ["RAREGISTRY_SECRET_FILE"] = "rr_secret"
        self.stops("_FILE: No such file or directory$", [])

    def test_the_secret_is_not_an_argument(self) -> None:
        os.environ["RAREGISTRY_SECRET"] = "rr_secret"
        self.succeeds([2, 1, 0])
        self.assertEqual({body for _, body in self.executed}, {"rr_secret\n"})
        self.assertNotIn("rr_secret", str([words for words, _ in self.executed]))

    def test_a_rolling_update_is_rejected(self) -> None:
        self.strategy = "RollingUpdate"
        self.stops("OnDelete", [])


if __name__ == "__main__":
    unittest.main(buffer=True)
