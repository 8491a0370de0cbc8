"""The page holds the run whole, runs nothing else, and text stays text."""

import base64
import hashlib
import itertools
import json
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest
import zlib

from browser import Browser

SIMULATE = sys.argv.pop(1)
NASTY = "</script><img src=x>"
SCENARIO = f"""seed 4
op 600000 client=0 Register registry="unique" key="{NASTY}"
at 900000 Crash victim=leader down_us=300000
heal 2000000
"""
NODE_FAILED = 14  # The exit code of BROKEN, in which a node cannot restart.
BROKEN = f"""seed 4
config lying_disks=yes
op 600000 client=0 Register registry="unique" key="{'long-' * 40}"
at 900000 PowerCut down_us=300000
heal 2000000
"""
# Draws the picture again, and returns the box of each text on it.
LABELS = """(key => {
  const ink = picture.getContext('2d'), boxes = [];
  ink.fillText = (text, x, y) => {
    const size = ink.measureText(text);
    boxes.push([x, y - size.actualBoundingBoxAscent, x + size.width,
                y + size.actualBoundingBoxDescent, text]);
  };
  document.dispatchEvent(new KeyboardEvent('keydown', {key}));
  delete ink.fillText;
  return [picture.clientWidth, picture.clientHeight, boxes];
})"""


def page(*flags, text=SCENARIO, code=0):
    with tempfile.TemporaryDirectory() as folder:
        scenario = pathlib.Path(folder, "scenario")
        scenario.write_text(text, encoding="utf-8")
        html = pathlib.Path(folder, "run.html")
        source = [f"--scenario={scenario}"] if text else []
        command = [SIMULATE, *source, f"--html={html}", *flags]
        done = subprocess.run(command, check=False, capture_output=True)
        assert done.returncode == code, done
        return html.read_text(encoding="utf-8")


def element(text, beginning, end):
    return text.split(beginning)[1].split(end)[0]


def data(text):
    packed = element(text, 'id="data">', "<")
    return json.loads(zlib.decompress(base64.b64decode(packed)))


def with_data(text, run):
    packed = base64.b64encode(zlib.compress(json.dumps(run).encode())).decode()
    return text.replace(element(text, 'id="data">', "<"), packed)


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
        self.assertTrue(any("crashes" in text for text in story), story)
        names = [run["texts"][name["name"]] for name in run["names"]]
        self.assertIn("unique/" + NASTY, names)

    def test_a_member_that_takes_turns_is_not_called_paused(self):
        words = [SIMULATE, "--seed=10", "--profile=corners", "--story"]
        self.assertNotIn("runs again", subprocess.check_output(words, text=True))

    def test_changes_of_members_are_told(self):
        words = [SIMULATE, "--seed=2", "--profile=membership", "--story"]
        told = subprocess.check_output(words, text=True)
        self.assertRegex(told, r"the members are .*n5 \(learns\)")

    def test_a_part(self):
        part, whole = data(page("--from=0.8s", "--until=1s")), data(page())
        self.assertLess(len(part["t"]), len(whole["t"]))
        self.assertGreaterEqual(part["t"][0], 800_000)


def faults(text):
    return [fault["text"] for fault in data(text)["faults"]]


class FaultWordsTest(unittest.TestCase):
    def test_nodes_directions_and_durations(self):
        expected = {
            "Topology cuts=4": "n1 cannot send to n3",
            "Topology first=n2 cuts=4": "n2 cannot send to n1",
            "Topology cuts=132096": "n2 cannot exchange messages with n3",
            "Partition with=n2 way=in": "n1 and n3 cannot send to n2",
            "Clog from=4 to=1": "client 1 cannot send to n2",
            "WildClock victim=n3 wild_ppm=-250000": "the clock of n3 runs 25% slow",
        }
        plan = "".join(f"at 900000 {fault} length_us=2600000\n" for fault in expected)
        self.assertCountEqual(
            faults(page(text=f"seed 4\n{plan}heal 4000000\n")),
            [words + " for 2.6 s" for words in expected.values()],
        )

    def test_the_named_node_is_the_node_that_goes_down(self):
        for seed, role in itertools.product((1, 2, 3), ("leader", "follower")):
            text = page(f"--seed={seed}", text=SCENARIO.replace("leader", role))
            node = data(text)["down"][0][0] + 1
            self.assertEqual(faults(text), [f"n{node} crashes and is down for 300 ms"])

    def test_the_heal_ends_a_fault_and_begins_a_lingering_fault(self):
        pause = "Pause victim=n2 length_us=3000000\n"
        text = page(text=f"seed 4\nat 1500000 {pause}heal 2000000\nthen {pause}")
        self.assertEqual(
            faults(text), ["n2 is frozen for 500 ms", "n2 is frozen for 3.0 s"]
        )

    def test_random_faults_show_no_fields(self):
        for flag in ("--profile=storm", "--world=names"):
            told = "\n".join(faults(page("--seed=3", flag, text="")))
            self.assertRegex(told, r"client \d+ is frozen for")
            told = re.sub(r"(?m)^((?:withheld|redirected): .*?) \(.*", r"\1", told)
            told = re.sub(r"\(data/.*", "", told)  # The name of a corrupted file.
            self.assertNotRegex(told, r"[=_{]|\d{7}|leader|follower")


