"""Tries every HTTP route and every binary operation with four kinds of callers.

They have no credentials, wrong ones, too few permissions, and just enough. A refused
request must change nothing, and exactly the administrative changes must be audited.
The programs are found below the working directory.
"""

import contextlib
import http.client
import itertools
import json
import os
import re
import socket
import string
import subprocess
import unittest

import wire
from expectations import NOBODY, OPERATIONS, PUBLIC, ROUTES
from cluster import TIMEOUT, Cluster, until

WRONG_SECRET = "rr_" + "0" * 48
INVALID, DENIED = 12, 16  # registry/protocol/error.h
SAME_ORIGIN = {"Sec-Fetch-Site": "same-origin"}  # for a stream without a secret
NODE_LEASE_US = 10**7
NUMBERS = itertools.count(1)


def fill(template, words):
    if isinstance(template, dict):
        return {name: fill(value, words) for name, value in template.items()}
    if not isinstance(template, str):
        return template
    text = string.Template(template).substitute(words)
    return int(text) if text.isdigit() else text


def request_of(operation, content, session):
    """Puts `content` into the messages that enclose the operation."""
    path = operation.split(".")
    if "update_value" in path:  # its content includes the alternative
        del path[path.index("update_value") + 1 :]
    sequence = next(NUMBERS)
    named = {"nonce": "$NAME"}
    fenced = path[-1] not in ("save_record", "send")
    envelopes = {
        "command": {"session": session, "sequence": sequence, "acknowledged": sequence},
        "act_for": named,
        "act": named,
        "guarded_act_for": {"act": named, "fenced": fenced},
        "change_account": {"account": "$NEW" if path[-1] == "create" else "$OTHER"},
    }
    if path[-1] == "open_session":
        envelopes["command"] = {}
    for outer, inner in reversed(list(zip([""] + path, path))):
        content = envelopes.get(outer, {}) | {inner: content}
    return content


