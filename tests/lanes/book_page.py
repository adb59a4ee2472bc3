"""Reads a page of the book as a list of steps. Does not run them: `book.py` does.

A page is Markdown. These code blocks are steps:

    ```sh                     commands. The first one that fails ends the page
    ```text                   directly after commands: each line must be a whole line of their output, in any order.
                              `…` stands for any text, and any spaces match any spaces
    ```LANG file=NAME         the content of a file, relative to the shell's folder

A comment on its own line changes the next block:

    <!-- not run: REASON -->             a plain machine can't run it
    <!-- run by lane NAME -->            another lane of `.ci/run` does the same
    <!-- keeps running -->               a server for a terminal of its own. The page goes on when the ```text block matches
    <!-- keeps running, ready at: TEXT -->   the same; the page goes on when the output contains TEXT
    <!-- fails -->                       the commands must fail, but they must exist
    <!-- repeat -->                      the commands run in a subshell again and again, until they succeed and the output matches

These comments stand anywhere:

    <!-- hidden: COMMANDS -->            commands that readers don't see, on one line or on several. The function
                                         `dev [OPTIONS]` starts `ottla dev` in the background and waits until it is ready
    <!-- continues PAGE.md -->           the page runs in the shell of that page, after its last step
    <!-- needs: NAME NAME -->            programs to install first; `book_needs.py` has the names
"""
import dataclasses
import os
import re
import textwrap

from brokers import ROOT, LaneFailed

PAGES = os.path.join(ROOT, "bin", "book", "src")
PIECE = re.compile(r"(?ms)^(?P<indent> *)```(?P<info>[^\n]*)\n(?P<code>.*?)^(?P=indent)```$|^ *<!--(?P<comment>.*?)-->")
COLOUR = re.compile(r"\x1b\[[0-9;]*m")
MARKER = re.compile(r"(not run): (\S.*)|(run by lane) (\S+)|(keeps running)(?:, ready at: (\S.*))?|(fails|repeat)()")


@dataclasses.dataclass
class Step:
    """Commands, or the content of the file `file`. `how` is the beginning of the block's comment, and `detail` its rest."""
    place: str
    code: str
    file: str = ""
    how: str = ""
    detail: str = ""
    expected: list = dataclasses.field(default_factory=list)

    @property
    def is_skipped(self):
        return self.how in ("not run", "run by lane")

    def missing(self, output):
        """The expected lines that the output lacks."""
        lines = [" ".join(line.split()) for line in COLOUR.sub("", output).splitlines()]
        def is_there(wanted):
            pattern = re.compile(".*".join(re.escape(part) for part in " ".join(wanted.split()).split("…")))
            return any(pattern.fullmatch(line) for line in lines)
        return [line for line in self.expected if line.strip() and not is_there(line)]


class Page:
    """The page `name` below the book's folder, or `text` under that name."""

    def __init__(self, name, text=None):
        self.name, self.steps, self.needs, self.continues = name, [], [], None
        if text is None:
            with open(os.path.join(PAGES, name), encoding="utf-8") as file:
                text = file.read()
        marker, commands_end = [], None
        for piece in PIECE.finditer(text):
            place = "%s:%d" % (name, text.count("\n", 0, piece.start()) + 1)
            if piece["comment"] is not None:
                marker = self.read_comment(place, piece["comment"].strip()) or marker
                continue
            (language, *words), code = piece["info"].split() or [""], textwrap.dedent(piece["code"])
            file = next((word[len("file="):] for word in words if word.startswith("file=")), "")
            if file or language == "sh":
                self.steps.append(Step(place, code, file, *marker))
            elif language in ("bash", "shell", "console"):
                raise LaneFailed("%s: write ```sh, so that CI runs the block" % place)
            elif language == "text" and commands_end and not text[commands_end:piece.start()].strip():
                self.steps[-1].expected = code.splitlines()
            marker, commands_end = [], piece.end() if language == "sh" and not file else None

    def read_comment(self, place, comment):
        """Returns `how` and `detail` if the comment is about the next block."""
        if comment.startswith("hidden:"):
            self.steps.append(Step(place, textwrap.dedent(comment[len("hidden:"):]) + "\n", how="hidden"))
        elif comment.startswith("continues "):
            self.continues = os.path.normpath(os.path.join(os.path.dirname(self.name), comment.split()[1]))
        elif comment.startswith("needs:"):
            self.needs += comment.split()[1:]
        elif marker := MARKER.fullmatch(" ".join(comment.split())):
            return [part for part in marker.groups() if part is not None]
        elif re.match(r"[\w ,]+:", comment) and not comment.startswith("other names:"):
            raise LaneFailed("%s: this comment is no known marker, so it would check nothing" % place)
        return None

    def with_earlier(self):
        """The pages that this one continues, and then this one."""
        return (Page(self.continues).with_earlier() if self.continues else []) + [self]


def in_folder(folder):
    """The pages in a folder of the book, without those in its subfolders."""
    return sorted(os.path.join(folder, name) for name in os.listdir(os.path.join(PAGES, folder)) if name.endswith(".md"))


def recipes():
    """The pages of the lane `recipes`, which has the large programs of others."""
    return ["connectors.md", *in_folder("connectors"), *in_folder("recipes")]


def names():
    """The pages of the lane `book`."""
    return [name for name in in_folder("") if name not in recipes()]
