"""The machine under seeded faults, and proof that the simulation finds planted bugs."""

import contextlib
import math
import unittest
from unittest import mock

from cluster_model import ClusterModel, Visit, problem
from raregistry import _holds, _nodes, _operations, _sessions, _survey
from raregistry._cluster import OwnCluster, Votes
from raregistry._holds import Claim, Hold, Holds
from raregistry._machine import Call
from raregistry._requests import PROBE, ClusterIds, Request, lookup_request
from raregistry._requests import value_request
from raregistry._sessions import Session, Sessions
from raregistry._watch_reader import WatchReader
from simulation import PROFILES, Profile, Simulation, Violation, sweep
from world import LEASE, TIMEOUT, Client, World

PLAIN_LOCKS = Profile(plain_locks=True)


def early_wake_up():
    """The next user of a name proceeds before the release is confirmed."""
    settle = Holds._settle

    def wake_first(self, hold, name, turn):
        self._pass_on(hold, name, turn)
        yield from settle(self, hold, name, None)

    return mock.patch.object(Holds, "_settle", wake_first)


@contextlib.contextmanager
def one_identity():
    """As in release 1.2.0, all locks use one session without process numbers."""

    def withdraw(self, hold, claim):
        while not (yield from self._delete("/v1/names", claim.where)):
            pass
        self._sessions.leave(claim.session)
        claim.withdrawn = True
        hold.changed.notify()

    def without_process(hold, session, _):
        claim = Claim(hold, session, 0)
        del claim.where["process"]
        return claim

    with mock.patch.object(_holds, "Claim", without_process):
        with mock.patch.object(Holds, "_withdraw", withdraw):
            yield


class HeldBack(World):
    """Each node refuses every request after it has waited for the cluster version."""

    def __init__(self, wait):
        super().__init__(0)
        self.wait = wait

    def _arrive(self, link):
        if link.exchange.request is PROBE:
            return super()._arrive(link)
        link.cluster = self.cluster
        refusal = problem(503, "unavailable", "needs cluster version 5")
        self.at(self.now + self.wait, lambda: self._respond(link, refusal))


