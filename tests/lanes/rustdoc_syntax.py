"""Writes the types, bounds and generics of rustdoc's JSON as Rust."""
from collections.abc import Iterable
from dataclasses import dataclass, replace

from rustdoc_index import Json, Workspace, tagged

PRELUDE = {
    f"std::{path}"
    for path in """
        boxed::Box clone::Clone cmp::Eq cmp::Ord cmp::PartialEq cmp::PartialOrd convert::AsMut convert::AsRef convert::From
        convert::Into convert::TryFrom default::Default future::Future iter::DoubleEndedIterator iter::ExactSizeIterator
        iter::Extend iter::FromIterator iter::IntoIterator iter::Iterator marker::Copy marker::Send marker::Sized marker::Sync
        marker::Unpin ops::Fn ops::FnMut ops::FnOnce option::Option result::Result string::String string::ToString vec::Vec
    """.split()
}
KEYWORDS = set("as async box final fn gen in loop match mod move ref static type use where".split())


class Unnameable(Exception):
    """No public path leads to a type."""


def identifier(name: str) -> str:
    return f"r#{name}" if name in KEYWORDS else name


def angled(parts: Iterable[str], before: str = "") -> str:
    text = ", ".join(parts)
    return f"{before}<{text}>" if text else ""


class Imports:
    """The names of one scope."""

    def __init__(self) -> None:
        self.paths: dict[str, str] = {}
        self.crates: set[str] = set()

    def name(self, path: str) -> str:
        """The path's last word, unless that means something else here."""
        word = path.rpartition("::")[2]
        self.crates.add(path.partition("::")[0])
        return word if self.paths.setdefault(word, path) == path else path

    def lines(self) -> list[str]:
        modules: dict[str, list[str]] = {}
        for path in sorted(set(self.paths.values()) - PRELUDE):
            module, _, word = path.rpartition("::")
            modules.setdefault(module, []).append(identifier(word))
        return [f"use {module}::{{{', '.join(words)}}};" for module, words in modules.items()]


