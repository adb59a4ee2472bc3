"""Debezium's JDBC sink and ours read the same topics. Their tables must have equal columns, keys and rows, but for listed differences.

A second case sends the edge values of each type to a table like the source's: `python3 tests/lanes/connect_sinks_debezium.py [CASE]`.
"""
from brokers import main
from connect_debezium_tables import SAMPLES, TYPES, literal, table_of
from connect_servers import ApacheWorker
from connect_sinks_site import expect_equal, run_cases
from containers import expect, wait_for

# The source leaves out the columns of these types.
UNKNOWN = {"box", "int4multirange", "pair", "pg_lsn"}
# Debezium's sink needs PostGIS for it.
ONLY_OURS = {"point"}
# A record has neither the zone of a time nor the bounds of an array.
EDGES = SAMPLES | {"timetz": ["13:14:15.123456+00", "24:00+00"], "numbers": ["{1,2}", "{}"]}
ARRAYS = {"integer[]": "{1,NULL}", "text[]": '{"a,b",NULL,"NULL"}', "boolean[]": "{t}", "bigint[]": "{}"}
# Debezium's type and ours, which has room for all digits. The values are equal.
DIFFERENCES = {
    f"all_both_public_types.{table_of(kind)}": (f'{theirs} [null,"{value}"]', f'{ours} [null,"{value}"]')
    for kind, theirs, ours, value in (("money", "numeric(38,2)", "numeric", "1.50"), ("numeric", "double precision", "numeric", "1.5"),
                                      ("numeric(5,-2)", "numeric(5,0)", "numeric", "1200"),
                                      ("numeric(70,20)", "numeric(38,20)", "numeric(70,20)", "0.00000001000000000000"))
}

MODES = {
    "upsert": {},
    "insert": {"insert.mode": "insert", "primary.key.mode": "none", "delete.enabled": "false"},
    # In this mode, Debezium's sink fails at the new column.
    "kafka": {"insert.mode": "insert", "primary.key.mode": "kafka", "delete.enabled": "false", "field.exclude.list": "added"},
    "value": {"primary.key.mode": "record_value", "primary.key.fields": "id", "delete.enabled": "false", "field.exclude.list": "Note"},
    "Quoted": {"quote.identifiers": "true"},
    "update": {"insert.mode": "update"},
    "flat": {"transforms": "flat", "transforms.flat.type": "io.debezium.transforms.ExtractNewRecordState"},
}
UPDATED = "CREATE TABLE update_both_public_orders (id int, line text, note text, PRIMARY KEY (id, line)); " \
          "INSERT INTO update_both_public_orders VALUES (1, 'a'), (2, 'a'), (9, 'a')"
CHANGES = """UPDATE orders SET "Note" = NULL WHERE id = 1; DELETE FROM orders WHERE id = 2; UPDATE orders SET id = 4 WHERE id = 3;
    ALTER TABLE orders ADD added int DEFAULT 5; INSERT INTO orders VALUES (9, 'a', '6', 6)"""
COLUMNS = """SELECT attrelid::regclass::text AS owner, quote_ident(attname) AS name, concat_ws(' ', format_type(atttypid, atttypmod),
        CASE WHEN attnotnull THEN 'NOT NULL' END, 'KEY ' || array_position(conkey, attnum), 'DEFAULT ' || pg_get_expr(adbin, adrelid)) AS kind
    FROM pg_attribute JOIN pg_class c ON c.oid = attrelid LEFT JOIN pg_constraint ON conrelid = attrelid AND contype = 'p'
    LEFT JOIN pg_attrdef ON (adrelid, adnum) = (attrelid, attnum)
    WHERE relkind = 'r' AND relnamespace = 'public'::regnamespace AND attnum > 0 AND relname <> 'ottla_connect_offsets'"""


def create(site, names, statements=""):
    for name in names:
        site.database.sql(f"CREATE DATABASE {name}")
        site.database.sql(TYPES + statements, name)


def content(site, database):
    """The definition and the values of each column."""
    columns = site.database.rows(COLUMNS, database)
    values = site.database.sql("".join(f"SELECT to_json(array_agg({column['name']}::text ORDER BY t::text)) FROM {column['owner']} t;"
                                       for column in columns) + "SELECT 'end'", database).split("\n")[:-1]
    return {f"{column['owner']}.{column['name']}": f"{column['kind']} {texts}" for column, texts in zip(columns, values, strict=True)}