class ScheduleTest(unittest.TestCase):
    def start(self, client, key, wait=None):
        hold = Hold("r", "unique", key, "", wait)
        call = Call(lambda machine: machine.holds.acquire(hold), lambda *_: None)
        client.do(lambda: client.machine.start(call))
        return hold

    def look_up(self, client):
        """Returns a list that gets the error of the lookup, or None."""
        errors, request = [], lookup_request({"registry": "r", "key": "a"})
        call = Call(lambda m: m.nodes.send(request), lambda _, e: errors.append(e))
        client.do(lambda: client.machine.start(call))
        return errors

    # The periodic lookups are as rare as with 10,000 names.
    @mock.patch.object(_holds, "_CHECKS_PER_RENEWAL", 0.01)
    def test_a_reported_removal_outlasts_failed_lookups(self):
        world = World(0)
        hold = self.start(Client(world, "client"), "name")
        world.run(LEASE)
        self.assertIsNotNone(hold.granted)
        world.cluster.force_out("name")
        refusal = problem(503, "unavailable")
        with mock.patch.object(world.cluster, "_read", lambda _: refusal):
            world.run(LEASE + 2 * TIMEOUT)
        world.run(LEASE)
        self.assertIsNone(hold.granted)

    def test_only_a_lost_name_or_lock_is_reported(self):
        world, lost = World(0), []
        client = Client(world, "client")
        holds = client.machine.holds
        holds.on_lost = lambda hold: lost.append(hold.key)
        released = self.start(client, "released", 0)
        for key, wait in (("lock", 0), ("lock", 0), ("name", None)):
            self.start(client, key, wait)
        world.run(1)
        client.do(lambda: holds.end(released))
        client.paused_until = world.now + 2 * LEASE
        world.run(3 * LEASE)
        self.start(client, "closed", 0)
        world.run(1)
        client.do(lambda: client.machine.close(1, lambda *_: None))
        world.run(LEASE)
        self.assertCountEqual(lost, ["lock", "name"])

    def test_frozen_waiter_loses_its_lock_and_its_position(self):
        world = World(0)
        other, frozen = Client(world, "other"), Client(world, "frozen")
        for client, key in ((other, "b"), (frozen, "a"), (frozen, "b")):
            self.start(client, key, math.inf)
            world.run(1)
        self.assertTrue(world.cluster.queues["b"])
        frozen.paused_until = math.inf
        world.run(LEASE + 0.5)
        self.assertNotIn("a", world.cluster.names)
        self.assertFalse(world.cluster.queues["b"])

    def test_name_that_cannot_be_verified_is_lost(self):
        world = World(0)
        hold = self.start(Client(world, "client"), "a")
        world.run(LEASE)
        self.assertTrue(hold.valid(world.now))
        world.cluster.unreadable.add("a")
        world.run(LEASE / 2)
        self.assertFalse(hold.valid(world.now))

    def test_losing_stream_attempt_stays_open(self):
        """A frozen node applies it last. A proxy would pass on a reset as a close."""
        world = World(0)
        client = Client(world, "client")
        client.proxied = True
        hold = self.start(client, "a")
        world.run(1)
        (stream,) = client.links.values()
        world.frozen_until[stream.exchange.node] = world.now + LEASE / 2
        world._fail(stream)
        world.run(LEASE)
        self.assertIn("a", world.cluster.names)
        self.assertTrue(hold.valid(world.now))

    def test_refused_hold_is_fenced(self):
        """A proxy had sent the same PUT to another node, which applies it late."""
        world = World(0)
        first, second = Client(world, "first"), Client(world, "second")
        for client, key in ((first, "a"), (second, "b"), (second, "a")):
            refused = self.start(client, key)
            world.run(0.0005)
            claim = refused.claim
            world.run(1)
        put = value_request("PUT", claim.where, "")
        world.cluster.force_out("a")
        world.cluster.arrive(Visit(put, lambda _: None))
        self.assertNotIn("a", world.cluster.names)

    def test_lock_survives_ten_lost_renewals_in_a_row(self):
        """A load balancer keeps choosing a frozen node."""
        world = World(0)
        client = Client(world, "client")
        lock = self.start(client, "a", 0)
        world.run(1)
        send, lost = world.send, []

        def lose(client, exchange):
            if exchange.request.method != "PUT" or len(lost) == 10:
                return send(client, exchange)
            exchange.on_sending()
            lost.append(exchange)

        with mock.patch.object(world, "send", lose):
            world.run(2 * LEASE)
        self.assertEqual((len(lost), lock.valid(world.now)), (10, True))

    def test_a_waiter_stays_with_its_cluster(self):
        for ids in (ClusterIds(2, 2), ClusterIds(1, 2)):
            world = World(0)
            world.foreign[1] = ClusterModel(ids)
            first, second = Client(world, "first"), Client(world, "second")
            self.start(first, "a", 0)
            world.run(1)
            self.start(second, "a", 0)
            world.run(5 * LEASE)  # An idle client hears nothing from its cluster.
            second.machine.nodes.current = 1
            waiter = self.start(second, "a", math.inf)
            world.run(1)
            world.close_connections(second)
            world.run(3 * LEASE)
            self.assertEqual((waiter.token, waiter.ended), (0, False))
            self.assertFalse(world.foreign[1].sessions)

    def test_a_client_uses_only_the_cluster_that_it_names(self):
        for ids in (ClusterIds(2, 2), ClusterIds()):
            world = World(0)
            world.foreign[0] = ClusterModel(ids)
            client = Client(world, "client", cluster_id=1)
            lock = self.start(client, "a", 0)
            world.run(1)
            self.assertTrue(lock.valid(world.now) and "a" in world.cluster.names)
            self.assertEqual(world.foreign[0].revision, 1)
            alone = self.look_up(Client(world, "alone", nodes=1, cluster_id=1))
            world.run(2 * TIMEOUT)
            self.assertIn("RAREGISTRY_CLUSTER_ID is 0000000000000001", str(alone[0]))

    def test_a_client_warns_once_if_its_addresses_disagree(self):
        for ids, warnings in ((ClusterIds(2, 2), 1), (ClusterIds(1, 2), 1), (None, 0)):
            world = World(0)
            if ids:
                world.foreign[2], world.distance[2] = ClusterModel(ids), 1
            client = Client(world, "client")
            for _ in range(20):
                errors = self.look_up(client)
                world.run(0.2)
                self.assertEqual(errors, [None])
            self.assertEqual(len(client.warnings), warnings)
            self.assertEqual(world.requests, 23)

    def test_a_silent_address_delays_only_a_client_without_a_majority(self):
        for silent, seconds in ((1, 0.1), (2, 0.6)):
            world = World(0)
            world.frozen_until[:silent] = [math.inf] * silent
            errors = self.look_up(Client(world, "client"))
            world.run(seconds)
            self.assertEqual(errors, [None])

    def test_a_client_uses_its_first_address_although_others_respond_sooner(self):
        world = World(0)
        world.distance[0] = 0.1
        client = Client(world, "client")
        self.look_up(client)
        world.run(1)
        self.assertEqual(client.machine.nodes.current, 0)

    def test_a_tie_fails_and_names_both_clusters(self):
        world = World(0)
        world.foreign[0] = ClusterModel(ClusterIds(1, 2))
        world.frozen_until[2] = 2 * TIMEOUT
        client = Client(world, "client")
        hold = self.start(client, "a")
        world.run(3 * TIMEOUT)
        self.assertIs(type(hold.error), _nodes.Unavailable)
        self.assertRegex(str(hold.error), "ID 0+2 at node0 and .* ID 0+1 at node1;")
        self.assertTrue(client.machine.idle)

    def test_a_short_absence_does_not_end_a_tie(self):
        world = World(0)
        world.foreign[0] = ClusterModel(ClusterIds(1, 2))
        world.frozen_until[2] = math.inf
        client = Client(world, "client")
        self.start(client, "a")
        world.run(TIMEOUT * 0.6)
        world.outage_until = world.now + TIMEOUT * 0.3
        world.run(TIMEOUT)
        self.assertFalse(client.machine.nodes.cluster.chosen)

    def test_a_stale_read_needs_no_leader_for_the_choice(self):
        world = World(0)
        world.outage_until = world.frozen_until[2] = math.inf
        client = Client(world, "client")
        read = Request("GET", "/v1/names/r/a", {"at_least": "1"})
        call = Call(lambda m: m.nodes.send(read), lambda *_: None)
        with mock.patch.object(
            _nodes.Nodes, "start", autospec=True, side_effect=_nodes.Nodes.start
        ) as start:
            client.do(lambda: client.machine.start(call))
            world.run(TIMEOUT)
        self.assertIn(read.path, [one.args[2].path for one in start.call_args_list])

    def test_a_client_that_cannot_choose_can_diagnose_and_close(self):
        world, closed = World(0), []
        world.outage_until = world.frozen_until[2] = math.inf
        client = Client(world, "client")
        errors = self.look_up(client)
        world.run(TIMEOUT)
        self.assertIn("no_leader", str(errors[0]))
        self.start(client, "a")
        call = Call(lambda m: m.nodes.send(Request("GET", "/v1/cluster")), print)
        client.do(lambda: client.machine.start(call))
        paths = {exchange.request.path for exchange in client.links}
        self.assertEqual(paths - {"/readyz"}, {"/v1/cluster"})
        client.do(lambda: client.machine.cancel(call))
        client.do(lambda: client.machine.close(TIMEOUT, lambda *_: closed.append(1)))
        self.assertTrue(closed and client.machine.idle)

    def test_addresses_that_all_agree_need_no_leader(self):
        world = World(0)
        world.outage_until = math.inf
        client = Client(world, "client")
        self.look_up(client)
        world.run(0.1)
        self.assertEqual(client.machine.nodes.cluster.ids, world.cluster.ids)

    def test_clusters_without_a_founding_id_count_by_cluster_id(self):
        world = World(0)
        world.cluster.ids = ClusterIds(1)
        world.foreign[0] = ClusterModel(ClusterIds(2))
        self.start(Client(world, "client"), "a")
        world.run(1)
        self.assertIn("a", world.cluster.names)

    def test_an_outvoted_cluster_is_adopted_only_at_every_address(self):
        world, other = World(0), ClusterModel(ClusterIds(1, 2))
        client = Client(world, "client")
        for node in range(3):
            world.foreign[node] = other
            world.frozen_until[2] = world.now + 3 * LEASE * (node == 1)
            for _ in range(3):
                self.look_up(client)
                world.run(LEASE)
            self.assertEqual(client.machine.nodes.cluster.ids == other.ids, node == 2)

    def test_a_client_returns_to_a_near_node_and_stops_looking(self):
        world = World(0)
        world.distance = [0, 0.2, 0.2]
        client = Client(world, "client")
        lock = self.start(client, "a", 0)

        def read_for(seconds):
            before = world.requests
            for _ in range(seconds):
                self.look_up(client)
                world.run(1)
            return client.machine.nodes.current, world.requests - before

        read_for(5)
        calm = read_for(60)[1]
        world.frozen_until[0] = world.now + 20
        self.assertEqual(read_for(19)[0], 1)
        self.assertEqual(read_for(20)[0], 0)
        node, requests = read_for(60)
        self.assertEqual(node, 0)
        self.assertAlmostEqual(requests, calm, delta=1)  # by the phase of the renewals
        self.assertTrue(lock.valid(world.now))

    def test_a_closed_connection_hastens_the_renewal_of_a_lock(self):
        """A new cluster gives out names 1.5 s after its start by default."""
        world = World(0)
        client = Client(world, "client")
        lock = self.start(client, "a", 0)
        world.run(0.1)
        for node in (1, 2):  # Nodes that stop do not lengthen the pause.
            client.machine.nodes.current = node
            world.close_connections(client)
            world.run(1.1)
        world.recreate([client])
        world.run(1.2)
        self.assertFalse(lock.valid(world.now))

    def test_connections_that_keep_closing_cause_few_renewals(self):
        counts = []
        for closing in (False, True):
            world = World(0)
            client = Client(world, "client")
            lock = self.start(client, "a", 0)
            for _ in range(300):
                world.run(0.1)
                if closing:
                    client.do(client.machine.sessions.disconnected.notify)
            self.assertTrue(lock.valid(world.now))
            counts.append(world.requests)
        self.assertLessEqual(counts[1], counts[0] + 2)

    def test_a_balancer_with_one_wrong_node_moves_nobody(self):
        for ids in (ClusterIds(2, 2), ClusterIds(1, 2)):
            world = World(0)
            client = Client(world, "client", nodes=1)
            lock = self.start(client, "a", 0)
            world.run(1)
            world.balanced, world.foreign[1] = True, ClusterModel(ids)
            for _ in range(64):  # Only the wrong node responds to these at once.
                watch = _operations.Watch({"registry": "r", "prefix": "quiet"})
                call = Call(lambda m, w=watch: w.fill(m.nodes), lambda *_: None)
                client.do(lambda: client.machine.start(call))
            world.run(2 * LEASE)
            self.assertTrue(lock.valid(world.now))
            world.foreign.clear()
            world.recreate([client])
            world.run(1.5)
            self.assertFalse(lock.valid(world.now))

    def test_rare_refusals_during_a_long_poll_move_nobody(self):
        for seed in range(20):
            world = World(seed)
            client = Client(world, "client", nodes=1)
            self.look_up(client)
            world.run(1)
            own = client.machine.nodes.cluster.ids
            world.balanced, world.foreign[1] = True, ClusterModel(ClusterIds(1, 2))
            watch = _operations.Watch({"registry": "r", "prefix": "quiet"})
            call = Call(lambda m, w=watch: w.fill(m.nodes), lambda *_: None)
            client.do(lambda: client.machine.start(call))
            world.run(LEASE + 1)
            self.look_up(client)
            world.run(1)
            self.assertEqual(client.machine.nodes.cluster.ids, own, seed)

    def test_a_distant_client_counts_refusals_across_its_requests(self):
        world = World(0)
        world._latency = lambda: 0.15
        client = Client(world, "client", nodes=1)
        self.look_up(client)
        world.run(1)
        world.recreate([client])
        for _ in range(int(4 * LEASE / TIMEOUT)):
            self.look_up(client)
            world.run(TIMEOUT)
        self.assertEqual(client.machine.nodes.cluster.generation, 1)

    def read_watch(self, world, client, timeout):
        """Returns a function that reads a quiet watch, and cancels each read."""
        reader = WatchReader(_operations.Watch({"registry": "r", "prefix": "quiet"}))

        def read_for(seconds):
            for _ in range(round(seconds / timeout)):
                call = Call(reader.fill, lambda *_: None)
                client.do(lambda call=call: client.machine.start(call))
                world.run(timeout)
                client.do(lambda call=call: client.machine.cancel(call))

        read_for(3)
        return read_for

    def test_canceled_reads_of_a_watch_move_it_to_a_recreated_cluster(self):
        world = World(0)
        world._latency = lambda: 0.15
        client = Client(world, "client", nodes=1)
        read_for = self.read_watch(world, client, timeout=1)
        world.recreate([client])
        read_for(4 * LEASE)
        self.assertEqual(client.machine.nodes.cluster.generation, 1)

    def test_canceled_reads_of_a_watch_keep_it_with_its_living_cluster(self):
        world = World(0)
        client = Client(world, "client", nodes=1)
        read_for = self.read_watch(world, client, timeout=0.1)
        world.balanced, world.foreign[1] = True, ClusterModel(ClusterIds(1, 2))
        read_for(10 * LEASE)
        self.assertEqual(client.machine.nodes.cluster.generation, 0)

    def test_canceled_reads_of_a_watch_leave_a_frozen_node_and_then_end(self):
        world = World(0)
        client = Client(world, "client")
        read_for = self.read_watch(world, client, timeout=0.5)
        frozen = client.machine.nodes.current
        world.frozen_until[frozen] = math.inf
        read_for(LEASE)
        self.assertNotEqual(client.machine.nodes.current, frozen)
        world.run(2 * LEASE)
        self.assertTrue(client.machine.idle)

    def test_a_refusal_for_the_cluster_version_is_no_unknown_outcome(self):
        world, errors = HeldBack(0.4 * TIMEOUT), []
        client = Client(world, "client")
        request = value_request("PUT", {"registry": "r", "key": "a"}, "")
        call = Call(lambda m: m.nodes.send(request), lambda _, e: errors.append(e))
        client.do(lambda: client.machine.start(call))
        world.run(TIMEOUT + 1)
        self.assertEqual([error.name for error in errors], ["unavailable"])
        self.assertIs(type(errors[0]), _nodes.Unavailable)

    def test_a_session_that_does_not_open_names_the_cluster_version(self):
        world = HeldBack(0.9 * TIMEOUT)
        hold = self.start(Client(world, "client"), "a")
        world.run(TIMEOUT + 1)
        self.assertIn("needs cluster version 5", str(hold.error))

    def test_an_error_between_two_reads_of_a_watch_reaches_the_second(self):
        class Forbidden(World):
            def _arrive(self, link):
                link.cluster = self.cluster
                self._respond(link, problem(403, "permission_denied"))

        world = Forbidden(0)
        world._latency = lambda: 0.15
        client = Client(world, "client")
        reader = WatchReader(_operations.Watch({"registry": "r", "prefix": ""}))
        errors = []
        for _ in range(2):
            call = Call(reader.fill, lambda _, error: errors.append(error.name))
            client.do(lambda call=call: client.machine.start(call))
            world.run(0.05)
            client.do(lambda call=call: client.machine.cancel(call))
            world.run(2 * LEASE)
        self.assertEqual(errors, ["permission_denied"])

    def test_closing_a_watch_ends_its_request_and_its_read(self):
        world = World(0)
        client = Client(world, "client")
        reader = WatchReader(_operations.Watch({"registry": "r", "prefix": "quiet"}))
        errors = []
        call = Call(reader.fill, lambda _, error: errors.append(error.name))
        client.do(lambda: client.machine.start(call))
        world.run(1)
        client.do(lambda: reader.close(client.machine))
        self.assertEqual((errors, client.machine.calls), (["closed"], {}))

    def test_a_final_error_of_the_own_cluster_ends_a_row_of_refusals(self):
        class NoHosts(World):
            def _arrive(self, link):
                if link.exchange.request.path == "/v1/call" and not link.cluster:
                    link.cluster = self.cluster
                    return self._respond(link, problem(503, "unavailable"))
                return super()._arrive(link)

        world = NoHosts(0)
        client = Client(world, "client", nodes=1)
        hold = self.start(client, "a")
        world.run(1)
        world.balanced, world.foreign[1] = True, ClusterModel(ClusterIds(1, 2))

        def request(*_):
            return Request("POST", "/v1/call", {"registry": "t", "key": "k"})

        def relay(machine):
            return machine.nodes.relay(request(), request, world.now + TIMEOUT)

        errors = []
        for count in range(200):
            call = Call(relay, lambda _, error: errors.append(error))
            client.do(lambda call=call: client.machine.start(call))
            while len(errors) == count:
                world.run(0.002)
        self.assertTrue(hold.valid(world.now))

    def test_one_address_moves_a_client_only_after_a_lease(self):
        """A balancer may choose its wrong node for a while."""
        for seconds, moves in ((LEASE - 1, False), (2 * LEASE, True)):
            world = World(0)
            client = Client(world, "client", nodes=1)
            lock = self.start(client, "a", 0)
            world.run(1)
            world.foreign[0] = other = ClusterModel(ClusterIds(1, 2))
            for _ in range(int(seconds)):
                self.look_up(client)
                world.run(1)
                self.assertFalse(lock.valid(world.now))
            world.foreign.clear()
            self.assertEqual(client.machine.nodes.cluster.ids == other.ids, moves)

    def test_a_short_silence_does_not_move_an_idle_client(self):
        world = World(0)
        world.foreign[1] = ClusterModel(ClusterIds(1, 2))
        client = Client(world, "client")
        self.look_up(client)
        world.run(1)
        world.outage_until = world.now + 2 * TIMEOUT
        self.look_up(client)  # This failure is no part of the later silence.
        world.run(5 * LEASE)
        world.frozen_until[0] = world.frozen_until[2] = world.now + LEASE
        for _ in range(int(2 * LEASE)):
            errors = self.look_up(client)
            world.run(1)
        self.assertEqual(errors, [None])
        self.assertEqual(client.machine.nodes.cluster.ids, world.cluster.ids)

    def test_a_rare_caller_moves_although_an_address_stays_dead(self):
        world = World(0)
        client = Client(world, "client")
        self.look_up(client)
        world.run(1)
        world.frozen_until[2] = math.inf
        world.recreate([client])
        for _ in range(2):
            world.run(5 * LEASE)
            errors = self.look_up(client)
        world.run(TIMEOUT)
        self.assertEqual(errors, [None])

    def test_a_client_moves_to_a_recreated_cluster(self):
        """It moves at once only if the new cluster responds at every address."""
        for frozen in (False, True):
            world = World(0)
            client = Client(world, "client")
            lock, name = self.start(client, "a", 0), self.start(client, "b")
            world.run(1)
            world.frozen_until[2] = math.inf if frozen else 0
            world.recreate([client])
            world.run(0.5)
            self.assertEqual((lock.ended, name.ended), (not frozen, not frozen))
            world.run(2 * LEASE)
            again = self.start(client, "a", 0)
            world.run(TIMEOUT)
            self.assertTrue(lock.ended and name.ended and again.valid(world.now))
            self.assertEqual(len(world.cluster.sessions), 1)