@dataclass(frozen=True)
class Syntax:
    """Writes what one library's JSON says, in one scope."""

    workspace: Workspace
    library: str
    imports: Imports
    # What stands for `Self`, for a lifetime that is left out, and for each named lifetime.
    own_type: str = "Self"
    elided: str | None = None
    named: str | None = None
    # Whether `_` may stand for a type without a public path.
    may_infer: bool = False

    def lifetime(self, name: str | None) -> str:
        if name is None or name == "'_":
            return self.elided or name or ""
        return name if name == "'static" else self.named or name

    def type(self, value: Json) -> str:
        kind, inner = tagged(value)
        match kind:
            case "resolved_path":
                return "_" if self.may_infer and not self.workspace.path(self.library, inner["id"]) else self.path(inner)
            case "generic":
                return self.own_type if inner == "Self" else inner
            case "primitive":
                return "!" if inner == "never" else inner
            case "tuple":
                return f"({self.types(inner)}{',' * (len(inner) == 1)})"
            case "slice":
                return f"[{self.type(inner)}]"
            case "array":
                return f"[{self.type(inner['type'])}; {inner['len']}]"
            case "borrowed_ref":
                lifetime = self.lifetime(inner["lifetime"])
                return f"&{lifetime}{' ' * bool(lifetime)}{'mut ' * inner['is_mutable']}{self.operand(inner['type'])}"
            case "raw_pointer":
                return f"*{'mut' if inner['is_mutable'] else 'const'} {self.operand(inner['type'])}"
            case "impl_trait":
                return f"impl {self.bounds(inner)}"
            case "dyn_trait":
                traits = [self.binder(each["generic_params"]) + self.path(each["trait"]) for each in inner["traits"]]
                return "dyn " + " + ".join([*traits, *([self.lifetime(inner["lifetime"])] if inner["lifetime"] else [])])
            case "function_pointer":
                call = self.call([each for _, each in inner["sig"]["inputs"]], inner["sig"]["output"])
                return f"{self.binder(inner['generic_params'])}{'unsafe ' * inner['header']['is_unsafe']}fn{call}"
            case "qualified_path":
                owner, name = self.type(inner["self_type"]), inner["name"] + self.arguments(inner["args"])
                is_short = not inner["trait"] or (not inner["trait"]["path"] and owner.isidentifier() and "::" not in owner)
                return f"{owner}::{name}" if is_short else f"<{owner} as {self.path(inner['trait'])}>::{name}"
        raise ValueError(f"a type of the kind {kind} is new to this script")

    def types(self, values: Iterable[Json]) -> str:
        return ", ".join(map(self.type, values))

    def operand(self, value: Json) -> str:
        text = self.type(value)
        return f"({text})" if text.startswith(("dyn ", "impl ")) and " + " in text else text

    def call(self, inputs: list[Json], output: Json) -> str:
        """What follows `fn` or `Fn`. Lifetimes that are left out in there are its own."""
        inside = replace(self, elided=None)
        return f"({inside.types(inputs)})" + (f" -> {inside.operand(output)}" if output else "")

    def path(self, value: Json, constraints: Iterable[str] = ()) -> str:
        path = self.workspace.path(self.library, value["id"])
        if not path:
            raise Unnameable(value["path"])
        return self.imports.name(path) + self.arguments(value["args"], constraints)

    def arguments(self, value: Json, constraints: Iterable[str] = ()) -> str:
        if not value:
            return angled(constraints)
        kind, inner = tagged(value)
        if kind == "parenthesized":
            return self.call(inner["inputs"], inner["output"])
        return angled([*map(self.argument, inner["args"]), *map(self.constraint, inner["constraints"]), *constraints])

    def argument(self, value: Json) -> str:
        kind, inner = tagged(value)
        return self.lifetime(inner) if kind == "lifetime" else self.type(inner) if kind == "type" else str(inner["expr"])

    def constraint(self, value: Json) -> str:
        kind, inner = tagged(value["binding"])
        return f"{value['name']} = {self.argument(inner)}" if kind == "equality" else f"{value['name']}: {self.bounds(inner)}"

    def bounds(self, values: list[Json]) -> str:
        return " + ".join(map(self.bound, values))

    def bound(self, value: Json) -> str:
        kind, inner = tagged(value)
        if kind == "outlives":
            return self.lifetime(inner)
        if kind == "use":
            return f"use<{', '.join(self.lifetime(name) if kind == 'lifetime' else name for kind, name in map(tagged, inner))}>"
        return f"{self.binder(inner['generic_params'])}{'?' * (inner['modifier'] == 'maybe')}{self.path(inner['trait'])}"

    def binder(self, parameters: list[Json]) -> str:
        return f"for<{', '.join(each['name'] for each in parameters)}> " if parameters else ""

    def parameters(self, generics: Json) -> list[str]:
        """The declarations of generic parameters."""
        declared = []
        for name, kind, inner in parameters(generics):
            if kind == "const":
                declared.append(f"const {name}: {self.type(inner['type'])}")
            else:
                bounds = " + ".join(inner["outlives"]) if kind == "lifetime" else self.bounds(inner["bounds"])
                declared.append(f"{name}: {bounds}" if bounds else name)
        return declared

    def conditions(self, *generics: Json) -> str:
        """The `where` clause."""
        parts = []
        for kind, inner in (tagged(each) for one in generics for each in one["where_predicates"]):
            if kind == "lifetime_predicate":
                parts.append(f"{inner['lifetime']}: {' + '.join(inner['outlives'])}")
            else:
                parts.append(f"{self.binder(inner['generic_params'])}{self.type(inner['type'])}: {self.bounds(inner['bounds'])}")
        return f" where {', '.join(parts)}" if parts else ""


def parameters(generics: Json) -> list[tuple[str, str, Json]]:
    """Name, kind and details of each generic parameter, without those that `impl Trait` stands for."""
    every = [(each["name"], *tagged(each["kind"])) for each in generics["params"]]
    return [(name, kind, inner) for name, kind, inner in every if not inner.get("is_synthetic")]
