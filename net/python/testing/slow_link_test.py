"""A program that holds a lock, and sends or receives much over a slow link."""

import math
import unittest
from collections.abc import Iterator
from typing import Any, Callable, Optional
from unittest import mock

from cluster_model import Visit, ok
from raregistry import Unavailable
from raregistry._holds import Hold
from raregistry._machine import Call, Machine
from raregistry._operations import list_page, perform
from raregistry._requests import Exchange, Request, Response
from raregistry._tasks import Steps
from raregistry._window import Window
from slow_link import SlowWorld
from world import LEASE, NODES, TIMEOUT, Client

Begin = Callable[[Machine], Steps[Any]]
MBIT = 125_000
VALUE = 60_000
PAGE = 768 * 1024


def transfer(up: int = 0, down: int = 0, repeatable: bool = True) -> Begin:
    method = "POST" if up else "GET"
    request = Request(method, "/", {"size": down}, bytes(up), repeatable=repeatable)
    return lambda machine: perform(machine.nodes, request)


def page(machine: Machine) -> Steps[Any]:
    return list_page(machine.nodes, {"size": PAGE})


def poll(machine: Machine) -> Steps[Any]:
    def build(wait: float) -> Request:
        return Request("GET", "/", {"size": 4 * VALUE}, wait=wait, page=True)

    return machine.nodes.poll(build, math.inf)


class Site:
    def __init__(self, rate: float = MBIT, seed: int = 0) -> None:
        self.rate = rate
        self.world = SlowWorld(seed, rate)
        self.client = Client(self.world, "client")
        self.errors: list[Optional[Exception]] = []
        handle = self.world.cluster._handle

        def respond(visit: Visit) -> Optional[Response]:
            size = visit.request.parameters.get("size")
            if size is None:
                return handle(visit)
            return ok(registrations=[], revision=1, next=None, filler="x" * int(size))

        setattr(self.world.cluster, "_handle", respond)
        self.lock = self.acquire("lock")

    def acquire(self, key: str, value: str = "") -> Hold:
        lock = Hold("r", "unique", key, value, 0)
        self.run(1, lambda machine: machine.holds.acquire(lock))
        return lock

    def run(self, seconds: float, begin: Begin, count: int = 1) -> None:
        self.errors.clear()
        for _ in range(count):
            call = Call(begin, lambda _, error: self.errors.append(error))
            self.client.do(lambda: self.client.machine.start(call))
        self.world.run(seconds)


def sites() -> Iterator[Site]:
    return (Site(rate * MBIT, seed) for seed, rate in enumerate((1, 2, 20)))


class SlowLinkTest(unittest.TestCase):
    def assert_carries(self, site: Site, begin: Begin, count: int, size: int) -> None:
        """All requests succeed, with little more time and traffic than they need."""
        world, allowed = site.world, 1.3 * count * size
        world.up.carried = world.down.carried = 0
        site.run(allowed / site.rate + 1, begin, count)
        self.assertTrue(site.lock.valid(world.now), "the lock was lost")
        self.assertEqual(site.errors, [None] * count)
        self.assertLess(max(world.up.carried, world.down.carried), allowed)

    def test_a_burst_of_writes(self) -> None:
        for repeatable in (False, True):
            for site in sites():
                self.assert_carries(site, transfer(VALUE, 0, repeatable), 100, VALUE)

    def test_without_the_window_the_burst_costs_the_lock(self) -> None:
        with mock.patch.object(Window, "has_room", lambda *_: True):
            with self.assertRaisesRegex(AssertionError, "the lock was lost"):
                self.test_a_burst_of_writes()

    def test_a_page_that_takes_longer_than_the_timeout(self) -> None:
        self.assert_carries(Site(), page, 1, PAGE)

    def test_without_progress_the_page_fails(self) -> None:
        with mock.patch.object(Exchange, "on_receiving", lambda *_: None):
            with self.assertRaisesRegex(AssertionError, "Unavailable"):
                self.assert_carries(Site(), page, 1, PAGE)

    def test_a_burst_of_reads_on_a_link_that_is_known_to_be_slow(self) -> None:
        site = Site()
        self.assert_carries(site, page, 1, PAGE)
        self.assert_carries(site, page, 10, PAGE)
        self.assert_carries(site, transfer(down=VALUE), 1, VALUE)
        self.assert_carries(site, transfer(down=VALUE), 100, VALUE)

    def test_the_first_burst_of_reads(self) -> None:
        for site in sites():
            self.assert_carries(site, transfer(down=VALUE), 100, VALUE)

    def test_the_first_burst_of_pages(self) -> None:
        self.assert_carries(Site(), page, 12, PAGE)

    def test_one_small_response_ends_the_limit_on_reads(self) -> None:
        site = Site()
        window, read = site.client.machine.nodes.window, Request("GET", "/")
        self.assertTrue(window.applies_to(read))
        site.run(1, transfer(down=10))
        self.assertFalse(window.applies_to(read))

    def test_watches_that_are_behind_take_turns(self) -> None:
        site = Site()
        self.assert_carries(site, poll, 1, 4 * VALUE)
        self.assert_carries(site, poll, 30, 4 * VALUE)

    def test_checks_of_large_values_leave_room(self) -> None:
        site = Site()
        self.assert_carries(site, page, 1, PAGE)
        locks = [site.acquire(f"k{n}", "x" * 30_000) for n in range(20)]
        site.run(4 * PAGE / MBIT, page, 2)
        self.assertEqual(site.errors, [None] * 2)
        self.assertTrue(all(lock.valid(site.world.now) for lock in locks))

    def test_another_request_keeps_its_timeout(self) -> None:
        site = Site()
        site.run(TIMEOUT + 0.1, transfer(down=PAGE))
        self.assertIsInstance(site.errors[0], Unavailable)

    def test_a_page_that_is_always_cut_off_fails(self) -> None:
        site = Site()
        site.run(0, page)
        for _ in range(6):
            site.world.run(TIMEOUT / 2)
            site.world.close_connections(site.client)
        self.assertIsInstance(site.errors[0], Unavailable)

    def test_a_burst_avoids_a_frozen_node(self) -> None:
        site = Site(2 * MBIT)
        site.world.frozen_until[0] = math.inf
        self.assert_carries(site, transfer(VALUE), 100, VALUE)

    def test_a_burst_fails_in_an_outage(self) -> None:
        site = Site(1000 * MBIT)
        site.world.frozen_until = [math.inf] * NODES
        site.run(LEASE, transfer(VALUE), 100)
        self.assertEqual(sum(error is not None for error in site.errors), 100)


if __name__ == "__main__":
    unittest.main()
