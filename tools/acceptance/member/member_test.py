"""raregistry::Member in real processes.

    member_test.py APP REGISTRYD REGISTRYCTL
"""

import os
import pathlib
import re
import resource
import shutil
import signal
import socket
import subprocess
import sys
import tempfile
import unittest
import urllib.request

import skip
from authority import Authority
from cluster import until
from ports import free_ports, take_turn

APP, REGISTRYD, REGISTRYCTL = (os.path.abspath(path) for path in sys.argv[1:4])
# glibc installs handlers for its own signals 32 and 33 with the first thread.
STANDARD_SIGNALS = (1 << 31) - 1
# Gives the loopback interface the address 192.0.2.1 (SIOCSIFADDR).
ASSIGN_ADDRESS = """
import fcntl, socket, struct
request = struct.pack("16sH2x4B16x", b"lo", socket.AF_INET, 192, 0, 2, 1)
fcntl.ioctl(socket.socket(), 0x8916, request)
"""


def cluster_of(count, host="127.0.0.1"):
    ports = free_ports(2 * count)
    return ",".join(
        f"{i + 1}={host}:{ports[2 * i]}/{host}:{ports[2 * i + 1]}" for i in range(count)
    )


def status_field(path, name):
    return re.search(rf"^{name}:\s*(\S+)", path.read_text(), re.M).group(1)


class Process(subprocess.Popen):
    def ask(self, line):
        self.stdin.write(line + "\n")
        self.stdin.flush()
        return self.read()

    def read(self):
        return self.stdout.readline().strip()

    def exit(self):
        self.stdin.close()
        return self.wait()

    def log(self):
        self.exit()
        return self.stderr.read()

    def end(self):
        self.kill()
        self.wait()


