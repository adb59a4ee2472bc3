"""Runs the commands of the book as a reader types them, and builds the book with mdBook.

    python3 tests/lanes/book.py               all pages but the recipes, and mdBook
    python3 tests/lanes/book.py start.md      only these pages

`book_page.py` explains how a page marks its blocks. Each page has one shell, an empty folder that is also its HOME, and namespaces
of its own: default ports are free, there is no other network, and the page's processes end with it. Other lanes call `run_pages`.
"""
import concurrent.futures
import glob
import os
import re
import select
import shlex
import shutil
import subprocess
import sys
import tempfile
import time

import book_html
import book_needs
from book_page import Page, names
from brokers import ROOT, LaneFailed, LaneSkipped, binary, main, say, with_parent

SIDE_BY_SIDE = 3
STEP_SECONDS = int(os.environ.get("BOOK_STEP_SECONDS", "240"))
NOT_FOUND = 127  # the status of a command that the shell does not find
UNSHARE = ["unshare", "--net", "--pid", "--mount-proc", "--kill-child"] + ([] if os.geteuid() == 0 else ["--map-root-user"])
# SIOCSIFFLAGS with IFF_UP, since a plain machine may lack the command `ip`.
LOOPBACK_UP = "import fcntl, socket, struct; s = socket.socket(); fcntl.ioctl(s, 0x8914, struct.pack('16sH22x', b'lo', 1))"
PRELUDE = r"""
set -e -o pipefail
trap 'echo "status $? from: $BASH_COMMAND" >&2' ERR
dev() {
  local log; log=$(mktemp -p "$BOOK_NOTES" dev-XXXX.out)
  ottla dev "$@" >"$log" 2>&1 &
  until grep -q 'is ready' "$log"; do kill -0 $! || { cat "$log"; return 1; }; sleep 0.1; done
}
"""


class Shell:
    """The shell of a page, as a context. Its end kills all processes, and deletes the folder unless a step failed."""

    def __init__(self, environment, seconds):
        self.folder, self.seconds, self.count = tempfile.mkdtemp(prefix="ottla-book-"), seconds, 0
        home, self.notes, programs = (os.path.join(self.folder, name) for name in ("home", "notes", "bin"))
        for folder in (home, self.notes, programs):
            os.mkdir(folder)
        os.symlink(os.path.abspath(binary()), os.path.join(programs, "ottla"))
        inherited = {name: value for name, value in os.environ.items() if not re.match(r"KAFKA_|OTTLA_CLIENT|(?i:\w+_proxy)", name)}
        variables = {**inherited, "HOME": home, "BOOK_NOTES": self.notes, "REPOSITORY": ROOT, **environment}
        variables["PATH"] = os.pathsep.join([programs, os.path.join(home, ".local", "bin"), variables["PATH"]])
        self.process = subprocess.Popen(UNSHARE + ["bash"], cwd=home, env=variables, stdin=subprocess.PIPE, stdout=subprocess.PIPE,
                                        stderr=subprocess.DEVNULL, text=True, preexec_fn=with_parent())
        self.ask("%s%s -c %s" % (PRELUDE, shlex.quote(sys.executable), shlex.quote(LOOPBACK_UP)))

    def __enter__(self):
        return self

    def __exit__(self, kind, *_):
        self.process.kill()
        self.process.communicate()
        if kind is None:
            shutil.rmtree(self.folder, ignore_errors=True)

    def ask(self, line):
        """Runs a line and returns its status. None: the shell has ended, or the line takes too long."""
        try:
            os.write(self.process.stdin.fileno(), (line + "\necho $?; set -e\n").encode())
        except BrokenPipeError:
            return None
        answer = select.select([self.process.stdout], [], [], self.seconds)[0] and self.process.stdout.readline()
        return int(answer) if answer else None

    def run(self, step):
        """Raises `LaneFailed` with the step's output unless the step does what the page says."""
        self.count += 1
        script, output = (os.path.join(self.notes, "%d.%s" % (self.count, ending)) for ending in ("sh", "out"))
        with open(script, "w", encoding="utf-8") as file:
            file.write(step.code)
        open(output, "w").close()
        def printed():
            with open(output, encoding="utf-8", errors="replace") as file:
                return file.read()
        source, redirected = ". " + shlex.quote(script), " >%s 2>&1 </dev/null" % shlex.quote(output)
        apart, deadline = "set +e; (set -e; %s)%s" % (source, redirected), time.monotonic() + self.seconds
        if step.file:
            is_right = self.ask("install -D -m 644 %s %s%s" % (shlex.quote(script), shlex.quote(step.file), redirected)) == 0
        elif step.how == "fails":
            is_right = self.ask(apart) not in (0, NOT_FOUND, None)
        elif step.how == "repeat":
            while (status := self.ask(apart)) is not None and (status or step.missing(printed())) and time.monotonic() < deadline:
                time.sleep(0.5)
            is_right = status == 0
        elif step.how == "keeps running":
            self.ask("(%s)%s &" % (source, redirected))
            is_ready = lambda: step.detail in printed() and not step.missing(printed())
            while self.ask("set +e; kill -0 $! 2>/dev/null") == 0 and not is_ready() and time.monotonic() < deadline:
                time.sleep(0.1)
            is_right = step.detail in printed() and self.ask("set +e; kill -0 $! 2>/dev/null") == 0
        else:
            is_right = self.ask(source + redirected) == 0
        if not is_right or step.missing(printed()):
            wrong = "the output lacks %s" % step.missing(printed()) if is_right else "the commands end in another way, or too late"
            raise LaneFailed("%s: %s\n%s---- output; all files are in %s\n%s%s"
                             % (step.place, wrong, step.code, self.folder, printed()[-3000:], self.log_ends()))

    def log_ends(self):
        """The last lines of each log in the page's folder. They say why a broker has stopped."""
        ends = ""
        for path in sorted(glob.glob(os.path.join(self.folder, "home", "*.log"))):
            with open(path, encoding="utf-8", errors="replace") as file:
                ends += "---- end of %s\n%s" % (os.path.basename(path), "".join(file.readlines()[-4:]))
        return ends


