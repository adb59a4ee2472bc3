"""Reads the rustdoc JSON of a workspace's libraries: their public items, and the paths by which a program names them."""
import json
import sys
from collections import deque
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path
from typing import Any

Json = Any

# rustdoc's JSON is not stable. With another toolchain, check these scripts against the changes of the crate `rustdoc-types`.
FORMAT_VERSION = 57

# rustdoc knows where another project defines an item, which is often a private module. The longest start of that path that is
# listed here gives the public module. Else that is the crate's root, or in the standard library the first module.
PUBLIC_MODULES = {
    "alloc::collections::btree::map::entry": "std::collections::btree_map",
    "clap_builder": "clap",
    "core::sync::atomic": "std::sync::atomic",
    "futures_channel::mpsc": "futures_channel::mpsc",
    "futures_channel::oneshot": "futures_channel::oneshot",
    "http": "hyper::http",
    "http::request": "hyper::http::request",
    "http_body": "hyper::body",
    "hyper::body": "hyper::body",
    "prost": "protox::prost_reflect::prost",
    "rustls::crypto": "rustls::crypto",
    "rustls::crypto::signer": "rustls::sign",
    "rustls::verify::ClientCertVerifier": "rustls::server::danger",
    "rustls::verify::ServerCertVerifier": "rustls::client::danger",
    "rustls_pki_types": "rustls::pki_types",
    "std::os::unix::net": "std::os::unix::net",
    "std::sync::mpsc": "std::sync::mpsc",
    "tokio::io": "tokio::io",
    "tokio::net": "tokio::net",
    "tokio::net::tcp::split_owned": "tokio::net::tcp",
    "tokio::runtime": "tokio::runtime",
    "tokio::sync": "tokio::sync",
    "tokio::sync::mpsc": "tokio::sync::mpsc",
}


@dataclass(frozen=True)
class Item:
    """An item of one of our libraries."""

    library: str
    id: int


class Workspace:
    """The libraries in a folder of JSON files."""

    def __init__(self, folder: Path) -> None:
        self.libraries: dict[str, Json] = {file.stem: json.loads(file.read_text()) for file in sorted(folder.glob("*.json"))}
        if {library["format_version"] for library in self.libraries.values()} != {FORMAT_VERSION}:
            sys.exit(f"{folder} must have rustdoc's JSON, in format {FORMAT_VERSION}")
        self.defined = {
            (tuple(summary["path"]), summary["kind"]): Item(name, int(number))
            for name, library in self.libraries.items()
            for number, summary in library["paths"].items()
            if summary["crate_id"] == 0 and number in library["index"]
        }
        self.exports = {name: dict(self.modules(name)) for name in self.libraries}
        # An item's home is its shortest path in the library that defines it.
        self.homes: dict[Item, str] = {}
        for name, modules in self.exports.items():
            self.homes[self.root(name)] = name
            for module, members in modules.items():
                for member, item in members:
                    if item and item.library == name:
                        self.homes.setdefault(item, f"{module}::{member}")

    def root(self, library: str) -> Item:
        return Item(library, self.libraries[library]["root"])

    def json(self, item: Item) -> Json:
        return self.libraries[item.library]["index"][str(item.id)]

    def inner(self, item: Item) -> tuple[str, Json]:
        """The item's kind, and what rustdoc says about items of that kind."""
        return tagged(self.json(item)["inner"])

    def children(self, parent: Item, numbers: list[int | None]) -> list[Item]:
        """Those of the items that are neither private nor hidden."""
        index = self.libraries[parent.library]["index"]
        return [Item(parent.library, number) for number in numbers if number is not None and str(number) in index]

    def find(self, library: str, number: int | None) -> Item | None:
        """The item that a library means by this number, if it is ours and not hidden."""
        summary = self.libraries[library]["paths"].get(str(number))
        if summary and summary["crate_id"] != 0:
            return self.defined.get((tuple(summary["path"]), summary["kind"]))
        return Item(library, number) if number is not None and str(number) in self.libraries[library]["index"] else None

    def path(self, library: str, number: int) -> str | None:
        """A public path of the item. A type can be part of a signature and have none."""
        if item := self.find(library, number):
            return self.homes.get(item)
        summary = self.libraries[library]["paths"].get(str(number))
        if not summary or summary["path"][0] in self.libraries:
            return None
        *modules, name = summary["path"]
        starts = ("::".join(summary["path"][:length]) for length in range(len(summary["path"]), 0, -1))
        usual = f"std::{modules[1]}" if modules[0] in ("core", "alloc", "std") else modules[0]
        return f"{next((PUBLIC_MODULES[start] for start in starts if start in PUBLIC_MODULES), usual)}::{name}"

    def members(self, module: Item) -> Iterator[tuple[str, Item | None]]:
        """The public names in a module. A name has no item if it stands for one of another project."""
        kind, inner = self.inner(module)
        for child in self.children(module, inner["variants" if kind == "enum" else "items"]):
            kind, inner = self.inner(child)
            if kind == "use":
                target = self.find(child.library, inner["id"])
                if inner["is_glob"]:
                    yield from self.members(target) if target else ()
                elif inner["name"] != "_" and (target or self.is_foreign(child.library, inner["id"])):
                    yield inner["name"], target
            elif kind != "impl" and not (kind == "module" and inner["is_stripped"]):
                yield self.json(child)["name"], child

    def is_foreign(self, library: str, number: int | None) -> bool:
        summary = self.libraries[library]["paths"].get(str(number))
        return bool(summary) and summary["path"][0] not in self.libraries

    def modules(self, library: str) -> Iterator[tuple[str, list[tuple[str, Item | None]]]]:
        """Each public path of a module with its members, the shortest first. It follows re-exports into other libraries."""
        waiting = deque([(library, [self.root(library)])])
        while waiting:
            path, way = waiting.popleft()
            members = sorted(dict.fromkeys(self.members(way[-1])), key=lambda member: member[0])
            yield path, members
            for name, item in members:
                if item and item not in way and self.inner(item)[0] == "module":
                    waiting.append((f"{path}::{name}", [*way, item]))


def tagged(value: Json) -> tuple[str, Json]:
    """The variant and the content of a Rust enum in JSON."""
    return (value, None) if isinstance(value, str) else next(iter(value.items()))
