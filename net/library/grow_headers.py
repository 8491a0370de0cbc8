"""The headers of a later version: structs and enums have more members.

    grow_headers.py OUTPUT_DIRECTORY HEADER...

Whatever may grow at its end grows here. A program that is compiled with these
headers and linked with the library of today must work (grown_test.cc).
"""

import pathlib
import re
import sys

GROWN = {
    "struct Registration": '  std::string later = "of a registration";\n',
    "struct Error": '  std::string later = "of an error";\n',
    "struct Options": '  std::string later = "of the options";\n',
    "struct Change": '  std::string later = "of a change";\n',
    "struct Message": '  std::string later = "of a message";\n',
    "struct MemberOptions": '  std::string later = "of a member";\n',
    "enum class LogLevel": "  kLater,\n",
    "struct MemberInfo": '  std::string later = "of a member";\n',
    "enum class Role": "  kLater,\n",
    "struct ServerSpec": '  std::string later = "of a server";\n',
    "struct ServerStart": '  std::string later = "of a start";\n',
    "struct ServerStop": '  std::string later = "of a stop";\n',
    "struct ActorContext": '  std::string later = "of a context";\n',
    "struct HostOptions": '  std::string later = "of a host";\n',
    "struct Record": '  std::string later = "of a record";\n',
    "enum class StopReason": "  kLater,\n",
    "enum class Reason": "  kLater,\n",
    "enum class Code": "  kLater,\n",
}


def main() -> None:
    output, *sources = (pathlib.Path(argument) for argument in sys.argv[1:])
    missing = set(GROWN)
    for source in sources:
        text = source.read_text(encoding="utf-8")
        for name, member in GROWN.items():
            # Its end is the first "};" that begins a line.
            found = re.search(rf"^{name} {{.*?(?=^}};)", text, re.DOTALL | re.MULTILINE)
            if found is not None:
                text = text[: found.end()] + member + text[found.end() :]
                missing.discard(name)
        (output / source.name).write_text(text, encoding="utf-8")
    if missing:
        sys.exit(f"no header defines {', '.join(sorted(missing))}")


if __name__ == "__main__":
    main()