class SimulationTest(unittest.TestCase):
    def test_seeds(self):
        seen = sweep(range(4))
        for event in ("cancellation", "loss", "LockTimeout", "OutcomeUnknown", "Lost"):
            self.assertGreater(seen[event], 0, event)
        for event in ("loss event", "held again", "nested lock"):
            self.assertGreater(seen[event], 0, event)
        self.assertTrue(seen["foreign"] + seen["same token"] and seen["recreated"])

    def test_a_seed_determines_the_run(self):
        first, second = (Simulation(7, PROFILES["hostile"]) for _ in range(2))
        first.run()
        second.run()
        self.assertEqual(first.seen, second.seen)
        self.assertEqual(first.world.requests, second.world.requests)


class PlantedBugTest(unittest.TestCase):
    def assert_found(self, rule, profile):
        profile = PROFILES.get(profile, profile)
        for seed in range(100):
            try:
                Simulation(seed, profile, rule).run()
            except Violation:
                return
        self.fail(f"no seed violates the rule: {rule}")

    def test_early_wake_up_of_release_1_2(self):
        """The next thread takes over the old registration, without any fault."""
        with one_identity():
            for seed in range(3):
                Simulation(seed, PLAIN_LOCKS).run()
            with early_wake_up():
                self.assert_found("true without the name", PLAIN_LOCKS)
                self.assert_found("repeated token", PLAIN_LOCKS)

    def test_early_wake_up_alone(self):
        """With separate identities it cannot produce two holders, but it is noticed."""
        with early_wake_up():
            self.assert_found("refused by a released name", "healthy")

    def test_late_delete(self):
        """A DELETE is repeated, and its first copy frees a later registration."""
        late = []
        original = Simulation._require

        def require(simulation, condition, rule, evidence):
            if not condition and rule == "true without the name":
                late.append(simulation.world.cluster.latest_request.method)
            original(simulation, condition, rule, evidence)

        lossy = Profile(fault_rate=0.03, plain_locks=True)
        with one_identity(), mock.patch.object(Simulation, "_require", require):
            self.assert_found("true without the name", lossy)
        self.assertEqual(late, ["DELETE"])

    def test_session_number_is_ignored(self):
        confirm = Sessions.confirm

        def without_number(self, session, reply, _):
            return confirm(self, session, reply, None)

        with mock.patch.object(Sessions, "confirm", without_number):
            self.assert_found("true without the name", "disasters")

    def test_broken_stream_is_ignored(self):
        with mock.patch.object(Session, "valid", lambda one, now: now < one.lease_end):
            self.assert_found("true without the name", "disasters")

    def test_cluster_ids_are_not_sent(self):
        with mock.patch.object(OwnCluster, "former_ids", lambda *_: ClusterIds()):
            self.assert_found("foreign write", "other clusters")

    def test_first_response_chooses_the_cluster(self):
        def first(votes, *_):
            results = (probe.result for probe in votes.probes.values())
            return next((one.ids for one in results if one.status == 200), None)

        with mock.patch.object(Votes, "winner", first):
            self.assert_found("foreign write", "wrong address")

    def test_vote_does_not_wait_for_an_election(self):
        with mock.patch.object(_survey, "_ELECTION", 0):
            self.assert_found("foreign write", "wrong address")

    def test_outvoted_cluster_is_forgotten(self):
        with mock.patch.object(_survey.Survey, "_reject", lambda *_: None):
            self.assert_found("foreign write", "wrong address")

    def test_stream_through_a_proxy_is_kept(self):
        with mock.patch.object(Sessions, "_untie", lambda *_: None):
            self.assert_found("needless loss", "restarting proxy")

    def test_watch_continues_in_a_recreated_cluster(self):
        with mock.patch.object(OwnCluster, "generation", 0):
            with mock.patch.object(OwnCluster, "lose_session", lambda *_: None):
                self.assert_found("watch", "other clusters")

    def test_whole_lease_is_trusted(self):
        with mock.patch.object(_sessions, "_LEASE_TRUSTED", 1.1):
            self.assert_found("true without the name", "disasters")

    def test_lost_lock_revives(self):
        def valid(hold, now):
            return hold.granted is not None and hold.granted.session.valid(now)

        with mock.patch.object(Hold, "valid", valid):
            self.assert_found("revived", "disasters")

    def test_loss_is_reported_only_when_the_cluster_responds(self):
        def next_change(session, now, until, *signals):
            return _holds.Wait(until, session.changed, *signals)

        with mock.patch.object(Session, "next_change", next_change):
            self.assert_found("late event", "disasters")

    def test_thread_waits_for_its_own_lock(self):
        with mock.patch.object(Holds, "_refuse_deadlock", lambda *_: None):
            self.assert_found("deadlock", "healthy")

    def test_begin_hold_gives_up(self):
        with mock.patch.object(Holds, "_register_patiently", Holds._register):
            self.assert_found("gave up", "hostile")

    def test_repeated_release_counts_as_a_loss(self):
        def found_nothing(reply):
            return reply.fields.get("removed") == 0

        with mock.patch.object(_holds, "_found_nothing", found_nothing):
            self.assert_found("needless loss", "lossy")

    def test_unanswered_claim_is_kept(self):
        withdraw = Holds._withdraw

        def only_if_granted(self, hold, claim):
            if claim.registration is not None:
                return (yield from withdraw(self, hold, claim))
            self._sessions.leave(claim.session)
            claim.withdrawn = True
            hold.changed.notify()

        with mock.patch.object(Holds, "_withdraw", only_if_granted):
            self.assert_found("orphaned", "lossy")

    def test_frozen_node_takes_the_whole_timeout(self):
        with mock.patch.object(_nodes._Retries, "_due", lambda *_: _holds.NEVER):
            self.assert_found("needless", "frozen node")

    def test_unknown_addition_is_reported_as_not_done(self):
        def not_done(cause):
            return _nodes.Unavailable(str(cause))

        with mock.patch.object(_nodes, "unknown_outcome", not_done):
            with mock.patch.object(_operations, "unknown_outcome", not_done):
                self.assert_found("addition", "hostile")


if __name__ == "__main__":
    unittest.main()
