#!/usr/bin/env python3
"""Writes tests/golden/released-rust: Rust that compiles only while the libraries offer all that a release offered.

    released_rust.py COMMIT     runs rustdoc on that commit, which takes as long as a first `cargo check`
    released_rust.py FOLDER     reads the JSON files that rustdoc has left there

Run it for each release, and at no other time. `tests/released/guard.rs` compiles the result, and has its macros.
"""
import os
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import replace
from pathlib import Path

from brokers import ROOT
from rustdoc_index import Item, Json, Workspace, tagged
from rustdoc_syntax import Imports, Syntax, Unnameable, angled, identifier, parameters

GOLDEN = Path(ROOT, "tests/golden/released-rust")
HEADER = "// tests/lanes/released_rust.py writes this file for each release. Never edit it: see tests/released/guard.rs.\n"

# These libraries hold only tests.
LEFT_OUT = ("ottla_tests", "ottla_oracle")
# Programs match or build the types of the client, and those between a broker and its host.
CLOSED_LIBRARY = "ottla_client"
CLOSED_TYPES = (("ottla_core::input", "Input"), ("ottla_core::output", "Output"), ("ottla_core", "BrokerConfig"))
# Traits that a program can't name in a bound, or does not rely on.
IGNORED_TRAITS = ("Drop", "Freeze", "RefUnwindSafe", "StructuralPartialEq", "TrivialClone", "Unpin", "UnsafeUnpin", "UnwindSafe")

NO_GENERICS: Json = {"params": [], "where_predicates": []}


def document(commit: str, folder: Path) -> Path:
    """Makes the JSON of a commit's libraries, and returns where it is."""
    archive = subprocess.run(["git", "-C", ROOT, "archive", commit], check=True, stdout=subprocess.PIPE).stdout
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)
    # Only rustdoc may see the variable: build scripts of dependencies would take the compiler for a nightly one.
    rustdoc = folder / "rustdoc-json"
    rustdoc.write_text('#!/bin/sh\nRUSTC_BOOTSTRAP=1 exec rustdoc "$@" -Z unstable-options --output-format json\n')
    rustdoc.chmod(0o755)
    environment = {**os.environ, "RUSTDOC": str(rustdoc), "CARGO_TARGET_DIR": str(folder / "target")}
    subprocess.run(["cargo", "doc", "--locked", "--workspace", "--lib", "--no-deps"], cwd=folder, env=environment, check=True)
    return folder / "target/doc"


def shape(workspace: Workspace, item: Item) -> tuple[str, list[tuple[str, Json]], bool]:
    """A struct's or variant's form (unit, tuple or named), its public fields, and whether a pattern can do without `..`."""
    form, content = tagged(workspace.inner(item)[1]["kind"])
    if content is None:
        form, numbers, is_whole = "unit", [], True
    elif form == "tuple":
        numbers, is_whole = content, None not in content
    else:
        form, numbers, is_whole = "named", content["fields"], not content["has_stripped_fields"]
    fields = [(workspace.json(field)["name"], workspace.inner(field)[1]) for field in workspace.children(item, numbers)]
    return form, fields, is_whole and is_exhaustive(workspace, item)


def is_exhaustive(workspace: Workspace, item: Item) -> bool:
    return "non_exhaustive" not in workspace.json(item)["attrs"]


def mentioned(value: Json) -> Iterator[int]:
    """The numbers of the items in a type."""
    if isinstance(value, dict):
        if "resolved_path" in value:
            yield value["resolved_path"]["id"]
        value = list(value.values())
    if isinstance(value, list):
        for part in value:
            yield from mentioned(part)


def closed_types(workspace: Workspace) -> set[Item]:
    """The types that may get no variant and no field, with all that they contain."""
    waiting = [dict(workspace.exports["ottla_core"][module])[name] for module, name in CLOSED_TYPES]
    waiting += [item for members in workspace.exports[CLOSED_LIBRARY].values() for _, item in members]
    closed: set[Item] = set()
    while waiting:
        item = waiting.pop()
        if not item or item in closed:
            continue
        closed.add(item)
        kind, inner = workspace.inner(item)
        if kind == "enum":
            waiting += workspace.children(item, inner["variants"])
        elif kind in ("struct", "variant", "type_alias"):
            content = inner["type"] if kind == "type_alias" else [field for _, field in shape(workspace, item)[1]]
            waiting += [workspace.find(item.library, number) for number in mentioned(content)]
    return closed