class MemberTest(unittest.TestCase):
    def setUp(self):
        self.home = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        self.data = self.home / ".local/share/raregistry"

    def start(self, argv, settings, log=None):
        settings = {"founding_wait_ms": 0, **settings}
        env = {f"RAREGISTRY_{key.upper()}": str(v) for key, v in settings.items()}
        pipes = {"stdin": subprocess.PIPE, "stdout": subprocess.PIPE, "stderr": log}
        process = Process(argv, env={"HOME": str(self.home), **env}, text=True, **pipes)
        self.enterContext(process)
        self.addCleanup(process.end)
        return process

    def app(self, **settings):
        app = self.start([APP], settings)
        self.ok(app, "member", "client")
        return app

    def member(self, **settings):
        """An application with a Member and no Client, whose log can be read."""
        app = self.start([APP], settings, log=subprocess.PIPE)
        self.ok(app, "member")
        return app

    def registryd(self, **settings):
        node = self.start([REGISTRYD, "--recorder_mib=0"], settings)
        while not (line := node.stdout.readline()).startswith("ready"):
            self.assertTrue(line, "registryd did not start")
        return node

    def ok(self, app, *commands):
        for command in commands:
            self.assertEqual(app.ask(command), "ok", command)

    def takes_over(self, app):
        until(lambda: app.ask("error") == "ok")
        self.ok(app, "wait")

    def mount(self, volume):
        """Atomically makes the returned path lead to the directory `volume`."""
        (self.home / volume).mkdir(exist_ok=True)
        (self.home / "link").symlink_to(volume)
        return (self.home / "link").rename(self.home / "mounted")

    def test_the_lock_passes_on_after_an_exit_and_after_a_kill(self):
        first = self.app()
        self.ok(first, "wait", "error")
        self.assertEqual(first.ask("endpoints"), "127.0.0.1:7200")
        second = self.app()
        self.ok(second, "wait", "hold second")
        self.assertEqual(second.ask("error"), "waiting")
        self.assertEqual(first.exit(), 0)
        self.takes_over(second)
        third = self.app()
        self.ok(third, "wait", "lookup second", "hold third")
        second.end()
        self.takes_over(third)
        self.ok(third, "lookup third")
        self.assertEqual(os.listdir(self.data), ["development"])

    def test_a_program_that_is_killed_with_its_node_finds_its_name_free(self):
        for _ in range(3):  # The lease is an hour.
            app = self.app()
            self.ok(app, "hold mine")
            app.end()

    def test_only_a_kill_of_the_leaders_program_releases_its_names(self):
        cluster = cluster_of(3)
        apps = {n: self.app(cluster=cluster, node=n) for n in (1, 2, 3)}
        endpoints = "--endpoints=" + ",".join(re.findall(r"/([^,]+)", cluster))

        def hold_and_lead(n):
            self.ok(apps[n], "wait", f"hold of{n}")
            transfer = [REGISTRYCTL, endpoints, "transfer", str(n)]
            until(lambda: subprocess.run(transfer, check=False).returncode == 0)

        hold_and_lead(1)
        self.ok(apps[1], "leave")
        self.ok(apps[2], "hold barrier", "lookup of1")
        self.ok(apps[1], "member", "wait")
        hold_and_lead(3)
        apps[3].end()
        until(lambda: apps[2].ask("lookup of3") == "not_found")  # The lease is an hour.
        self.ok(apps[2], "lookup of1")

    def test_a_forked_child_keeps_neither_the_lock_nor_a_socket(self):
        parent = self.app(recorder_mib=1, http_listen="127.0.0.1:7280")
        self.ok(parent, "wait", "hold parent")
        (of_child,) = {parent.ask("fork"), parent.read()} - {"ok"}
        self.assertIn("after fork() or daemon()", of_child)
        self.ok(parent, "error", "lookup parent")
        with socket.create_connection(("127.0.0.1", 7280), timeout=60) as connection:
            connection.sendall(b"GET /livez HTTP/1.1\r\nHost: localhost\r\n\r\n")
            self.assertIn(b" 200 ", connection.recv(4096))
            parent.end()
            while connection.recv(4096):
                pass
        successor = self.app(recorder_mib=1, http_listen="127.0.0.1:7280")
        self.takes_over(successor)
        self.ok(successor, "hold parent")
        self.assertEqual(successor.exit(), 0)
        self.assertTrue(os.listdir(self.data / "development/traces"))

    def test_a_member_shares_the_development_cluster_of_registryd(self):
        node = self.registryd()
        app = self.app()
        self.ok(app, "wait", "hold name")
        self.assertEqual(app.ask("error"), "waiting")
        node.terminate()
        self.takes_over(app)
        self.ok(app, "lookup name", "leave")
        self.registryd()
        self.ok(app, "lookup name")

    def test_a_node_of_a_larger_cluster_waits_for_its_port(self):
        cluster = cluster_of(2)
        app = self.member(cluster=cluster, node=2)
        until(lambda: app.ask("error") == "ok")
        self.ok(app, "leave")
        with socket.create_server(("127.0.0.1", int(cluster.rsplit(":", 1)[1]))):
            self.ok(app, "member")
            until(lambda: "in use" in app.ask("error"))
        until(lambda: app.ask("error") == "ok")

    def test_another_directory_never_replaces_the_cluster_at_the_ports(self):
        cluster = cluster_of(1)
        used = self.member(cluster=cluster, data_dir=self.home / "used")
        self.ok(used, "wait", "leave")
        owner = self.member(cluster=cluster)
        self.ok(owner, "wait")
        blank = self.member(cluster=cluster, data_dir=self.home / "blank")
        self.ok(used, "member")
        for app in blank, used:
            self.assertIn("This Member is not running a node", app.ask("wait"))
        self.assertEqual(os.listdir(self.home / "blank"), [])

    def test_a_node_that_is_refused_for_good_frees_its_ports(self):
        cluster = cluster_of(3)
        apps = [self.member(cluster=cluster, node=node) for node in (1, 2, 3)]
        for app in apps:
            self.ok(app, "wait")
        self.ok(apps[2], "leave")
        blank = self.member(cluster=cluster, node=3, data_dir=self.home / "blank")
        self.assertRegex(blank.ask("wait"), "rejected this node.* `registryd format ")
        self.ok(apps[2], "member", "wait")

    def test_a_directory_that_was_moved_is_not_formatted_again(self):
        directory = self.home / "node"
        settings = {"cluster": cluster_of(1), "data_dir": directory}
        never = self.member(**settings, format="never")
        until(lambda: "is not formatted" in never.ask("error"))
        self.assertFalse(directory.exists())
        never.end()
        holder = self.member(**settings)
        self.ok(holder, "wait")
        spare = self.member(**settings)
        self.ok(spare, "wait")
        directory.rename(self.home / "moved")
        self.assertIn("Formatted", holder.log())
        until(lambda: "was moved" in spare.ask("error"))
        self.assertFalse(directory.exists())
        (self.home / "moved").rename(directory)
        self.takes_over(spare)

    def test_a_late_volume_halts_the_processes_that_have_served(self):
        settings = {"cluster": cluster_of(1), "data_dir": self.mount("volume")}
        first = self.app(**settings)
        self.ok(first, "hold name")
        first.end()

        def files():
            return {p: p.stat().st_mtime_ns for p in self.home.glob("volume/**/*")}

        before = files()
        self.mount("below")
        early = self.member(**settings)
        self.ok(early, "wait")
        spare = self.member(**settings)
        self.ok(spare, "wait")
        self.mount("volume")
        for app in early, spare:
            until(lambda: "restart this process" in app.ask("error"))
            self.assertIn("not ready", app.ask("wait"))
        self.assertEqual(files(), before)
        self.ok(self.app(**settings), "lookup name")

    def test_a_node_that_has_not_served_moves_to_its_late_volume(self):
        cluster = cluster_of(2)
        settings = {"cluster": cluster, "node": 2, "data_dir": self.mount("volume")}
        other = self.member(cluster=cluster, node=1)
        late = self.member(**settings)
        self.ok(late, "wait", "leave")
        self.mount("refused")
        self.ok(late, "member")
        self.assertIn("rejected this node", late.ask("wait"))
        self.mount("volume")
        self.takes_over(late)
        late.end()
        self.mount("enrolling")
        late = self.member(**settings, rejoin="auto")
        until(lambda: late.ask("error") == "ok")
        self.mount("volume")
        self.ok(late, "wait", "leave")
        self.ok(other, "leave", "member")
        self.mount("daemon")
        self.registryd(**settings, cluster_token="default", format="if_empty")
        self.mount("volume")
        self.ok(other, "wait")

    def test_a_deleted_directory_halts_registryd(self):
        node = self.registryd()
        app = self.start([APP], {})
        self.ok(app, "client", "hold name")
        shutil.rmtree(self.data)
        self.assertEqual(node.wait(), 4)
        self.assertFalse(self.data.exists())

    def test_a_node_outlasts_a_lack_of_descriptors(self):
        app = self.start([APP], {"cluster": cluster_of(1), "node": 1}, subprocess.PIPE)
        self.ok(app, "nothing")
        limit = resource.getrlimit(resource.RLIMIT_NOFILE)
        resource.prlimit(app.pid, resource.RLIMIT_NOFILE, (5, limit[1]))
        self.ok(app, "member")
        until(lambda: "Too many open files" in app.ask("error"))
        resource.prlimit(app.pid, resource.RLIMIT_NOFILE, limit)
        self.ok(app, "wait", "client", "hold name")
        resource.prlimit(app.pid, resource.RLIMIT_NOFILE, (3, limit[1]))
        print("fill", file=app.stdin, flush=True)
        while "waiting for a free file" not in (line := app.stderr.readline()):
            self.assertRegex(line, "^(?!.*halted).")
        resource.prlimit(app.pid, resource.RLIMIT_NOFILE, limit)
        self.assertEqual(app.read(), "ok")
        self.ok(app, "error")

    def test_a_closed_standard_descriptor_is_not_reused(self):
        app = self.start([APP], {})
        for commands in ["member", "wait"], ["client", "hold name"]:
            self.ok(app, "close", *commands)
            self.assertEqual(os.readlink(f"/proc/{app.pid}/fd/2"), "/dev/null")

    def test_two_clusters_do_not_share_a_default_directory_unnoticed(self):
        cluster = cluster_of(1)
        other = {"cluster": cluster.replace("127.0.0.1", "127.0.0.2"), "node": 1}
        first = self.member(cluster=cluster)
        self.ok(first, "wait")
        second = self.member(**other)
        self.assertIn(f"in use by the node {cluster}", second.ask("wait"))
        first.exit()
        third = self.member(**other)
        self.ok(third, "wait", "error")
        self.ok(self.member(**other), "wait")
        self.assertIn(f"another `cluster` setting: {cluster}", third.log())
        self.assertIn("in use by", second.ask("error"))

    def test_the_development_cluster_of_another_user_is_not_used(self):
        self.ok(self.app(), "hold name")
        self.home /= "other"
        self.assertIn("Set RAREGISTRY_ENDPOINTS", self.app().ask("lookup name"))
        self.ok(self.app(endpoints="127.0.0.1:7200"), "lookup name")

    def test_a_late_address_starts_the_node(self):
        unshare = skip.namespaces("--net")
        app = self.start([*unshare, APP], {"cluster": cluster_of(1, "192.0.2.1")})
        self.ok(app, "member")
        self.assertEqual(app.ask("error"), "not_found")
        enter = ["nsenter", "-t", str(app.pid), "-U", "-n", "--preserve-credentials"]
        subprocess.check_call([*enter, sys.executable, "-c", ASSIGN_ADDRESS])
        self.takes_over(app)

    def test_a_removed_node_says_so(self):
        cluster = cluster_of(3)
        apps = [self.member(cluster=cluster, node=node) for node in (1, 2, 3)]
        for app in apps:
            self.ok(app, "wait")
        remove = [REGISTRYCTL, "member", "remove", "3"]
        until(lambda: self.start(remove, {"cluster": cluster}).wait() == 0)
        until(lambda: "was removed" in apps[2].ask("error"))
        self.ok(apps[2], "leave", "member")
        until(lambda: "was removed" in apps[2].ask("error"))
        self.assertIn("was removed", apps[2].log())
        self.ok(apps[0], "error")

    def test_the_audit_log_is_written_unless_a_log_level_forbids_it(self):
        cluster = cluster_of(1)
        for level, lines in ({}, 1), ({"log_level": "warning"}, 0):
            app = self.member(cluster=cluster, **level)
            self.ok(app, "wait")
            for words in ("create", "r", "--kind=unique"), ("drop", "r"):
                ctl = self.start([REGISTRYCTL, *words], {"cluster": cluster})
                self.assertEqual(ctl.wait(), 0)
            log = app.log()
            self.assertEqual(log.count('action=drop registry="r" result=ok'), lines)
            self.assertNotIn("leader", log)

    def test_clients_without_a_member_read_the_cluster_variable(self):
        cluster = cluster_of(1)
        self.ok(self.app(cluster=cluster), "hold name")
        self.ok(self.start([APP], {"cluster": cluster}), "client", "lookup name")
        status = [REGISTRYCTL, "status"]
        self.assertEqual(self.start(status, {"cluster": cluster}).wait(), 0)
        refused = self.start(status, {"cluster": "a:1"}, log=subprocess.PIPE)
        self.assertIn("RAREGISTRY_CLUSTER is invalid", refused.log())

    def test_a_member_without_settings_follows_one_with_a_cluster(self):
        cluster = cluster_of(1)
        app = self.start([APP], {})
        self.ok(app, f"outer {cluster}", "member", "client", "hold name")
        self.assertEqual(app.ask("error"), "not_found")
        self.assertEqual(app.ask("endpoints"), cluster.split("/")[1])
        self.ok(self.app(cluster=cluster), "lookup name")
        self.assertFalse((self.data / "development").exists())

    def test_an_unintended_development_cluster_is_refused_or_reported(self):
        self.assertIn("but empty", self.member(cluster="").ask("wait"))
        self.assertIn("did you mean RAREGISTRY_CLUSTER", self.member(clusters=1).log())

    def test_the_default_directory_identifies_a_node_without_its_address(self):
        peer, client, *other = free_ports(4)

        def cluster(host):
            first = "1=127.0.0.2:{}/127.0.0.2:{}".format(*other)
            return f"{first},2={host}:{peer}/127.0.0.3:{client}"

        first = self.member(cluster=cluster("127.0.0.3"), node=2)
        until(lambda: first.ask("error") == "ok")
        first.exit()
        absent = cluster("192.0.2.1")  # No interface has it, so the bind fails.
        late = self.member(cluster=absent)
        until(lambda: "bind 192.0.2.1" in late.ask("error"))
        self.assertIn("not ready", late.ask("ready"))
        self.assertEqual(late.ask("endpoints").split(",")[0], f"127.0.0.3:{client}")
        (self.data / f"node-2-{peer}/host_name").write_text("another-machine")
        self.assertEqual(self.member(cluster=absent).ask("error"), "not_found")

    def test_a_waiting_process_that_could_not_run_the_node_is_not_ready(self):
        cluster = cluster_of(1)
        self.ok(self.member(cluster=cluster), "wait")
        other = self.member(cluster=cluster, cluster_token="other")
        self.assertIn("a different cluster_token", other.ask("wait"))

    def test_an_alias_identifies_the_node_of_a_member_and_of_registryd(self):
        # Only the resolver knows that 0x7f.1 is 127.0.0.1; it needs no DNS.
        cluster = "1=127.0.0.2:{}/127.0.0.2:{},2=0x7f.1:{}/127.0.0.1:{}".format(
            *free_ports(4)
        )
        app = self.member(cluster=cluster)
        until(lambda: app.ask("error") == "ok")
        self.assertRegex(app.ask("endpoints"), "^127.0.0.1:")
        app.exit()
        directory = next(self.data.iterdir())
        self.registryd(
            cluster=cluster, node="auto", data_dir=directory, cluster_token="default"
        )

    def test_the_list_of_a_joining_node_founds_no_cluster(self):
        app = self.member(cluster="4" + cluster_of(1)[1:])
        self.assertIn("format --join", app.ask("wait"))
        self.assertFalse(self.data.exists())

    def test_a_cluster_mixes_members_and_registryd(self):
        cluster = cluster_of(3)
        first = self.app(cluster=cluster, node=1)
        until(lambda: first.ask("error") == "ok")
        spare = self.app(cluster=cluster, node=1)
        second = self.app(cluster=cluster, node=2)
        self.assertEqual(first.ask("ready"), "not ready: ok")
        self.assertEqual(spare.ask("ready"), "not ready: waiting")
        third = {"cluster": cluster, "data_dir": self.home / "third"}
        node = self.registryd(
            **third, node=3, cluster_token="default", format="if_empty"
        )
        self.ok(spare, "wait")
        self.ok(second, "wait", "hold name")
        addresses = re.findall(r"/([^,]+)", cluster)
        self.assertEqual(second.ask("endpoints").split(",")[0], addresses[1])
        self.assertEqual(len(os.listdir(self.data)), 2)
        self.assertIn("RAREGISTRY_NODE", self.app(cluster=cluster).ask("error"))
        node.end()
        moved = self.app(**third)
        self.takes_over(moved)
        self.ok(second, "leave")
        self.ok(moved, "lookup name", "hold other")

    def test_a_longer_cluster_list_founds_no_second_cluster(self):
        cluster = cluster_of(2)
        app = self.app(cluster=cluster.split(",")[0])
        self.ok(app, "wait")
        self.assertEqual(app.exit(), 0)
        app = self.app(cluster=cluster, node=1)
        self.assertRegex(app.ask("wait"), "was formatted for the members.*`joiners`")
        self.assertEqual(len(os.listdir(self.data)), 1)

    def test_unlisted_machines_and_programs_with_endpoints_run_no_node(self):
        cluster = cluster_of(1, host="127.0.0.2")
        listed = self.app(cluster=cluster, node=1, data_dir=self.home / "n1")
        self.ok(listed, "hold name")
        for settings in {"cluster": cluster}, {"endpoints": cluster.split("/")[1]}:
            app = self.app(**settings)
            self.ok(app, "ready", "lookup name")
            self.assertEqual(app.ask("error"), "not_found")
        self.assertFalse(self.data.exists())

    def test_a_failed_disk_is_an_error_and_the_lock_stays(self):
        cluster = cluster_of(1)
        failing = self.app(cluster=cluster, log_level="off")
        self.ok(failing, "wait")
        spare = self.app(cluster=cluster)
        self.ok(spare, "wait")
        resource.prlimit(failing.pid, resource.RLIMIT_FSIZE, (0, 0))  # SIGXFSZ
        spare.stdin.write("hold name\n")
        spare.stdin.flush()
        until(lambda: "halted" in failing.ask("error"))
        watcher = self.app(cluster=cluster)
        directory = next(self.data.iterdir())
        self.assertEqual(subprocess.call(["flock", "-n", directory, "true"]), 1)
        self.assertEqual(watcher.ask("ready"), "not ready: waiting")
        self.assertIn("halted", failing.ask("wait"))
        self.ok(failing, "leave")
        self.assertEqual(spare.read(), "ok")

    def test_tls_accounts_and_http_leave_the_process_as_it_is(self):
        tls = Authority(self.home, "ca").issue("node")
        make = [REGISTRYCTL, "account", "secret", "--offline", "--out=secret"]
        secret = subprocess.check_output(make, cwd=self.home, text=True)
        http = f"127.0.0.1:{free_ports(1)[0]}"
        settings = {
            "cluster": cluster_of(1),
            "peer_tls": tls,
            "client_tls": tls,
            "tls": tls,
            "http_listen": http,
            "admin_secret_sha256": re.search("[0-9a-f]{64}", secret).group(),
            "secret_file": self.home / "secret",
        }
        app = self.start([APP], settings)
        self.ok(app, "nothing")
        hard = resource.getrlimit(resource.RLIMIT_NOFILE)[1]
        resource.prlimit(app.pid, resource.RLIMIT_NOFILE, (500, hard))
        proc = pathlib.Path(f"/proc/{app.pid}")

        def process_state():
            status = proc / "status"
            masks = (status_field(status, f"Sig{x}") for x in ("Cgt", "Ign", "Blk"))
            signals = [int(mask, 16) & STANDARD_SIGNALS for mask in masks]
            return signals, status_field(status, "Umask"), (proc / "limits").read_text()

        before = process_state()
        self.assertEqual(os.listdir(proc / "task"), [str(app.pid)])
        self.ok(app, "member", "wait")
        threads = set(os.listdir(proc / "task")) - {str(app.pid)}
        self.assertGreaterEqual(len(threads), 3)
        for thread in threads:
            blocked = int(status_field(proc / "task" / thread / "status", "SigBlk"), 16)
            for number in signal.SIGINT, signal.SIGTERM, signal.SIGPIPE, signal.SIGXFSZ:
                self.assertTrue(blocked >> (number - 1) & 1)
        self.ok(app, "client", "hold name")
        self.assertEqual(process_state(), before)
        with urllib.request.urlopen(f"http://{http}/v1/names/r/name") as response:
            self.assertEqual(response.status, 200)
        self.assertEqual(app.exit(), 0)


if __name__ == "__main__":
    with skip.for_whole_file():
        take_turn()
    unittest.main(argv=sys.argv[:1] + sys.argv[4:])
