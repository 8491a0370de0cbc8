"""Doxygen's input filter: prints a header with its // comments as documentation."""

import re
import sys
from pathlib import Path

SPECIAL = re.compile(r"`[^`]*`|([\\@<>&#%])")


def convert(match: re.Match[str]) -> str:
    """Converts a block of comment lines, or a comment that follows code."""
    lines = [line.partition("//")[2] for line in match[0].splitlines()]
    if re.match(r" (namespace\b|RAREGISTRY_\w+_H_$|NOLINT|clang-format)", lines[0]):
        return match[0]
    text, code = "", False
    for line in lines:
        if line.startswith("   ") and (code or text.endswith(("///\n", ":\n"))):
            text += "" if code else "///\n"
            text, code = f"{text}///  {line}\n", True  # Doxygen needs four spaces.
            continue
        # Outside of code, Doxygen would take these characters for commands or HTML.
        line = SPECIAL.sub(lambda m: "\\" + m[1] if m[1] else m[0], line)
        text, code = f"{text}///{line}\n", False
    if match.start() == 0:
        return "/// \\file\n" + text + "\n"
    return text if match[1] else "  ///<" + text[3:]


header = Path(sys.argv[1]).read_text(encoding="utf-8")
# Doxygen would list each class twice: with its inline namespace, and without it.
header = re.sub(r"(?m)^(inline namespace v1 \{|\}  // namespace v1)$", "", header)
print(re.sub(r"(^(?: *//.*\n)+)|(?<=[;,{])  //.*\n", convert, header, flags=re.M))
