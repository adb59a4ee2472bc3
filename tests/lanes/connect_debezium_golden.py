"""Keeps what Debezium made of each column, so that `cargo test` compares our types with it without any server.

The lines are types of the catalog, and then for each mode its settings and its columns. A later mode has only what it changes.
"""
import json
from pathlib import Path

from brokers import ROOT
from connect_debezium_tables import LARGE, MODES, STREAMED

GOLDEN = Path(ROOT, "tests/golden/connect/debezium.jsonl")
COLUMNS = """SELECT relname, attname, atttypid::int8, atttypmod, pg_get_expr(adbin, adrelid) AS expression
    FROM pg_class c JOIN pg_attribute ON attrelid = c.oid LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
    WHERE relnamespace = 'public'::regnamespace AND attnum > 0
        AND (relname = 'defaults' OR attname IN ('one', 'many', 'required', 'preset')) ORDER BY c.oid, attnum"""
TYPES = f"""SELECT oid::int8, typname, typtype, CASE typcategory WHEN 'A' THEN typelem::int8 ELSE 0 END AS element, typdelim,
        typbasetype::int8, typtypmod, array(SELECT enumlabel FROM pg_enum WHERE enumtypid = t.oid ORDER BY enumsortorder)
    FROM pg_type t WHERE oid IN (SELECT atttypid FROM ({COLUMNS}) used) ORDER BY oid"""
STYLES = ["DateStyle = ISO", "TimeZone = 'UTC'", "IntervalStyle = iso_8601", "extra_float_digits = 3", "lc_monetary = 'C'"]


def texts_of(database, column):
    """The texts of the streamed rows, by their ids."""
    name = column["attname"]
    if name not in ("one", "many"):
        return {}
    return json.loads(database.sql(f"""SELECT json_object_agg(id, format('%s', {name}) ORDER BY id)
        FROM {column['relname']} WHERE id >= {STREAMED} AND {name} IS NOT NULL"""))


def expectations(mode, column, texts, facts):
    def fact(event, kind):
        return facts.get(f"{mode} {column['relname']} {event} {kind}.{column['attname']}")

    schema = fact("r1", "schema")
    if column["attname"] == "required":
        found = {"zero": fact(f"d{LARGE}", "before")}
    elif not texts:
        found = {"default": schema and [column["expression"], schema.get("default")]}
    else:
        values = {text: value for row, text in texts.items() if (value := fact(f"c{row}", "after")) is not None}
        updated = fact(f"u{LARGE}", "after")
        found = {"schema": schema, "values": values or None, "placeholder": None if updated == fact(f"c{LARGE}", "after") else updated}
    return {name: value for name, value in found.items() if value is not None}


def record(database, theirs, listed):
    """Leaves out the facts at the `listed` places, where we differ."""
    facts = {f"{name} {fact}": value for name, event in theirs.items() for fact, value in event.items() if not {name, f"{name} {fact}"} & listed}
    database.sql("".join(f"ALTER DATABASE postgres SET {style};" for style in STYLES))
    columns = [(column, texts_of(database, column)) for column in database.rows(COLUMNS)]
    lines = [list(row.values()) for row in database.rows(TYPES)]
    for mode, settings in MODES.items():
        lines.append({"settings": settings})
        for column, texts in columns:
            found = expectations(mode, column, texts, facts)
            line = {"type": [column["atttypid"], column["atttypmod"]], **found}
            lines += [line] if found and line not in lines else []
    GOLDEN.write_text("".join(json.dumps(line, separators=(",", ":")) + "\n" for line in lines))
