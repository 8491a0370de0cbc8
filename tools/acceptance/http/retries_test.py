"""The table "Retries" of docs/http.md. Arguments: registryd and registryctl.

Each write is sent twice, to different nodes, with another client's change in between.
relay_test.py repeats actor calls.
"""

import signal

from http_case import HttpCase, main
from cluster import freeze, until
from ports import free_ports


class RetriesTest(HttpCase):
    def setUp(self):
        self.await_version()
        super().setUp()
        self.own, self.other = self.new_session(), self.new_session()
        self.record = f"records/{self.registry}/k"

    def twice(self, request, *between, secret=""):
        """Returns the status and body of the second attempt."""
        self.first = self.ok(*request, secret=secret)
        for change in between:
            self.ok(*change, node="3", secret=secret)
        return self.cluster.ask(*request, node="2", secret=secret)

    def take(self, session, value):
        return "PUT", f"{self.name}?session={session}&integer", str(value)

    def token(self):
        return self.ok(*self.take(self.own, 1))["registration"]["revision"]

    def values(self):
        return [holder["value"] for holder in self.holders()]

    def stored(self):
        return self.ok("GET", self.record)["value"]

    def test_a_registration_does_not_displace_the_next_holder(self):
        evict = "DELETE", f"{self.name}?force"
        status, _ = self.twice(self.take(self.own, 1), evict, self.take(self.other, 2))
        self.assertEqual((status, self.values()), (409, [2]))

    def test_a_release_spares_the_next_holder(self):
        for path in (
            f"{self.name}?session={self.own}",
            f"{self.name}?force&token=TOKEN",
            f"sessions/{self.own}",
            "sessions/NUMBER",
        ):
            with self.subTest(path):
                self.ok("DELETE", f"{self.name}?force")
                self.ok("PUT", f"sessions/{self.own}?ttl=10m")
                token, number = self.token(), self.holders()[0]["session"]
                path = path.replace("TOKEN", str(token)).replace("NUMBER", str(number))
                self.twice(("DELETE", path), self.take(self.other, 2))
                self.assertEqual(self.values(), [2])

    def test_a_session_is_opened_once(self):
        request = "PUT", "sessions/opened-twice?ttl=10m"
        _, second = self.twice(request, self.take(self.other, 2))
        self.assertEqual(second["session"], self.first["session"])

    def test_a_guarded_update_takes_effect_once(self):
        for guard in (f"session={self.own}&sequence=1", "expect=MODIFIED"):
            with self.subTest(guard):
                self.token()
                guard = guard.replace("MODIFIED", str(self.holders()[0]["modified"]))
                add = "POST", f"{self.name}?add=10&{guard}"
                self.twice(add, ("POST", f"{self.name}?add=100"))
                self.assertEqual(self.values(), [111])

    def test_a_holders_record_write_takes_effect_once(self):
        for sequence, request in enumerate((("PUT", "old"), ("DELETE",)), 1):
            with self.subTest(request):
                query = f"session={self.own}&token={self.token()}&sequence={sequence}"
                write = request[0], f"{self.record}?{query}", *request[1:]
                self.twice(write, ("PUT", f"{self.record}?force", "new"))
                self.assertEqual(self.stored(), "new")

    def test_a_forced_record_write_with_a_token_spares_the_next_holder(self):
        for request in (("PUT", "reset"), ("DELETE",)):
            with self.subTest(request):
                self.ok("DELETE", f"{self.name}?force")
                path = f"{self.record}?force&token={self.token()}"
                status, _ = self.twice(
                    (request[0], path, *request[1:]),
                    ("PUT", self.record, "new"),
                    self.take(self.other, 2),
                )
                self.assertEqual((status, self.values()), (409, [2]))
                self.assertEqual(self.stored(), "new")
                self.ok("DELETE", f"{self.name}?session={self.other}")
                self.refused(404, "not_found", request[0], path, *request[1:])
                self.assertEqual(self.stored(), "new")

    def test_registryctl_forces_only_the_named_holder(self):
        token = f"--token={self.token()}"
        self.cluster.ctl("unregister", self.registry, "k", "--force", token)
        self.ok(*self.take(self.other, 2))
        self.cluster.ctl("unregister", self.registry, "k", "--force", token, code=1)
        put = "records", "put", self.registry, "k", "v", "--force", token
        self.assertNotIn("pass --force", self.cluster.ctl(*put, code=1))
        self.assertEqual(self.values(), [2])

    def test_unguarded_requests_are_not_safe(self):
        self.token()
        self.twice(("POST", f"{self.name}?add=10"), ("POST", f"{self.name}?add=100"))
        self.assertEqual(self.values(), [121])
        self.twice(("DELETE", f"{self.name}?force"), self.take(self.other, 2))
        self.assertEqual(self.values(), [])

    def test_plain_writes_act_again(self):
        self.twice(("PUT", self.record, "old"), ("PUT", self.record, "new"))
        self.assertEqual(self.stored(), "old")
        self.twice(("DELETE", self.record), ("PUT", self.record, "new"))
        self.refused(404, "not_found", "GET", self.record)
        entry = f"metadata/{self.registry}/k"
        _, second = self.twice(("PUT", entry, "old"), ("PUT", entry, "new"))
        self.assertEqual(second["previous"], "new")
        _, second = self.twice(("DELETE", entry), ("PUT", entry, "new"))
        self.assertEqual(second["previous"], "new")
        create = "PUT", f"registries/{self.registry}?kind=unique"
        drop = "DELETE", f"registries/{self.registry}"
        self.twice(drop, create)
        self.refused(404, "not_found", "GET", f"names/{self.registry}")
        self.twice(create, drop)
        self.token()
        self.twice(("POST", self.name, "old"), ("POST", self.name, "new"))
        self.assertEqual(self.values(), ["old"])

    def test_a_repeated_drop_spares_a_registry_that_is_in_use(self):
        create = "PUT", f"registries/{self.registry}?kind=unique"
        drop = "DELETE", f"registries/{self.registry}"
        status, _ = self.twice(drop, create, self.take(self.other, 2))
        self.assertEqual((status, self.values()), (409, [2]))

    def test_a_transfer_acts_again(self):
        _, second = self.twice(("POST", "transfer?to=1"), ("POST", "transfer?to=3"))
        self.assertEqual(second, self.first)

    def test_changes_of_members_act_again(self):
        peer, client = free_ports(2)
        addresses = f"peer=127.0.0.1:{peer}&client=127.0.0.1:{client}"
        add, remove = ("PUT", f"members/4?learner&{addresses}"), ("DELETE", "members/4")
        status, second = self.twice(add, self.take(self.other, 2))
        self.assertEqual((status, second["members"]), (200, self.first["members"]))
        self.twice(remove, ("PUT", f"members/5?learner&{addresses}"))
        self.assertEqual(len(self.ok("GET", "members")["members"]), 4)
        self.assertEqual(len(self.ok("DELETE", "members/5")["members"]), 3)


