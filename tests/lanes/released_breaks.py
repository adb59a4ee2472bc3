#!/usr/bin/env python3
"""Shows that the guard of the released Rust interface can fail.

It plants breaks in a temporary copy of the tree, runs `cargo check` of `tests/released`, and demands the right error for each,
and no other. The copy guards only the core: packages above it match `Output` themselves, and would fail before the guard.
"""
import json
import re
import shutil
import subprocess
import sys
import tempfile
from dataclasses import dataclass
from pathlib import Path

from brokers import ROOT


@dataclass(frozen=True)
class Break:
    """A change that the core itself survives, and the compiler's error for it: its code, and a word of its text."""

    name: str
    old: str
    new: str
    code: str
    word: str


BREAKS = [
    Break("a removed function", "pub fn needs_round_time(", "pub fn has_another_name(", "E0599", "needs_round_time"),
    Break(
        "a changed signature",
        "pub fn take_refused_topic(&mut self",
        "pub fn take_refused_topic(&mut self, _: bool",
        "E0308",
        "take_refused_topic",
    ),
    Break("a new variant of Output", "pub enum Output {", "pub enum Output {\n    Planted,", "E0004", "Output::Planted"),
    Break("a non-exhaustive Input", "pub enum Input {", "#[non_exhaustive]\npub enum Input {", "E0004", "!(Input {"),
    Break(
        "a non-exhaustive BrokerConfig",
        "pub struct BrokerConfig {",
        "#[non_exhaustive]\npub struct BrokerConfig {",
        "E0639",
        "!(BrokerConfig {",
    ),
]
# This makes `Mutant::ALL` longer, which the guard must allow.
NEW_BUG = ("    VoteNotSynced = 1,", "    VoteNotSynced = 1,\n    /// Planted.\n    Planted = 9999,")


def copy_tree(copy: Path) -> None:
    listing = ["git", "-C", ROOT, "ls-files", "-z", "--cached", "--others", "--exclude-standard"]
    for name in subprocess.run(listing, check=True, stdout=subprocess.PIPE, text=True).stdout.split("\0"):
        if Path(ROOT, name).is_file():
            (copy / name).parent.mkdir(parents=True, exist_ok=True)
            shutil.copy(Path(ROOT, name), copy / name)


def plant(copy: Path, old: str, new: str) -> None:
    files = [file for file in copy.glob("core/**/*.rs") if old in file.read_text()]
    if len(files) != 1:
        sys.exit(f"{len(files)} files in core/ have `{old}`: choose another place for this change")
    files[0].write_text(files[0].read_text().replace(old, new))


def limit_to_core(copy: Path) -> None:
    """Leaves the guard the files of the core and of the libraries below it, and the dependencies that they name."""
    manifests = [file.read_text() for file in copy.glob("core/**/Cargo.toml")]
    lower = "".join(text for text in manifests if not re.search(r"(?m)^ottla-core\b", text))
    golden = copy / "tests/golden/released-rust"
    files = [golden / f"{name.replace('-', '_')}.txt" for name in re.findall(r'(?m)^name = "(.*)"', lower)]
    files = [file for file in files if file.exists()]
    (golden / "all.txt").write_text("".join(f'include!("{file.name}");\n' for file in files))
    named = set(re.findall(r"\b(\w+)::", "".join(file.read_text() for file in files)))
    manifest = copy / "tests/released/Cargo.toml"
    start, dependencies = manifest.read_text().split("[dev-dependencies]\n")
    kept = [name for name in re.findall(r"(?m)^([\w-]+)\.workspace", dependencies) if name.replace("-", "_") in named]
    # In the whole guard, the simulator turns this feature on.
    features = {"ottla-core": ["mutants"]}
    lines = [f"{name} = {{ workspace = true, features = {json.dumps(features.get(name, []))} }}\n" for name in kept]
    manifest.write_text(f"{start}[dev-dependencies]\n{''.join(lines)}")


def errors(copy: Path) -> list[tuple[str, str]]:
    """The code and the text of each error in the guard."""
    command = ["cargo", "check", "--package", "ottla-released", "--tests", "--message-format", "json"]
    # The dependencies that are compiled there serve the next run.
    command += ["--target-dir", str(Path(ROOT, "target/released-breaks"))]
    found = []
    for line in subprocess.run(command, cwd=copy, check=False, stdout=subprocess.PIPE, text=True).stdout.splitlines():
        event = json.loads(line)
        if event["reason"] == "compiler-message" and event["message"]["level"] == "error":
            if "ottla-released" not in event["package_id"]:
                sys.exit(f"the core must compile with the breaks:\n{event['message']['rendered']}")
            if event["message"]["spans"]:
                found.append(((event["message"]["code"] or {}).get("code", ""), event["message"]["rendered"]))
    return found


def main() -> None:
    with tempfile.TemporaryDirectory() as folder:
        copy = Path(folder)
        copy_tree(copy)
        limit_to_core(copy)
        for planted in BREAKS:
            plant(copy, planted.old, planted.new)
        plant(copy, *NEW_BUG)
        found = errors(copy)
    for planted in BREAKS:
        own = [(code, text) for code, text in found if code == planted.code and planted.word in text]
        if not own:
            sys.exit(f"the guard has no error for {planted.name}. Its errors:\n" + "".join(text for _, text in found))
        print(f"The guard refuses {planted.name}:\n{own[0][1]}")
        found = [error for error in found if error not in own]
    if found:
        sys.exit("the guard has errors that no break explains:\n" + "".join(text for _, text in found))


if __name__ == "__main__":
    main()
