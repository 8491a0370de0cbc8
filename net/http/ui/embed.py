"""Prints the C++ source that defines UiAssets() for the files in the arguments."""

import pathlib
import sys

TYPES = {
    ".css": "text/css",
    ".html": "text/html",
    ".js": "text/javascript",
    ".svg": "image/svg+xml",
}
SOURCE = """#include "net/http/ui/assets.h"

std::span<const raregistry::net::UiAsset> raregistry::net::UiAssets() {
  static constexpr UiAsset kAssets[] = {%s};
  return kAssets;
}
"""


def initializer(path: pathlib.Path) -> str:
    media_type = f"{TYPES[path.suffix]}; charset=utf-8"
    body = path.read_text(encoding="utf-8")
    return f'{{"{path.name}", "{media_type}", R"asset({body})asset"}}'


if __name__ == "__main__":
    assets = ",\n".join(initializer(pathlib.Path(name)) for name in sys.argv[1:])
    sys.stdout.buffer.write((SOURCE % assets).encode())
