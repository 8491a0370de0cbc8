"""The page holds the run whole, runs nothing else, and text stays text."""

import base64
import hashlib
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import zlib

SIMULATE = sys.argv.pop(1)
NASTY = "</script><img src=x>"
SCENARIO = f"""seed 4
op 600000 client=0 Register registry="unique" key="{NASTY}"
at 900000 Crash victim=leader down_us=300000
heal 2000000
"""


def page(*flags):
    with tempfile.TemporaryDirectory() as folder:
        scenario = pathlib.Path(folder, "scenario")
        scenario.write_text(SCENARIO, encoding="utf-8")
        html = pathlib.Path(folder, "run.html")
        subprocess.run(
            [SIMULATE, f"--scenario={scenario}", f"--html={html}", *flags],
            check=True,
            stdout=subprocess.DEVNULL,
        )
        return html.read_text(encoding="utf-8")


def element(text, beginning, end):
    return text.split(beginning)[1].split(end)[0]


def data(text):
    packed = element(text, 'id="data">', "<")
    return json.loads(zlib.decompress(base64.b64decode(packed)))


class PageTest(unittest.TestCase):
    def test_only_its_own_script_and_style_run(self):
        text = page()
        policy = element(text, 'Security-Policy" content="', '"')
        self.assertTrue(policy.startswith("default-src 'none'"))
        for tag in ("script", "style"):
            inner = element(text, f"<{tag}>", f"</{tag}>")
            digest = hashlib.sha256(inner.encode()).digest()
            self.assertIn("sha256-" + base64.b64encode(digest).decode(), policy)
        self.assertEqual(text.count("</script>"), 2)
        self.assertNotIn("<img", text)
        self.assertIsNone(re.search("https?:", text))

    def test_every_column_has_every_turn(self):
        run = data(page())
        turns = len(run["t"])
        self.assertGreater(turns, 100)
        for column in ("m", "step", "role", "term", "commit", "last", "applied"):
            self.assertEqual(len(run[column]), turns, column)
        items = run["items"]
        for column in ("kind", "flags", "peer", "text", "other"):
            self.assertEqual(len(items[column]), sum(items["count"]), column)
        self.assertEqual(len(run["calls"]), 4)
        self.assertEqual(run["members"], ["n1", "n2", "n3"])

    def test_what_happened_is_told(self):
        run = data(page())
        story = [run["texts"][line[2]] for line in run["story"]]
        self.assertTrue(any("leads term 1" in text for text in story), story)
        self.assertTrue(any(text.startswith("Crash") for text in story), story)
        names = [run["texts"][name["name"]] for name in run["names"]]
        self.assertIn("unique/" + NASTY, names)

    def test_a_member_that_takes_turns_is_not_called_paused(self):
        words = [SIMULATE, "--seed=8", "--profile=corners", "--story"]
        self.assertNotIn("runs again", subprocess.check_output(words, text=True))

    def test_changes_of_members_are_told(self):
        words = [SIMULATE, "--seed=2", "--profile=membership", "--story"]
        told = subprocess.check_output(words, text=True)
        self.assertRegex(told, r"the members are .*n5 \(learns\)")

    def test_a_part(self):
        part, whole = data(page("--from=0.8s", "--until=1s")), data(page())
        self.assertLess(len(part["t"]), len(whole["t"]))
        self.assertGreaterEqual(part["t"][0], 800_000)


if __name__ == "__main__":
    unittest.main()