class AccountsTest(HttpCase):
    @classmethod
    def setUpClass(cls):
        super().setUpClass()
        cls.admin = cls.cluster.administrator()

    def as_admin(self, *request, **options):
        return self.ok(*request, secret=self.admin, **options)

    def test_changes_of_accounts_act_again(self):
        create = "PUT", "accounts/a?allow=read:r"
        old = self.as_admin(*create)["secret"]
        self.as_admin("PUT", "accounts/a?allow=write:r")
        self.assertNotIn("secret", self.as_admin(*create, node="2"))
        first = self.as_admin("POST", "accounts/a")["secret"]
        self.assertNotEqual(self.as_admin("POST", "accounts/a")["secret"], first)
        self.refused(401, "permission_denied", "GET", "registries", secret=old)
        self.as_admin("DELETE", "accounts/a")
        self.as_admin(*create)
        self.as_admin("DELETE", "accounts/a", node="2")
        accounts = self.as_admin("GET", "accounts")["accounts"]
        self.assertNotIn("a", [account["name"] for account in accounts])

    def test_a_revoked_secret_does_not_spoil_the_survey_of_another_viewer(self):
        """The paused node gets the requests before it learns of the revocation."""
        secret = self.as_admin("PUT", "accounts/viewer?allow=read:r")["secret"]
        leader, follower, stale = self.cluster.roles()
        until(lambda: self.cluster.ask("GET", "status", secret=secret, node=stale))
        freeze(self.cluster.nodes[stale].process)
        self.as_admin("DELETE", "accounts/viewer", node=leader)
        viewers = [
            self.start("GET", "cluster", secret=one, node=stale)
            for one in (self.admin, secret) * 4
        ]
        self.cluster.nodes[stale].process.send_signal(signal.SIGCONT)
        for viewer in viewers[::2]:
            status, report = self.finish(viewer)
            self.assertEqual(status, 200)
            for member in report["members"]:
                self.assertNotIn("denied", member["problems"], (follower, report))


if __name__ == "__main__":
    main()