class PermissionsTest(unittest.TestCase):
    maxDiff = None

    @classmethod
    def setUpClass(cls):
        cls.cluster = Cluster()
        cls.addClassCleanup(cls.cluster.close)
        cls.admin = cls.cluster.administrator()
        cls.leader, cls.follower, _ = cls.cluster.roles()
        cls.anonymous_session = cls.open_session("")
        cls.allow("anonymous", "none")
        cls.put("registries/actors?kind=unique")
        cls.put("registries/actors.hosts?kind=duplicate")
        cls.refused = [cls.allow(f"refused{i}", "read:x") for i in range(2)]
        cls.refused = [(secret, cls.open_session(secret)) for secret in cls.refused]
        environment = {
            "RAREGISTRY_ENDPOINTS": cls.cluster.endpoints,
            "RAREGISTRY_SECRET": cls.admin,
        }
        server = cls.enterClassContext(
            subprocess.Popen(
                ["examples/call_by_name", "serve"], env=os.environ | environment
            )
        )
        cls.addClassCleanup(server.kill)
        until(lambda: cls.status("POST", "calls/counters/visits", cls.admin) == 200)
        cls.unused = cls.enterClassContext(socket.socket())
        cls.unused.bind(("127.0.0.1", 0))

    @classmethod
    def ask(cls, secret, request):
        return wire.ask(cls.cluster.clients[cls.leader], secret, request, TIMEOUT)

    @classmethod
    def status(cls, method, target, secret):
        link = http.client.HTTPConnection(
            "localhost", cls.cluster.http[cls.follower], TIMEOUT
        )
        has_body = method in ("PUT", "POST") and "add=" not in target
        has_body &= target.startswith(("names", "metadata", "calls", "records"))
        with contextlib.closing(link):
            link.request(
                method,
                target if target.startswith("/") else f"/v1/{target}",
                "new" if has_body else None,
                {"Authorization": f"Bearer {secret}"} if secret else SAME_ORIGIN,
            )
            with link.getresponse() as response:
                return response.status

    @classmethod
    def put(cls, target, body="", secret=""):
        status, response = cls.cluster.ask(
            "PUT", target, body, node=cls.leader, secret=secret or cls.admin
        )
        assert status == 200, (target, response)
        return response

    @classmethod
    def allow(cls, account, permissions):
        return cls.put(f"accounts/{account}?allow={permissions}").get("secret")

    @classmethod
    def open_session(cls, secret):
        content = {"nonce": os.urandom(16), "ttl_us": 600 * 10**6}
        return cls.ask(secret, {"command": {"open_session": content}})["session"]

    def setUp(self):
        self.audited = {}  # by account: its request, and whether that needs a line

    def expect_audit(self, words, need, request, changes):
        administrative = need.enough.startswith(("admin:", "cluster"))
        self.audited[words["PERMITTED"]] = request, administrative and changes

    def check_audit_log(self):
        def mismatches():
            log = "".join(line for n in self.cluster.nodes.values() for line in n.log)
            seen = set(re.findall(r"audit account=(\S+) \S+ action=.* result=ok", log))
            return [
                request
                for account, (request, expected) in self.audited.items()
                if expected != (account in seen)
            ]

        with contextlib.suppress(AssertionError):
            until(lambda: not mismatches())
        self.assertEqual(mismatches(), [])

    def new_account(self, name, words):
        """Returns the secret and a session, which are removed after the case."""
        secret = self.allow(name, f"write:{words['R']}")
        self.objects.callback(self.status, "DELETE", f"accounts/{name}", self.admin)
        return secret, self.open_session(secret)

    @contextlib.contextmanager
    def case(self, need):
        """Yields the words of expectations.py, the refused callers, the permitted one.

        A caller is a secret and a session.
        """
        self.__class__.leader, self.__class__.follower, _ = self.cluster.roles()
        n = next(NUMBERS)
        names = ("R", "EMPTY", "NEW", "OTHER", "NAME")
        words = {one: f"{one.lower()}-number-{n}" for one in names}
        words["ACTORS"] = "actors"
        words["FOLLOWER"] = self.follower
        words["ADDRESS"] = f"127.0.0.1:{self.unused.getsockname()[1]}"
        with contextlib.ExitStack() as self.objects:
            for registry in ("R", "EMPTY", "NEW"):
                drop = ("DELETE", f"registries/{words[registry]}", self.admin)
                self.objects.callback(self.status, *drop)
            for key in ("h", "k", "new"):
                record = f"records/{words['R']}/a/{key}"
                self.objects.callback(self.status, "DELETE", record, self.admin)
            for registry in ("R", "EMPTY"):
                self.put(f"registries/{words[registry]}?kind=unique")
            self.put(f"metadata/{words['R']}/m", "old")
            self.put(f"records/{words['R']}/a/h", "old")
            words["FOREIGN"] = self.new_account(words["OTHER"], words)[1]
            words["PERMITTED"] = f"permitted{n}"
            secret, session = self.new_account(words["PERMITTED"], words)
            words["SESSION"] = session
            for key in ("a/p?process=1&ttl=5m", "a/h?ttl=5m"):
                target = fill(f"names/$R/{key}&session=$NAME&integer", words)
                registration = self.put(target, "1", secret)["registration"]
            words["TOKEN"] = registration["revision"]
            words["NUMBER"] = registration["session"]
            sent = self.cluster.ask(
                "POST", "messages/actors/a/k?method=m&delay=1h", secret=self.admin
            )
            words["MESSAGE"] = sent[1]["id"]
            held = {"registry": "$R", "key": "a/k", "value": {"integer": 2}}
            request = fill(request_of("command.register", held, session), words)
            response = self.ask(secret, request)
            self.assertNotIn("error", response)
            words["OWN_TOKEN"] = response["revision"]
            self.allow(words["PERMITTED"], fill(need.enough or "none", words))
            refused = {
                "no credentials": ("", self.anonymous_session),
                "wrong credentials": (WRONG_SECRET, self.anonymous_session),
            }
            for i, permissions in enumerate(need.too_few):
                refused[permissions] = self.refused[i]
                self.allow(f"refused{i}", fill(permissions, words))
            yield words, refused, (secret, session)

    def state(self, words):
        """Everything that a request of the case could change."""
        reads = [{"list_registries": {}}, {"list_accounts": ""}, {"sessions": {}}]
        for registry in (words["R"], words["NEW"]):
            reads += [{one: {"registry": registry}} for one in ("list", "metadata")]
        reads.append({"queue": {"registry": words["R"], "key": "a/new"}})
        reads.append({"list_records": {"registry": words["R"]}})
        reads.append({"list_messages": {"registry": words["ACTORS"]}})
        found = [self.ask(self.admin, {"read": read}) for read in reads]
        found[-1] = found[-1]["messages"]
        for clock in ("now", "longest_wait"):
            found[-1].pop(clock, None)
        for response in found:
            self.assertNotEqual(response.get("error"), DENIED)
            response.pop("revision", None)
        # A node opens a session of its own for each account that writes over HTTP.
        sessions = found[2]["sessions"]
        sessions[:] = [one for one in sessions if one["ttl_us"] != NODE_LEASE_US]
        for account in found[1]["accounts"]:
            account.pop("sessions", None)
        status = self.ask(self.admin, {"status": {}})
        # The recording of the previous case may finish at any moment.
        recorder = sum(status["recorder"].get(one, 0) for one in ("saved", "saving"))
        return found, status["leader"], status["members"], recorder

    def test_every_route_has_an_expectation(self):
        with open("net/http/openapi.json", encoding="utf-8") as file:
            paths = json.load(file)["paths"]
        routes = {
            f"{method.upper()} {path}"
            for path, methods in paths.items()
            for method in methods.keys() - {"parameters"}
        }
        self.assertEqual(routes, {route for route in ROUTES if ROUTES[route]})

    def test_every_operation_has_an_expectation(self):
        expected = {operation for operation in OPERATIONS if OPERATIONS[operation]}
        self.assertEqual(set(wire.operations()), expected)

    def test_routes(self):
        for route, targets in ROUTES.items():
            for target, need in targets.items():
                with self.subTest(route=route, target=target), self.case(need) as case:
                    self.try_route(route.split()[0], target, need, *case)
        self.check_audit_log()

    def try_route(self, method, target, need, words, refused, permitted):
        target = fill(target, words)
        before = self.state(words)
        for name, (secret, _) in refused.items():
            expected = 200 if need is PUBLIC else 403 if name in need.too_few else 401
            self.assertEqual(self.status(method, target, secret), expected, name)
        self.assertEqual(self.state(words), before)
        self.assertEqual(self.status(method, target, permitted[0]), 200)
        self.expect_audit(words, need, (method, target), changes=method != "GET")

    def test_operations(self):
        for operation, cases in OPERATIONS.items():
            for content, need in cases:
                with self.subTest(operation, content=content), self.case(need) as case:
                    self.try_operation(operation, content, need, *case)
        self.check_audit_log()

    def try_operation(self, operation, content, need, words, refused, permitted):
        def error(secret, session):
            request = fill(request_of(operation, content, session), words)
            return self.ask(secret, request).get("error")

        before = self.state(words)
        for name, (secret, own) in refused.items():
            # A node sends the operations of a named session in a session of its own.
            in_own = not need.own_session or "act_for" in operation
            for session in [permitted[1]] + [own] * in_own:
                expected = INVALID if need is NOBODY else DENIED
                self.assertEqual(error(secret, session), expected, name)
        self.assertEqual(self.state(words), before)
        if need is not NOBODY:
            self.assertIsNone(error(*permitted))
        changes = operation == "read.backup" or not operation.startswith("read.")
        self.expect_audit(words, need, (operation, content), changes)


if __name__ == "__main__":
    unittest.main()
