"""Builds the book with mdBook, and follows the links and pictures of its HTML.

Does not follow links to the web. A link that leaves the book must lead to a file of the repository.
"""
import glob
import html
import os
import re
import subprocess
import tempfile
import urllib.parse

import book_needs
from book_page import PAGES
from brokers import LaneFailed, say


def check():
    """Returns the reason in a list if this machine can't have mdBook."""
    try:
        program = os.path.join(book_needs.conda("mdbook", "mdbook"), "mdbook")
    except book_needs.Missing as e:
        return ["mdBook (%s)" % e]
    with tempfile.TemporaryDirectory(prefix="ottla-html-") as folder:
        built = subprocess.run([program, "build", os.path.dirname(PAGES), "--dest-dir", folder], capture_output=True, text=True, timeout=120)
        if built.returncode != 0 or re.search(r"\b(WARN|ERROR)\b", built.stderr):
            raise LaneFailed("mdbook build:\n%s" % built.stderr)
        names = [name[:-len(".md")] + ".html" for name in glob.glob("**/*.md", root_dir=PAGES, recursive=True) if name != "SUMMARY.md"]
        pages = {name: read(os.path.join(folder, name)) for name in names}
        links = [(name, html.unescape(target)) for name, page in pages.items()
                 for target in re.findall(r' (?:href|src|srcset)="([^":]*)"', page[page.index("<main>"):page.index("</main>")])]
        if dead := ["%s: %s" % link for link in links if not leads_somewhere(*link, pages)]:
            raise LaneFailed("dead links:\n%s" % "\n".join(dead))
    say("ok      mdBook builds %d pages, whose %d links lead somewhere" % (len(pages), len(links)))
    return []


def read(path):
    with open(path, encoding="utf-8") as file:
        return file.read()


def leads_somewhere(page, target, pages):
    path, anchor = urllib.parse.urldefrag(urllib.parse.unquote(target))
    path = os.path.normpath(os.path.join(os.path.dirname(page), path)) if path else page
    if path in pages:
        return not anchor or ' id="%s"' % anchor in pages[path]
    return os.path.exists(os.path.join(PAGES, re.sub(r"\.html$", ".md", path)))
