"""Checks the simulation from outside: its symbols, its commands and its page.

Arguments: libraregistry.so, libraregistry-simulation.so, harmless_imports.txt,
limits_test, library_test and the example naive_transfer.
"""

import base64
import json
import os
import pathlib
import pty
import re
import shlex
import shutil
import subprocess
import sys
import unittest
import zlib

LIBRARY, SIMULATION, HARMLESS, LIMITS, SUITE, EXAMPLE = sys.argv[1:7]


def output(*words, **more):
    options = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT, "text": True}
    return subprocess.run(words, check=False, **options, **more).stdout


def symbols(file, which):
    lines = output("nm", "-D", "-C", which, file).splitlines()
    return {line[19:] for line in lines if not line[17].islower() or line[17] in "wv"}


def line_after(heading, report):
    return re.search(rf"{heading}.*:\n +(.*)", report)[1]


def page_data(report):
    page = pathlib.Path(line_after("Open its page", report)).read_text()
    packed = re.search(r'id="data">(.*?)<', page, re.S)[1]
    return json.loads(zlib.decompress(base64.b64decode(packed)))


class SymbolsTest(unittest.TestCase):
    def test_every_import_from_libc_is_interposed_or_known_to_be_harmless(self):
        imports = {s for s in symbols(LIBRARY, "--undefined-only") if "@GLIBC_" in s}
        self.assertGreater(len(imports), 100)
        harmless = set(re.sub("#.*", "", pathlib.Path(HARMLESS).read_text()).split())
        interposed = symbols(SIMULATION, "--defined-only")
        names = {name.partition("@")[0] for name in imports}
        self.assertEqual(names - interposed - harmless, set())
        self.assertEqual(interposed & harmless, set())

    def test_only_the_api_and_functions_of_the_system_are_exported(self):
        # The linker also exports the members of std::string that libstdc++ defines.
        system = (
            r"\w+|std::(random_device::|__cxx11::basic_string<).*"
            r"|absl::\w+::(Now|GetCurrentTimeNanos|Mutex::[Ll]ock)\(\)"
        )
        allowed = f"{system}|raregistry::simulation::.*"
        for name in symbols(SIMULATION, "--defined-only"):
            self.assertRegex(name, f"^({allowed})$")

    def test_neither_protobuf_nor_the_client_library_is_needed(self):
        needed = output("objdump", "-p", SIMULATION)
        self.assertNotRegex(needed, "NEEDED.*(protobuf|ssl|libraregistry)")

    def test_the_client_library_contains_nothing_of_the_simulation(self):
        self.assertNotRegex(output("nm", "-C", LIBRARY), "simulation::|tools::app")


class ReportTest(unittest.TestCase):
    def test_seeds_repeat_in_another_process_and_after_other_tests(self):
        def digests(*flags):
            env = os.environ | {"RAREGISTRY_SEEDS": "21..22"}
            return re.findall(r"digest \d+", output(SUITE, *flags, env=env))

        alone = digests("--gtest_filter=*CallbacksAndHooks*")
        self.assertEqual(len(alone), 1)
        self.assertEqual(digests("--gtest_shuffle", "--gtest_random_seed=2"), alone)

    def test_the_page_shows_both_runs_of_a_repeated_handler(self):
        data = page_data(output(LIMITS, "--gtest_filter=PageTest.*"))
        calls = data["program_calls"]
        first, second = [call for call in calls if "for call" in call[3]]
        self.assertEqual(first[3], second[3])
        self.assertEqual(first[0], "host")
        self.assertEqual((first[4], second[4]), ("killed", "returned"))
        self.assertIn("</script> a note", [call[3] for call in calls])
        self.assertEqual([fault["text"] for fault in data["faults"]], ["kill host"])

    def test_the_example_shows_progress_and_its_command_repeats_the_failure(self):
        reader, terminal = pty.openpty()
        found = subprocess.run(
            [EXAMPLE], stdout=subprocess.PIPE, stderr=terminal, text=True, check=False
        )
        self.assertRegex(os.read(reader, 4096), b"seeds have passed")
        self.assertEqual(found.returncode, 1)
        self.assertRegex(found.stdout, r"these faults:\n( +at .* s, .*\n){1,3}Open")
        self.assertTrue(page_data(found.stdout)["faults"])
        command = line_after("Repeat it", found.stdout)
        failure = found.stdout.partition("Open its page")[0]
        self.assertIn(failure, output("sh", "-c", command))
        if shutil.which("gdb"):
            variable, *program = shlex.split(command)
            gdb = "gdb", "-batch", "-ex", "run", "-ex", "bt", "--args", *program
            self.assertRegex(output("env", variable, *gdb), r"(?s)SIGTRAP.*World::Fail")


if __name__ == "__main__":
    unittest.main(argv=sys.argv[:1])