def declare(declarations: list[str]) -> str:
    """Generic parameters, with the lifetimes first."""
    return angled(sorted(declarations, key=lambda declaration: not declaration.startswith("'")))


def within(syntax: Syntax, generics: Json, statement: str, more: tuple[str, ...] = ()) -> str:
    """The statement, in a scope that has these generic parameters."""
    declared = declare([*syntax.parameters(generics), *more])
    return f"{{ fn f{declared}(){syntax.conditions(generics)} {{ {statement} }} }}" if declared else statement


def applied(name: str, generics: Json) -> str:
    return name + angled(name for name, _, _ in parameters(generics))


class Module:
    """The checks of one public module."""

    def __init__(self, workspace: Workspace, closed: set[Item], path: str, members: list[tuple[str, Item | None]]) -> None:
        self.workspace, self.closed, self.imports = workspace, closed, Imports()
        self.lines: list[str] = []
        # The types that implement each trait.
        self.implementors: dict[str, list[str]] = {}
        for name, _ in members:
            self.imports.name(f"{path}::{name}")
        for name, item in members:
            if item and workspace.homes.get(item) == f"{path}::{name}":
                self.item(Syntax(workspace, item.library, self.imports), identifier(name), item)
        traits: dict[str, list[str]] = {}
        for bound, types in sorted(self.implementors.items()):
            for each in dict.fromkeys(types):
                traits.setdefault(each, []).append(bound)
        alike: dict[str, list[str]] = {}
        for each, bounds in sorted(traits.items()):
            alike.setdefault(" + ".join(bounds), []).append(each)
        self.lines += [f"implement!({', '.join(types)}: {bounds});" for bounds, types in alike.items()]

    def item(self, syntax: Syntax, name: str, item: Item) -> None:
        kind, inner = self.workspace.inner(item)
        if kind == "function":
            self.function(syntax, name, inner, NO_GENERICS)
        elif kind in ("constant", "static"):
            self.lines.append(self.constant(syntax, name, inner["type"]))
        elif kind == "type_alias":
            alias, target = applied(name, inner["generics"]), replace(syntax, may_infer=True).type(inner["type"])
            # An argument of a function tells the compiler which of its lifetimes outlive which.
            declared, statement = declare(syntax.parameters(inner["generics"])), f"same!({alias}, {target});"
            self.lines.append(f"{{ fn f{declared}(_: &{alias}) {{ {statement} }} }}" if declared else statement)
        elif kind == "trait":
            self.trait(syntax, name, item)
        elif kind in ("struct", "enum"):
            own_type = applied(name, inner["generics"])
            inside = replace(syntax, own_type=own_type, may_infer=True)
            head = name if own_type == name else f"{name} as {own_type}"
            statements = self.struct(inside, name, head, item) if kind == "struct" else self.enum(inside, name, head, item)
            self.lines += [within(syntax, inner["generics"], statement) for statement in statements]
            for block in self.workspace.children(item, inner["impls"]):
                self.block(syntax, block)

    def constant(self, syntax: Syntax, path: str, value: Json) -> str:
        syntax = replace(syntax, elided="'static", may_infer=True)
        kind, inner = tagged(value)
        # A table such as `Mutant::ALL` may grow. The length of an array of numbers is part of its meaning.
        is_table = kind == "array" and "primitive" not in inner["type"]
        text = f"[{syntax.type(inner['type'])}; _]" if is_table else syntax.type(value)
        return f"let _: {text} = {path};"

    def struct(self, syntax: Syntax, name: str, head: str, item: Item) -> Iterator[str]:
        form, fields, is_whole = shape(self.workspace, item)
        if is_whole and form != "named":
            yield f"let _: {constructor(syntax, form, fields)} = {name};"
        elif is_whole and item in self.closed:
            yield f"no_new_field!({head} {listed(syntax, fields)});"
        elif fields:
            yield f"fields!({head} {listed(syntax, fields)});"

    def enum(self, syntax: Syntax, name: str, head: str, item: Item) -> Iterator[str]:
        inner = self.workspace.inner(item)[1]
        variants = {self.workspace.json(each)["name"]: each for each in self.workspace.children(item, inner["variants"])}
        plain = []
        for variant, each in variants.items():
            form, fields, is_whole = shape(self.workspace, each)
            if is_whole and form != "named":
                plain.append(variant if form == "unit" else f"{variant}({syntax.types(field for _, field in fields)})")
            else:
                macro = "no_new_field" if is_whole and item in self.closed else "fields"
                yield f"{macro}!({name}::{variant} as {syntax.own_type} {listed(syntax, fields)});"
        if plain:
            yield f"variants!({head} {{ {', '.join(plain)} }});"
        if item in self.closed and is_exhaustive(self.workspace, item) and not inner["has_stripped_variants"]:
            yield f"no_new_variant!({head} {{ {', '.join(variants)} }});"

    def trait(self, syntax: Syntax, name: str, item: Item) -> None:
        inner = self.workspace.inner(item)[1]
        bound = applied(name, inner["generics"])
        syntax, implementor = replace(syntax, own_type="This"), (f"This: {bound}",)
        if inner["is_dyn_compatible"] and not any(self.workspace.inner(each)[0] == "assoc_type" for each in self.members(item)):
            self.lines.append(within(syntax, inner["generics"], f"let _: &dyn {bound};"))
        for member in self.members(item):
            kind, content = self.workspace.inner(member)
            path = f"<This as {bound}>::{identifier(self.workspace.json(member)['name'])}"
            if kind == "function":
                self.function(syntax, path, content, inner["generics"], implementor)
            elif kind == "assoc_const":
                self.lines.append(within(syntax, inner["generics"], self.constant(syntax, path, content["type"]), implementor))
            elif not content["generics"]["params"]:
                self.lines.append(within(syntax, inner["generics"], f"let _: &{path};", implementor))
        for block in self.workspace.children(item, inner["implementations"]):
            self.block(syntax, block)
        # No program can implement a trait that has parts without a public path.
        with suppress(Unnameable):
            self.lines.append(self.outside_implementation(replace(syntax, own_type="Self"), bound, item))

    def outside_implementation(self, syntax: Syntax, bound: str, item: Item) -> str:
        """A program's own implementation of a trait. It fails when the trait demands more."""
        inner, parts = self.workspace.inner(item)[1], []
        for member in self.members(item):
            name, (kind, content) = identifier(self.workspace.json(member)["name"]), self.workspace.inner(member)
            if kind == "assoc_type":
                parts.append(f"type {name} = This::{name};")
            elif kind == "assoc_const" and content["value"] is None:
                parts.append(f"const {name}: {syntax.type(content['type'])} = This::{name};")
            elif kind == "function" and not content["has_body"]:
                value, generics = content["sig"], content["generics"]
                inputs = ", ".join(f"{'self' if own == 'self' else '_'}: {syntax.type(each)}" for own, each in value["inputs"])
                output = f" -> {syntax.type(value['output'])}" if value["output"] else ""
                start = f"{'async ' * content['header']['is_async']}fn {name}{declare(syntax.parameters(generics))}"
                body = "async { loop {} }" if output.startswith(" -> impl Future") else "loop {}"
                parts.append(f"{start}({inputs}){output}{syntax.conditions(generics)} {{ {body} }}")
        declared = declare([*syntax.parameters(inner["generics"]), f"This: {bound}"])
        block = f"impl{declared} {bound} for Own<This> where Self: {syntax.bounds(inner['bounds'])} {{ {' '.join(parts)} }}"
        return f"{{ struct Own<This>(This); {block} }}"

    def members(self, item: Item) -> list[Item]:
        return self.workspace.children(item, self.workspace.inner(item)[1]["items"])

    def block(self, syntax: Syntax, block: Item) -> None:
        """An `impl` block."""
        inner = self.workspace.inner(block)[1]
        if inner["blanket_impl"] or inner["is_negative"]:
            return
        try:
            if inner["trait"]:
                self.implementation(syntax, block)
                return
            own_type = replace(syntax, elided="'this").type(inner["for"])
        except Unnameable:
            return
        syntax, more = replace(syntax, own_type=own_type), ("'this",) * ("'this" in own_type)
        owner = own_type if own_type.isidentifier() else f"<{own_type}>"
        for member in self.members(block):
            kind, content = self.workspace.inner(member)
            path = f"{owner}::{identifier(self.workspace.json(member)['name'])}"
            if kind == "function":
                self.function(syntax, path, content, inner["generics"], more)
            else:
                self.lines.append(within(syntax, inner["generics"], self.constant(syntax, path, content["type"]), more))

    def implementation(self, syntax: Syntax, block: Item) -> None:
        """That a type implements a trait, with the same associated types."""
        inner = self.workspace.inner(block)[1]
        generics = inner["generics"]
        if inner["is_synthetic"] and (owner := self.workspace.find(block.library, inner["for"]["resolved_path"]["id"])):
            # For `Send` and `Sync`, rustdoc leaves out the bounds that the type itself has.
            own = self.workspace.inner(owner)[1]["generics"]
            generics = {"params": own["params"], "where_predicates": own["where_predicates"] + generics["where_predicates"]}
        if inner["trait"]["path"].rpartition("::")[2] in IGNORED_TRAITS:
            return
        is_generic = any(kind != "lifetime" for _, kind, _ in parameters(generics))
        syntax = replace(syntax, elided="'static", named=None if is_generic else "'static")
        syntax = replace(syntax, own_type=syntax.type(inner["for"]))
        associated = [(self.workspace.json(member)["name"], *self.workspace.inner(member)) for member in self.members(block)]
        constraints = [
            f"{name} = {syntax.type(content['type'])}"
            for name, kind, content in associated
            if kind == "assoc_type" and not content["generics"]["params"]
        ]
        bound = syntax.path(inner["trait"], constraints)
        if is_generic:
            declared, conditions = declare(syntax.parameters(generics)), syntax.conditions(generics)
            needs = f"{conditions}, " if conditions else " where "
            call = "g" + angled((name for name, kind, _ in parameters(generics) if kind != "lifetime"), "::")
            self.lines.append(within(syntax, generics, f"fn g{declared}(){needs}{syntax.own_type}: {bound} {{}} {call}();"))
        else:
            self.implementors.setdefault(bound, []).append(syntax.own_type)

    def function(self, syntax: Syntax, path: str, inner: Json, outer: Json, more: tuple[str, ...] = ()) -> None:
        """Assigns a plain function to its pointer type. Any other is called by a function with the released signature."""
        header, generics = inner["header"], inner["generics"]
        is_opaque = header["is_async"] or "'impl_trait'" in str(inner["sig"])
        is_plain = not (more or outer["params"] or generics["params"] or is_opaque)
        try:
            inputs, output, lifetimes = signature(replace(syntax, may_infer=is_plain), inner["sig"])
            declared = declare([*lifetimes, *syntax.parameters(outer), *more, *syntax.parameters(generics)])
            conditions = syntax.conditions(outer, generics)
        except Unnameable as unnameable:
            print(f"not guarded: {path}, because {unnameable} has no public path", file=sys.stderr)
            return
        if is_plain:
            pointer = f"{f'for{declared} ' * bool(declared)}{'unsafe ' * header['is_unsafe']}fn({', '.join(inputs)}){output}"
            self.lines.append(f"let _: {pointer} = {path};")
        if not is_plain or (header["is_const"] and not re.search(r"(?<!')\b_\b", pointer)):
            explicit = angled((name for name, kind, _ in parameters(generics) if kind != "lifetime"), "::")
            call = f"{path}{explicit}({', '.join(f'a{at}' for at in range(len(inputs)))}){'.await' * header['is_async']}"
            call = f"unsafe {{ {call} }}" if header["is_unsafe"] else call
            start = f"{'const ' * header['is_const']}{'async ' * header['is_async']}fn f{declared}"
            arguments = ", ".join(f"a{at}: {each}" for at, each in enumerate(inputs))
            self.lines.append(f"{{ {start}({arguments}){output}{conditions} {{ {call} }} }}")