class BrowserTest(unittest.TestCase):
    def setUp(self):
        self.directory = self.enterContext(tempfile.TemporaryDirectory())
        self.browser = Browser()
        self.addCleanup(self.browser.close)

    def tearDown(self):
        self.assertEqual(self.browser.errors, [])

    def show(self, text):
        path = pathlib.Path(self.directory, f"{hash(text)}.html")
        path.write_text(text, encoding="utf-8")
        self.browser.open(path.as_uri())
        self.browser.wait("document.body?.dataset.ready")

    def labels_after(self, key):
        width, height, boxes = self.browser.evaluate(f"{LABELS}('{key}')")
        self.assertGreater(len(boxes), 20)
        for left, top, right, bottom, text in boxes:
            inside = min(left, top) >= 0 and right <= width and bottom <= height
            self.assertTrue(inside, text)
        for a, b in itertools.combinations(boxes, 2):
            apart = a[2] <= b[0] or b[2] <= a[0] or a[3] <= b[1] or b[3] <= a[1]
            self.assertTrue(apart, (a, b))
        return "".join(box[4] for box in boxes)

    def test_labels_are_whole_and_apart(self):
        self.show(page("--seed=3", "--profile=storm", text=""))
        for width in (1400, 390):
            self.browser.resize(width, 900)
            for key in "0+++":
                self.labels_after(key)
        text = page(text=BROKEN, code=NODE_FAILED)
        self.show(text)
        self.assertIn("unique/" + "long-" * 40, self.labels_after("0"))
        self.assertIn(faults(text)[0], self.labels_after("0"))

    def test_a_leader_that_is_down_does_not_lead(self):
        scenario = "config nodes=1\nat 1s Crash victim=n1 down=1s\nheal 3s\n"
        self.show(page("--until=3s", text=scenario))
        self.browser.resize(1400, 900)
        self.assertRegex(self.labels_after("0"), r"nobody leads, 1,\d+ ms")

    def test_programs_and_a_restored_cluster(self):
        text = page()
        run = data(text)
        run["program_calls"] = [
            *(["busy", 20 * i, 90, "Add", "ok", True] for i in range(49_999)),
            ["host 1", 0, run["end"], NASTY, "open", False],
        ]
        run["jumps"] = [[0, 2**50]]
        for turn, term in enumerate(run["term"]):
            if term == 1:
                run["term"][turn] = 9
            elif term > 1:
                run["last"][turn] += 2**50
        self.show(with_data(text, run))
        self.browser.resize(1400, 900)
        labels = self.labels_after("0")
        self.assertRegex(labels, "faultsn1.*n3 leads term 2.*busy.*host 1")
        self.assertIn(NASTY + ": open", labels)
        self.assertIn(f"host 1: {NASTY}: open", self.browser.text("#calls"))

    def test_a_failure_opens_centered_and_readable(self):
        text = page()
        run = data(text)
        end = run["open"] = run["end"]
        run["application"] = True
        run["rule"] = {"t": end, "text": "twice", "full": "twice"}
        run["program_calls"] = [["shop", end - 18_000, 18_000, "Charge", "ok", True]]
        self.show(with_data(text, run))
        self.browser.resize(1400, 900)
        width, _, boxes = self.browser.evaluate(f"{LABELS}('h')")
        where = {box[4]: box for box in boxes}
        self.assertAlmostEqual(where["the run fails here"][0] / width, 0.55, delta=0.05)
        self.assertLess(where["Charge: ok"][1], where["log"][1])
        self.assertRegex(" ".join(where), r"follower, term \d")

    def test_a_broken_rule_has_causes(self):
        self.show(page(text=BROKEN, code=NODE_FAILED))
        self.assertIn("fault: all nodes lose power", self.browser.text("#why"))
        self.show(page("--until=0.5s", text=BROKEN, code=NODE_FAILED))
        self.assertIn("No fault on this page", self.browser.text("#why"))


if __name__ == "__main__":
    unittest.main()