def walk(pages, environment=None, seconds=STEP_SECONDS):
    """Runs pages one after the other in one shell. A step may take `seconds`."""
    with Shell(environment or {}, seconds) as shell:
        for step in (step for page in pages for step in page.steps if not step.is_skipped):
            shell.run(step)


def need_namespaces():
    try:
        subprocess.run(UNSHARE + [sys.executable, "-c", LOOPBACK_UP], check=True, capture_output=True)
    except (OSError, subprocess.CalledProcessError) as e:
        raise LaneSkipped("the pages use default ports, and `%s` gives them no network of their own here" % " ".join(UNSHARE)) from e


def run_pages(wanted, needs=book_needs.NEEDS, side_by_side=SIDE_BY_SIDE, seconds=STEP_SECONDS, untried=()):
    """Runs the pages with these names, and lists the blocks that it left out. `needs` has a function for each name in a page's
    `<!-- needs: … -->`, which installs something and returns variables for the shell, or raises `Missing`.
    `untried` has the parts that the lane has left out before."""
    need_namespaces()
    pages = [Page(name) for name in wanted]
    continued = {earlier.name for page in pages for earlier in page.with_earlier()[:-1]}
    walks = [page.with_earlier() for page in pages if page.name not in continued and any(not step.is_skipped for step in page.steps)]
    failed, passed, untried = [], [], list(untried)
    def run(chain):
        title, started = " > ".join(page.name for page in chain), time.monotonic()
        try:
            walk(chain, book_needs.install([need for page in chain for need in page.needs], needs), seconds)
            passed.append(title)
            say("ok      %s (%.0f s)" % (title, time.monotonic() - started))
        except book_needs.Missing as e:
            untried.append("%s (%s)" % (title, e))
        except LaneFailed as e:
            failed.append(title)
            say("FAILED  %s" % e)
    with concurrent.futures.ThreadPoolExecutor(side_by_side) as pool:
        list(pool.map(run, sorted(walks, key=lambda chain: -sum(len(page.steps) + 10 * len(page.needs) for page in chain))))
    report([step for page in pages for step in page.steps if not step.file and step.how != "hidden"])
    if failed:
        raise LaneFailed("the commands of %s don't work" % ", ".join(failed))
    if untried and not passed:
        raise LaneSkipped("; ".join(untried))
    if untried:
        say("not everything was tried: %s" % "; ".join(untried))


def report(blocks):
    """Lists and counts the blocks that a page excuses. A lane that a page names must exist."""
    lanes = []
    for name in ("lanes.sh", "long-lanes.sh"):
        with open(os.path.join(ROOT, ".ci", name)) as script:
            lanes += re.findall(r"(?m)^lane_(\w+)\(", script.read())
    skipped = [step for step in blocks if step.is_skipped]
    for step in skipped:
        say("%-28s %s %s" % (step.place, "not run:" if step.how == "not run" else step.how, step.detail))
        if step.how == "run by lane" and step.detail not in lanes:
            raise LaneFailed("%s: there is no lane %s" % (step.place, step.detail))
    never = sum(step.how == "not run" for step in skipped)
    say("%d blocks of commands: %d for this lane, %d for other lanes, %d not run" % (len(blocks), len(blocks) - len(skipped), len(skipped) - never, never))


def check_the_check():
    """Pages with mistakes must fail, and a page without one must pass."""
    block = lambda code, marker="", output=None: "%s\n```sh\n%s\n```\n%s" % (marker, code, "```text\n%s\n```\n" % output if output else "")
    right = ("```text file=a/b\nx  1 y\n```\n" + block("V=$(cat a/b)") + block('echo "$V"', output="x … y") + block("false", "<!-- fails -->")
             + block("false", "<!-- not run: a test -->") + block("echo up; sleep 99", "<!-- keeps running -->", "up")
             + block("echo >>n; wc -l <n", "<!-- repeat -->", "2"))
    walk([Page("right", right)])
    for wrong in (block("false\ntrue"), block("false | true"), block("echo ab", output="a"), block("true", "<!-- fails -->"),
                  block("sleep 99"), block("false", "<!-- keeps running, ready at: up -->"), block("false", "<!-- repeat -->"),
                  block("otla", "<!-- fails -->"), block("true", "<!-- hiden: false -->")):
        with Shell({}, 10) as shell:
            shell.seconds = 0.5
            try:
                shell.run(Page("wrong", wrong).steps[0])
            except LaneFailed:
                continue
        raise LaneFailed("this page must fail:%s" % wrong)


def lane():
    need_namespaces()
    if sys.argv[1:]:
        return run_pages(sys.argv[1:])
    check_the_check()
    untried = book_html.check()
    run_pages(names(), untried=untried)


if __name__ == "__main__":
    main(lane)
