"""Reduces answers and records of a schema registry to their meaning, and says in a few words how two of them differ.

Knows the forms that two registries may choose freely: the order of attributes and of subjects, comments, optional fields and the
texts of errors. Does not know where the answers come from. Source: tests/golden/registry/README.md.
"""
import json
import re

PRIMITIVES = ("null", "boolean", "int", "long", "float", "double", "bytes", "string")
# Confluent adds these fields to its answers. The recorded registry does not.
ADDED = ("guid", "ts", "deleted")


def text_of(value):
    return json.dumps(value, ensure_ascii=False, sort_keys=True)


def avro(schema, space=""):
    """The schema with full names, and with primitive types in their short form."""
    def full(name, space):
        return name if "." in name or not space else space + "." + name

    if isinstance(schema, str):
        return schema if schema in PRIMITIVES else full(schema, space)
    if isinstance(schema, list):
        return [avro(branch, space) for branch in schema]
    if list(schema) == ["type"]:
        return avro(schema["type"], space)
    schema = dict(schema)
    if schema["type"] in ("record", "enum", "fixed"):
        schema["name"] = full(schema["name"], schema.pop("namespace", space))
        space = schema["name"].rpartition(".")[0]
    if "fields" in schema:
        schema["fields"] = [dict(field, type=avro(field["type"], space)) for field in schema["fields"]]
    return {name: avro(part, space) if name in ("items", "values") else part for name, part in schema.items()}


def parsed(text, kind):
    if kind == "PROTOBUF":
        return " ".join(re.findall(r'"[^"]*"|[\w.+/=]{2,}|\S', re.sub(r"(?m)(^|\s)//.*", "", text)))
    return avro(json.loads(text)) if kind == "AVRO" else json.loads(text)


def is_registration(exchange):
    return exchange["method"] == "POST" and re.fullmatch(r"/subjects/[^/]+/versions(\?.*)?", exchange["path"]) is not None


def id_names(exchanges):
    """id -> the name of the exchange that first got it. These names stay comparable after one registry has used an id more than the
    other. An id that is not the next one keeps its number."""
    names = {}
    for exchange in exchanges:
        if is_registration(exchange) and exchange["status"] == 200:
            number = exchange["response"]["id"]
            names.setdefault(number, exchange["name"] + ("" if number == max(names, default=0) + 1 else " as %d" % number))
    return names


def fields(value, ids):
    """A version, a schema or a setting, without the fields that have their default."""
    value = {name: part for name, part in value.items() if part is not None and (name, part) != ("schemaType", "AVRO")}
    if "schema" in value:
        value["schema"] = parsed(value["schema"], value.get("schemaType", "AVRO"))
    if "id" in value:
        value["id"] = ids.get(value["id"], value["id"])
    return value


def meaning(exchange, ids):
    """The status, and the error code, the verdict or the content."""
    def content(value):
        return fields({name: part for name, part in value.items() if name not in ADDED}, ids) if isinstance(value, dict) else value

    status, answer, path = exchange["status"], exchange["response"], exchange["path"].split("?")[0]
    if status != 200:
        return status, "code %s" % answer["error_code"] if isinstance(answer, dict) and "error_code" in answer else "no code"
    if isinstance(answer, dict) and "is_compatible" in answer:
        return status, "compatible" if answer["is_compatible"] else "incompatible"
    if is_registration(exchange):
        return status, content({"id": answer["id"]})
    if path in ("/subjects", "/schemas", "/schemas/types"):
        return status, sorted(map(content, answer), key=text_of)
    if path.endswith("/schema") and isinstance(answer, dict):
        return status, avro(answer)
    return status, content(answer)


def brief(value):
    """A value for a cell of the table of differences. Subject, version and id stand for a whole version."""
    if isinstance(value, dict) and {"subject", "version", "id"} <= set(value):
        return "%s v%d (%s%s)" % (value["subject"], value["version"], value["id"], ", deleted" if value.get("deleted") else "")
    if isinstance(value, list):
        return "[%s]" % ", ".join(map(brief, value))
    return value if isinstance(value, str) and "\n" not in value else text_of(value)


def sides(ours, theirs):
    """The parts in which two values differ, as two texts."""
    def only(one, other):
        if isinstance(one, dict) and isinstance(other, dict):
            return {name: part for name, part in one.items() if name not in other or other[name] != part}
        if isinstance(one, list) and isinstance(other, list):
            return [part for part in one if part not in other]
        return one
    return brief(only(ours, theirs)), brief(only(theirs, ours))


def answer_sides(ours, theirs):
    """As `sides`, for two results of `meaning`."""
    return tuple("%d %s" % pair for pair in zip((ours[0], theirs[0]), sides(ours[1], theirs[1])))


def check_the_check():
    """The comparison must ignore the form of a schema, and see its content."""
    def of(schema, **more):
        return meaning({"status": 200, "method": "GET", "path": "/schemas/ids/1", "response": dict(more, schema=schema)}, {})

    short = '{"type": "record", "name": "R", "namespace": "a", "fields": [{"name": "f", "type": ["int", "S"]}]}'
    full = '{"name": "a.R", "type": "record", "fields": [{"name": "f", "type": [{"type": "int"}, "a.S"]}]}'
    assert of(short) == of(full, schemaType="AVRO", guid="1")
    assert of(short) != of(full.replace("a.S", "b.S")) and of(short) != of(short, references=[{"name": "a.S"}])
    assert of('"int"') != of('"int"', schemaType="JSON")
    one, same, other = (of(text, schemaType="PROTOBUF") for text in ("int32 a = 1; // b", "int32 a = 1;\n", "int32 a = 2;"))
    assert one == same != other
