"""Adapts the manual, which is written to be read on GitHub, for MkDocs."""

import posixpath
import re
from pathlib import Path

from mkdocs.config.defaults import MkDocsConfig
from mkdocs.exceptions import PluginError
from mkdocs.plugins import event_priority
from mkdocs.structure.files import File, Files
from mkdocs.structure.pages import Page

ROOT = Path(__file__).resolve().parents[2]
# Pages that are kept beside their packages, by their paths on the site.
OUTSIDE_PAGES = {
    "clients/typescript.md": "sdk/typescript/README.md",
    "clients/python.md": "sdk/python/README.md",
    "clients/shell.md": "cli/README.md",
    "reference/changelog.md": "CHANGELOG.md",
}
INDEX_ENTRY = re.compile(r"^## (.+)|^\* \[(.+?)\]\((.+?)\)(?:: ([^;\n]+))?", re.MULTILINE)
CODE_OR_LINK = re.compile(r"```.*?```|`[^`\n]*`|\]\(([^)\s]+)\)", re.DOTALL)
# Tests find examples by a word after the language, which MkDocs does not accept.
TAGGED_FENCE = re.compile(r"^( *```\w+) +(\S.*)$", re.MULTILINE)
TABLE_CELL = re.compile(r"<td.*?</td>")


def site_path(path: str) -> str | None:
    """Returns the site's path for a file of the repository, or None if the site lacks it."""
    if path.startswith("docs/") and (ROOT / path).is_file():
        return path.removeprefix("docs/")
    return next((page for page, source in OUTSIDE_PAGES.items() if source == path), None)


@event_priority(50)  # before the plugins read their settings
def on_config(config: MkDocsConfig) -> None:
    """Builds the navigation and the sections of llms.txt from the manual's index."""
    config.nav = [{"Home": "README.md"}]
    sections = config.plugins["llmstxt"].config["sections"]
    index = (ROOT / "docs/README.md").read_text(encoding="utf-8")
    entries: list[dict[str, str | list[str]]] = []
    listed: list[dict[str, str]] = []
    for heading, title, link, summary in INDEX_ENTRY.findall(index):
        if heading:
            entries, listed = [], []
            config.nav.append({heading: entries})
            sections[heading] = listed
        elif page := site_path(posixpath.normpath("docs/" + link)):
            entries.append({title: page})
            listed.append({page: summary})
        else:
            pages = sorted(f"{link}/{file.name}" for file in (ROOT / "docs" / link).glob("*.md"))
            entries.append({title: [page for page in pages if f"]({page})" not in index]})


@event_priority(50)
def on_files(files: Files, config: MkDocsConfig) -> None:
    """Adds the pages from outside docs."""
    for page, source in OUTSIDE_PAGES.items():
        files.append(File.generated(config, page, abs_src_path=str(ROOT / source)))
    # Names such as limits.body_size must not break in narrow columns.
    css = ".md-typeset td code { word-break: normal; }"
    files.append(File.generated(config, "tables.css", content=css))


def on_page_markdown(markdown: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Points links to the site's own pages where it has them, and otherwise to the repository."""
    here = page.file.src_uri
    source = OUTSIDE_PAGES.get(here, "docs/" + here)
    repository = f"{config.repo_url}/blob/main/"

    def relink(match: re.Match[str]) -> str:
        target, separator, anchor = (match[1] or "").partition("#")
        if target.startswith(repository):
            path = target.removeprefix(repository)
        elif target and ":" not in target:
            path = posixpath.normpath(posixpath.join(posixpath.dirname(source), target))
        else:
            return match[0]
        if not (ROOT / path).exists():
            raise PluginError(f"{source} links to {path}, which does not exist")
        if local := site_path(path) or site_path(path + "/README.md"):
            target = posixpath.relpath(local, posixpath.dirname(here) or ".")
        else:
            target = repository + path
        return f"]({target}{separator}{anchor})"

    def untag(match: re.Match[str]) -> str:
        return f'{match[1]} title="{match[2]}"' if "." in match[2] else match[1]

    if here.startswith(("adr/", "format/", "changelog/")):
        page.meta["search"] = {"boost": 0.2}  # the guides come first
    return TAGGED_FENCE.sub(untag, CODE_OR_LINK.sub(relink, markdown))


@event_priority(50)
def on_page_content(html: str, page: Page, config: MkDocsConfig, files: Files) -> str:
    """Removes the backslash that GitHub needs before a bar in a table's code."""
    return TABLE_CELL.sub(lambda cell: cell[0].replace("\\|", "|"), html)
