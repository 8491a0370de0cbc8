"""Runs the sections of //tools:benchmark that measure the cost of one feature."""

import argparse
import os
import sys

if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    features = ("backup", "backup_peak", "recorder", "security", "streams")
    parser.add_argument("what", choices=features)
    parser.add_argument("--pairs", type=int, default=5)
    args = parser.parse_args()
    sections = "tls,accounts" if args.what == "security" else args.what
    flags = [f"--only={sections}", f"--rounds={max(args.pairs, 1)}"]
    os.execv(sys.executable, [sys.executable, "tools/benchmark/__main__.py", *flags])
