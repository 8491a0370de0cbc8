"""The headers of a later version: structs and enums have more members.

    grow_headers.py client.h out/client.h

Whatever may grow at its end grows here. A program that is compiled with these
headers and linked with the library of today must work (grown_test.cc).
"""

import re
import sys

GROWN = {
    "struct Registration": '  std::string later = "of a registration";\n',
    "struct Error": '  std::string later = "of an error";\n',
    "struct Options": '  std::string later = "of the options";\n',
    "struct Change": '  std::string later = "of a change";\n',
    "struct Message": '  std::string later = "of a message";\n',
    "enum class Reason": "  kLater,\n",
    "enum class Code": "  kLater,\n",
}


def main() -> None:
    source, target = sys.argv[1:]
    with open(source, encoding="utf-8") as file:
        text = file.read()
    for name, member in GROWN.items():
        # Its end is the first "};" that begins a line.
        found = re.search(rf"^{name} {{.*?(?=^}};)", text, re.DOTALL | re.MULTILINE)
        if found is None:
            sys.exit(f"{source} has no {name}")
        text = text[: found.end()] + member + text[found.end() :]
    with open(target, "w", encoding="utf-8") as file:
        file.write(text)


if __name__ == "__main__":
    main()
