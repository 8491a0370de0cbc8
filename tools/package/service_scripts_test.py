"""The maintainer scripts start and stop the service at the right times.

The scripts run in the order that dpkg uses, with mocks of the system's tools and with a
temporary directory in place of /run and /var.
"""

import pathlib
import re
import subprocess
import tempfile
import unittest

DEBIAN = pathlib.Path("tools/package/debian")
MOCKS = {
    "deb-systemd-invoke": 'echo "$1"',
    "deb-systemd-helper": 'echo "$1" >&2',
    "systemctl": "",
    "getent": "",
    "install": "",
}
INSTALL = ["preinst install", "postinst configure"]
REMOVE = ["prerm remove", "postrm remove"]
REINSTALL = ["preinst install 1.2.0 1.3.0", "postinst configure 1.2.0"]


def upgrade(old):
    return [f"preinst upgrade {old} 1.3.0", f"postinst configure {old}"]


class ServiceScriptsTest(unittest.TestCase):
    def actions(self, calls, systemd=True, **mocks):
        """Returns what the scripts ask systemd to do with the unit."""
        root = pathlib.Path(self.enterContext(tempfile.TemporaryDirectory()))
        (root / ("run/systemd/system" if systemd else "run")).mkdir(parents=True)
        for name, body in (MOCKS | mocks).items():
            (root / name).write_text(f"#!/bin/sh\n{body}\n")
            (root / name).chmod(0o755)
        actions = []
        for call in calls:
            name, *arguments = call.split()
            text = (DEBIAN / name).read_text()
            actions += subprocess.check_output(
                ["sh", "-c", re.sub(" /(run|var)/", rf" {root}/\1/", text), name]
                + arguments,
                env={"PATH": f"{root}:/usr/bin:/bin"},
                stderr=subprocess.STDOUT,
                text=True,
            ).split()
        return actions

    def test_the_first_installation_enables_and_starts(self):
        self.assertEqual(self.actions(INSTALL), ["enable", "start"])

    def test_a_missing_user_or_group_is_created_alone(self):
        mocks = {"useradd": 'echo useradd "$@"', "groupadd": "echo groupadd"}
        actions = self.actions(INSTALL, getent='[ "$1" = group ]', **mocks)
        self.assertEqual(actions[:4], ["useradd", "--system", "--gid", "raregistry"])
        actions = self.actions(INSTALL, getent='[ "$1" = passwd ]', **mocks)
        self.assertEqual(actions, ["groupadd", "enable", "start"])

    def test_an_upgrade_restarts_only_a_running_node(self):
        actions = self.actions(INSTALL + upgrade("1.2.0"))
        self.assertEqual(actions, ["enable", "start", "try-restart"])

    def test_an_upgrade_from_a_package_without_a_service_starts_nothing(self):
        self.assertEqual(self.actions(upgrade("1.1")), [])

    def test_an_installation_after_a_removal_starts(self):
        self.assertEqual(self.actions(REMOVE + REINSTALL), ["stop", "start"])

    def test_an_aborted_removal_starts(self):
        actions = self.actions(["prerm remove", "postinst abort-remove"])
        self.assertEqual(actions, ["stop", "start"])

    def test_nothing_starts_without_systemd(self):
        calls = INSTALL + REMOVE + REINSTALL + ["postrm purge"]
        self.assertEqual(self.actions(calls, systemd=False), ["enable"])

    def test_the_flight_recording_outlives_a_killed_service(self):
        unit = (DEBIAN / "raregistry.service").read_text()
        self.assertNotRegex(unit, "(?m)^(RemoveIPC|DynamicUser)=")

    def test_a_node_whose_address_arrives_late_is_started_again(self):
        # Until then, the node exits with code 1.
        unit = (DEBIAN / "raregistry.service").read_text().splitlines()
        self.assertIn("Restart=on-failure", unit)
        self.assertIn("RestartPreventExitStatus=2 3 5", unit)
        self.assertIn("StartLimitIntervalSec=0", unit)


if __name__ == "__main__":
    unittest.main()