def differences(one, other):
    return {name: (one.get(name), other.get(name)) for name in sorted(one | other) if one.get(name) != other.get(name)}


def wait_for_last_row(site, worker, name, table, database):
    """It has the id 9, and a 6 in another column."""
    def has_it():
        expect((task := worker.task(name)).get("state") != "FAILED", f"{name} for {database}: {task.get('trace', '').rpartition('Caused by')[2][:500]}")
        sql = site.database.sql
        return sql(f"SELECT to_regclass('\"{table}\"')", database) and sql(f"SELECT 1 FROM \"{table}\" t WHERE id = 9 AND t::text LIKE '%,6%'", database)

    wait_for(f"the last row of {table} in {database}", has_it, 300)


def tables_equal_those_of_debezium(site):
    values = {kind: samples[0] for kind, samples in SAMPLES.items() if kind not in UNKNOWN | ONLY_OURS} | ARRAYS
    columns = ", ".join(f"{table_of(kind.replace('[]', ' array'))} {kind}" for kind in values)
    create(site, ["theirs", "ours"], UPDATED)
    create(site, ["origin"], f"""CREATE TABLE types (id int PRIMARY KEY, mark int NOT NULL DEFAULT 6, {columns}); INSERT INTO types VALUES (1);
        INSERT INTO types VALUES (9, 6, {", ".join(literal(kind, text) for kind, text in values.items())});
        CREATE TABLE orders (id int, line text, "Note" text, PRIMARY KEY (id, line)); INSERT INTO orders SELECT generate_series(1, 3), 'a', 'b'""")
    site.worker.create("both", site.database.source("both", "public.types,public.orders", "origin"))
    sinks = [("all", "types", {}), *((mode, "orders", settings) for mode, settings in MODES.items())]
    wait_for("the first copy", lambda: site.worker.task("both").get("counters", {}).get("records_out") == 5)
    site.database.sql(CHANGES, "origin")
    # With the default converter, Debezium's sink fails at the header of a changed key whose fields have different types.
    with ApacheWorker(site.cluster, {"header.converter": "org.apache.kafka.connect.storage.StringConverter"}, plugins=("jdbc",)) as apache:
        for worker, database in ((site.worker, "ours"), (apache, "theirs")):
            for mode, table, settings in sinks:
                common = {"collection.name.format": mode + "_${topic}"}
                worker.create(f"{database}-{mode}", site.database.sink(f"both.public.{table}", database) | common | settings)
                wait_for_last_row(site, worker, f"{database}-{mode}", f"{mode}_both_public_{table}", database)
    found = differences(content(site, "theirs"), content(site, "ours"))
    expect(found == DIFFERENCES, f"the differences are {found}")


def each_value_arrives_as_it_was(site):
    tables, rows = "", ""
    for kind in sorted(SAMPLES.keys() - UNKNOWN):
        tables += f"CREATE TABLE {table_of(kind)} (id int PRIMARY KEY, one {kind}, many {kind}[]);"
        for key, text in enumerate(EDGES[kind]):
            many = f"ARRAY[{literal(kind, text)}, NULL::{kind}]"
            rows += f"INSERT INTO {table_of(kind)} VALUES ({key}, {literal(kind, text)}, {many});"
    create(site, ["edges"], tables + rows)
    exact = {"decimal.handling.mode": "string", "interval.handling.mode": "string"}
    for name, modes in (("numbers", {}), ("texts", {"time.precision.mode": "isostring", "hstore.handling.mode": "map"})):
        create(site, [name], tables)
        site.worker.create(name, site.database.source(name, "public.*", "edges") | exact | modes)
        naming = {"topics.regex": rf"{name}\..*", "collection.name.format": "${source.table}"}
        site.worker.create(f"{name}-sink", site.database.sink("", name) | naming)
        wait_for("all rows", lambda name=name: site.worker.task(f"{name}-sink").get("counters", {}).get("records_out") == rows.count("INSERT"))
        expect_equal(differences(content(site, "edges"), content(site, name)), {})


if __name__ == "__main__":
    main(lambda: run_cases([each_value_arrives_as_it_was, tables_equal_those_of_debezium]))
