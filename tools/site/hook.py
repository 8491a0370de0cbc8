"""Adds the files that the manual links to, and renders Markdown as GitHub does."""

# The linters also run where the site's optional packages are missing.
# mypy: no-warn-unused-ignores

import json
import logging
import os
import re
import subprocess
from pathlib import Path
from typing import Any
from urllib.parse import unquote, urlsplit

from markdown.extensions.toc import nest_toc_tokens  # type: ignore[import]
from markdown_it import MarkdownIt  # type: ignore[import]
from mkdocs.structure.files import File  # type: ignore[import]
from mkdocs.structure.nav import Link  # type: ignore[import]
from mkdocs.structure.toc import get_toc  # type: ignore[import]

ROOT = Path(__file__).resolve().parents[2]
DOCS = ROOT / "docs"
MARKDOWN = MarkdownIt("commonmark").enable(["table", "strikethrough"])
LINK = re.compile(r'(<(?:a href|img src)=")([^"#]*)(#[^"]*)?"')
HEADING = re.compile(r"<h([1-6])>(.*?)</h\1>", re.S)
warn = logging.getLogger("mkdocs.hook").warning  # A warning fails a strict build.
pages: dict[str, tuple[str, str, list[Any]]] = {}  # The title, HTML and headings.


def untracked_files() -> set[Path]:
    """Returns what the site must not publish. An unpacked release has no such files."""
    if not (ROOT / ".git").exists():
        return set()
    command = ["git", "ls-files", "-z", "--others", "--directory"]
    names = subprocess.check_output(command, cwd=ROOT, text=True)
    return {ROOT / name for name in names.split("\0") if name}


UNTRACKED = untracked_files()


def listed(directory: Path, pattern: str) -> list[Path]:
    paths = directory.glob(pattern)
    return sorted(path for path in paths if UNTRACKED.isdisjoint([path, *path.parents]))


def source_of(path: Path) -> str:
    """Returns a page's Markdown. A directory becomes a list, and a source file code."""
    title = f"# {path.relative_to(ROOT)}\n\n"
    if path.is_dir():
        names = [file.name for file in listed(path, "[!.]*")]
        return title + "".join(f"- [`{name}`](<{name}>)\n" for name in names)
    text = path.read_text(encoding="utf-8", errors="replace")
    return text if path.suffix == ".md" else f"{title}~~~~~~~~\n{text}\n~~~~~~~~\n"


def render(source: str) -> tuple[str, list[Any]]:
    """Returns the HTML with GitHub's anchors, and a flat list of the headings."""
    found: list[Any] = []

    def add_anchor(match: re.Match[str]) -> str:
        level, name = int(match[1]), re.sub(r"<[^>]*>", "", match[2])
        slug = re.sub(r"&\w+;|[^\w\- ]", "", name.lower()).replace(" ", "-")
        anchor, repeats = slug, 0
        while any(heading["id"] == anchor for heading in found):
            repeats += 1
            anchor = f"{slug}-{repeats}"
        found.append({"level": level, "id": anchor, "name": name})
        link = f'<a class="headerlink" href="#{anchor}"></a>'
        return f'<h{level} id="{anchor}">{match[2]}{link}</h{level}>'

    return HEADING.sub(add_anchor, MARKDOWN.render(source)), found


def on_files(files: Any, config: Any) -> None:
    def add(path: Path) -> Any:
        """Adds a file or a directory to the site, with everything that it links to."""
        if (path / "README.md").exists():
            path /= "README.md"
        name = str(path.relative_to(ROOT))
        if path.is_dir():
            name += "/index.md"
        elif path.suffix not in (".md", ".png", ".svg", ".css"):
            name += ".md"
        if known := files.get_file_from_path(name):
            return known
        file = File(name, str(ROOT), config.site_dir, False)
        files.append(file)

        def relink(match: re.Match[str]) -> str:
            link, anchor = match[2], match[3] or ""
            if urlsplit(link).scheme:
                if match[1].startswith("<img"):
                    warn(f"{name} loads {link}. Add the image to the repository.")
                return match[0]
            to = (ROOT / name).parent / unquote(link) if link else path
            to = Path(os.path.normpath(to))
            tracked = UNTRACKED.isdisjoint([to, *to.parents])
            if not (tracked and to.exists() and to.is_relative_to(ROOT)):
                warn(f"{name} links to the missing file {link}. Correct the link.")
                return match[0]
            target = add(to)
            html = pages.get(target.src_uri, ("", ""))[1]
            if anchor and f' id="{unquote(anchor[1:])}"' not in html:
                warn(f"{name} links to the missing anchor {link}{anchor}. Correct it.")
            return f'{match[1]}{target.url_relative_to(file)}{anchor}"'

        if name.endswith(".md"):
            source = source_of(path)
            title = source.partition("\n")[0]
            html, headings = render(source)
            pages[name] = title, html, headings  # A link can lead back to this page.
            pages[name] = title, LINK.sub(relink, html), headings
        return file

    for file in [file for file in files if file.abs_src_path.startswith(str(DOCS))]:
        files.remove(file)
    manual = listed(ROOT, "*.md") + listed(DOCS, "**/*.md")
    for path in [*manual, ROOT / config.extra_css[0]]:
        add(path)


def on_nav(nav: Any, config: Any, files: Any) -> None:
    shown = {ROOT / page.file.src_uri for page in nav.pages}
    for path in sorted(set(listed(DOCS, "**/*.md")) - shown):
        warn(f"{path} is not in the navigation. Add it to tools/site/mkdocs.yml.")
    nav.items.insert(-2, Link("C++ API", "api/index.html"))


def on_page_read_source(page: Any, config: Any) -> str:
    """Gives Python-Markdown only the title, because it misreads GitHub's lists."""
    return pages[page.file.src_uri][0]


def on_page_content(html: str, page: Any, config: Any, files: Any) -> str:
    _, html, headings = pages[page.file.src_uri]
    page.toc = get_toc(nest_toc_tokens(headings))
    return html


def on_post_page(html: str, page: Any, config: Any) -> str:
    """Drops punctuation from queries, because the search reads - and : as operators."""
    words = r'(query.match(/\w+/g) || []).map(word => word + "*").join(" ")'
    script = f"<script>var __search = {{transform: query => {words}}}</script>"
    return html.replace("</head>", script + "</head>", 1)


def on_post_build(config: Any) -> None:
    """Limits the search to the manual, so that source files do not crowd it out."""
    path = Path(config.site_dir, "search/search_index.json")
    index = json.loads(path.read_text(encoding="utf-8"))
    manual = re.compile(r"(docs/.*(?<!/index)|\w+)\.html(#|$)")
    index["docs"] = [page for page in index["docs"] if manual.match(page["location"])]
    path.write_text(json.dumps(index), encoding="utf-8")
