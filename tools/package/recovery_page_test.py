"""The commands of docs/recovery.md, run as they are written.

Arguments: the page, registryd, registryctl. Only what must differ does: free ports, the
times of day, and a temporary directory for /tmp. What a section is about happens before
it. kubernetes_test.py runs the section "In Kubernetes".
"""

import os
import pathlib
import re
import subprocess
import sys
import tempfile
import unittest

from ports import free_ports

# `lose N ...`: the nodes are killed, and their disks are gone.
BEGIN = """
pid_of() { jobs -l | awk "/Running.*n$1.conf/ {print \\$2}"; }
lose() {
  for n in "$@"; do
    kill -9 $(pid_of $n)
    rm -rf /tmp/n$n
  done
}
stop() {
  kill $(pid_of $1)
  wait 2>/dev/null
}
trap 'kill $(jobs -p) 2>/dev/null; wait' EXIT
for n in 1 2 3; do registryd format --config=n$n.conf; done
registryd --config=n1.conf &
registryd --config=n2.conf &
registryd --config=n3.conf &
"""
NAMES = """
{
  echo '{"registry":"s","kind":"unique"}'
  echo '{"registry":"s","key":"a","value":"kept"}'
} | registryctl --timeout=20s import -
"""
LOOK = '\n[ "$(registryctl --timeout=20s lookup s a --output=value)" = kept ]\n'
# No revision comes a second time: with a backup of a restored cluster, or with none.
EMPTY = """
revision() { registryctl --timeout=20s registries --output=json | grep -o '[0-9]*'; }
registryctl backup second.backup
for from in second.backup second.backup --empty; do
  before=$(revision | sort -n | tail -n 1)
  lose 1
  registryd restore $from --now --config=n1.conf
  registryd --config=n1.conf &
  [ "$(revision | sort -n | tail -n 1)" -gt "$before" ]
done
"""
# --at rounds down to the mark that `keys` awaits; --until rounds up by 2 s at most.
MISTAKE = """
put() { registryctl --timeout=20s records put accounts "$@"; }
get() { registryctl records get accounts $1 --output=value || printf none; }
states() { for key in ann bob eve joe new; do echo $(get $key); done | xargs; }
registryctl create accounts --kind=unique
registryctl create accounts.hosts --kind=duplicate
for _ in $(seq 300); do put ann good && break; sleep 0.2; done
for key in bob eve joe; do RAREGISTRY_PROGRAM=billing put $key good; done
registryctl send accounts ann deposit 5
registryctl past keys accounts --from=/tmp/n1
start=$(date +%FT%T.%N%:z)
for key in ann new; do RAREGISTRY_PROGRAM=billing put $key bad; done
RAREGISTRY_PROGRAM=billing registryctl records delete accounts bob
put eve other
registryctl messages discard accounts
registryctl send accounts eve audit
end=$(date +%FT%T.%N%:z)
sleep 2.1
RAREGISTRY_PROGRAM=billing put joe later
"""
# The other message stays. When the recovered message is gone, it does not come back.
RECOVERED = """
waiting() { registryctl messages list accounts | grep -c $1; }
[ "$(waiting deposit) $(waiting audit)" = "1 1" ]
registryctl messages discard accounts
registryctl import lost.jsonl --add-messages
[ "$(waiting deposit)" = 0 ]
# An export of the same age with other contents is refused.
sed s/deposit/refund/ lost.jsonl >other.jsonl
[[ "$(registryctl import other.jsonl --add-messages 2>&1)" = *"export again"* ]]
"""
# What must hold after the block that ends with these words.
AFTER = {
    ">keys.txt": '[ "$(xargs <keys.txt)" = "ann bob new" ]',
    "apply fix.plan": '[ "$(states)" = "good good other later none" ]',
    "apply fix.plan.undo": '[ "$(states)" = "bad none other later bad" ]',
    "--add-messages": RECOVERED,
}
BEFORE = {
    "Recovery": "",
    "Undo a mistake": BEGIN + NAMES + MISTAKE,
    "What is not undone": "",
    "Discarded messages": "",
    "In Kubernetes": "",
    "Backups": "",
    "One disk": "lose 3\n",
    "A majority": LOOK + "lose 2 3\nstop 1\n",
    "All disks": LOOK + "lose 1 2\n",
    "Restored on several machines": "",
    "A copied disk": LOOK + EMPTY,
}


def blocks(text):
    """The indented blocks of a part of the page, without their indentation."""
    found = re.findall(r"(?:^    .*\n)+", text, re.M)
    return [re.sub(r"^    ", "", block, flags=re.M) for block in found]


class RecoveryPageTest(unittest.TestCase):
    def test_a_failed_apply_in_kubernetes_keeps_the_undo_file(self) -> None:
        (recipe,) = (one for one in blocks(PAGE) if "delete pod past" in one)
        kubectl = 'kubectl() { echo "$*"; [[ $* != *apply* ]]; }\n'
        with tempfile.TemporaryDirectory() as folder:
            argv = ["bash", "-ec", kubectl + recipe]
            done = subprocess.run(argv, cwd=folder, capture_output=True, text=True)
            self.assertIn("cat", pathlib.Path(folder, "fix.plan.undo").read_text())
        self.assertNotIn("delete", done.stdout)

    def test_every_command(self):
        parts = re.split(r"^#+ (.*)\n", PAGE, flags=re.M)[1:]
        sections = dict(zip(parts[::2], parts[1::2]))
        self.assertEqual(list(sections), list(BEFORE))
        config, endpoints = blocks(sections.pop("Recovery"))
        del sections["In Kubernetes"]
        script = endpoints
        for title, text in sections.items():
            script += BEFORE[title] + "".join(blocks(text))
        script = script.replace("=09:00", "=$start").replace("=09:30", "=$end")
        for words, check in AFTER.items():
            self.assertEqual(script.count(f"{words}\n"), 1, words)
            script = script.replace(f"{words}\n", f"{words}\n{check}\n")
        ports = {}

        def moved(text, folder):
            text = re.sub(
                r"(?<=127\.0\.0\.1:)\d+",
                lambda port: str(ports.setdefault(port.group(), free_ports(1)[0])),
                text,
            )
            return text.replace("/tmp/", f"{folder}/")

        with tempfile.TemporaryDirectory() as folder:
            for node in "123":
                own = config.replace("node = 1", f"node = {node}")
                own = own.replace("/tmp/n1", f"/tmp/n{node}")
                path = pathlib.Path(folder, f"n{node}.conf")
                path.write_text(moved(own, folder))
            done = subprocess.run(
                ["bash", "-exc", moved(script, folder)],
                cwd=folder,
                env=os.environ | {"PATH": f"{PROGRAMS}:{os.environ['PATH']}"},
                stdout=subprocess.PIPE,
                stderr=subprocess.STDOUT,
                text=True,
            )
            self.assertEqual(done.returncode, 0, done.stdout[-6000:])


if __name__ == "__main__":
    PAGE = pathlib.Path(sys.argv[1]).read_text()
    PROGRAMS = os.path.dirname(os.path.abspath(sys.argv[2]))
    unittest.main(argv=sys.argv[:1])