def signature(syntax: Syntax, value: Json) -> tuple[list[str], str, list[str]]:
    """Inputs, output and new lifetimes. Outside a method, what the output borrows from `self` needs a name."""
    inputs = [syntax.type(each) for _, each in value["inputs"]]
    if not value["output"]:
        return inputs, "", []
    receiver = value["inputs"][0][1].get("borrowed_ref") if inputs and value["inputs"][0][0] == "self" else None
    if receiver and re.search("[&']", ", ".join(inputs)[1:]):
        named = replace(syntax, elided=receiver["lifetime"] or "'own")
        output = named.type(value["output"])
        if output != syntax.type(value["output"]):
            return [named.type(value["inputs"][0][1]), *inputs[1:]], f" -> {output}", ["'own"] * (not receiver["lifetime"])
    return inputs, f" -> {syntax.type(value['output'])}", []


def constructor(syntax: Syntax, form: str, fields: list[tuple[str, Json]]) -> str:
    return syntax.own_type if form == "unit" else f"fn({syntax.types(field for _, field in fields)}) -> {syntax.own_type}"


def listed(syntax: Syntax, fields: list[tuple[str, Json]]) -> str:
    return f"{{ {', '.join(f'{identifier(name)}: {syntax.type(field)}' for name, field in fields)} }}"


