"""Puts the page's style and script into it, with the hashes that its policy names.

    embed.py PAGE.html PAGE.css PAGE.js >page_text.cc

What the browser runs is exactly what the policy allows: these two texts.
"""

import base64
import hashlib
import pathlib
import sys

# Longer literals are no C++ that every compiler takes.
PIECE = 2000


def hashed(text: str) -> str:
    digest = hashlib.sha256(text.encode()).digest()
    return "sha256-" + base64.b64encode(digest).decode()


def whole(page: str, style: str, script: str) -> str:
    for name, text in (
        ("@STYLE_HASH@", hashed(style)),
        ("@SCRIPT_HASH@", hashed(script)),
        ("@STYLE@", style),
        ("@SCRIPT@", script),
    ):
        page = page.replace(name, text)
    return page


def main() -> None:
    texts = [pathlib.Path(name).read_text(encoding="utf-8") for name in sys.argv[1:]]
    text = whole(*texts)
    pieces = [text[at : at + PIECE] for at in range(0, len(text), PIECE)]
    print('#include "tools/debugger/page/page_text.h"\n')
    print("namespace raregistry::tools {\nconst char* const kPageText[] = {")
    for piece in pieces:
        print(f'R"PAGE({piece})PAGE",')
    print("nullptr};\n}  // namespace raregistry::tools")


if __name__ == "__main__":
    main()