def reexports(workspace: Workspace, path: str, members: list[tuple[str, Item | None]]) -> Iterator[str]:
    """That a type which is re-exported by itself is the same as the one at its home."""
    for name, item in members:
        if item and (home := workspace.homes.get(item)) and workspace.inner(item)[0] in ("struct", "enum"):
            arguments = parameters(workspace.inner(item)[1]["generics"])
            if home != f"{path}::{name}" and all(kind == "lifetime" for _, kind, _ in arguments):
                yield f"same!({name}, {home});"


def library_text(workspace: Workspace, closed: set[Item], library: str) -> tuple[str, set[str]]:
    """The checks of a library, and the crates that they name."""
    lines, crates = [], set()
    modules = workspace.exports[library]
    homes = set(workspace.homes.values())
    for path, members in sorted(modules.items()):
        module = Module(workspace, closed, path, members)
        statements = [*module.imports.lines(), *module.lines, *(reexports(workspace, path, members) if path in homes else ())]
        crates |= module.imports.crates
        if module.lines or len(statements) > 1:
            lines += [f"fn {path.replace('::', '__')}() {{", *statements, "}"]
        elif statements:
            lines.append(f"const _: () = {{ {statements[0]} }};")
    return HEADER + "".join(f"{line}\n" for line in lines), crates


def write(folder: Path) -> None:
    workspace = Workspace(folder)
    closed = closed_types(workspace)
    libraries = [library for library in workspace.libraries if library not in LEFT_OUT]
    texts = {library: library_text(workspace, closed, library) for library in libraries}
    GOLDEN.mkdir(exist_ok=True)
    for old in GOLDEN.iterdir():
        old.unlink()
    for library, (text, _) in texts.items():
        (GOLDEN / f"{library}.txt").write_text(text)
    (GOLDEN / "all.txt").write_text(HEADER + "".join(f'include!("{library}.txt");\n' for library in libraries))
    crates = {crate for _, named in texts.values() for crate in named} - {"std"}
    print("tests/released/Cargo.toml must name:", *sorted(crates))


def main() -> None:
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    if Path(sys.argv[1]).is_dir():
        write(Path(sys.argv[1]))
    else:
        with tempfile.TemporaryDirectory() as folder:
            write(document(sys.argv[1], Path(folder)))


if __name__ == "__main__":
    main()
