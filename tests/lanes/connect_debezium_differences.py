"""Where Ottla's records differ from Debezium's. The book lists the same, in connectors/types.md ."""

MISSING = "(missing)"


def is_placeholder(value):
    if isinstance(value, list) and len(value) == 1:
        return is_placeholder(value[0])
    starts = ("__debezium_", "X19kZWJleml1bV", "[95, 95, 100", "[95.0, 95.0", "gone", "Z29uZQ==", "[103, 111, 110", "[103.0, 111.0")
    return any(start in str(value) for start in starts)


def without_default(schema):
    return {name: value for name, value in schema.items() if name != "default"}


# The reason, a pattern for the place (mode, table, operation with id, fact), and what must hold for our and their fact.
DIFFERENCES = [
    ("no headers about the Java task", r" header\.__debezium\.context\.", lambda ours, theirs: ours == MISSING),
    ("a header marks the records with a placeholder", r" u200 header\.__ottla\.placeholder", lambda ours, theirs: theirs == MISSING),
    ("snapshot is false, which Debezium leaves to the default", r" source\.snapshot$", lambda ours, theirs: (ours, theirs) == ("false", None)),
    ("an unchanged large value is the placeholder, not null", r" u200 after\.", lambda ours, theirs: theirs is None and is_placeholder(ours)),
    ("an unchanged large value is the placeholder, not null", r" t_numbers u200$", lambda ours, theirs: theirs == MISSING),
    ("an unchanged large array of booleans or points is a bad record, not null", r" t_(bit_1|point) u200$", lambda ours, theirs: ours == MISSING),
    ("the copy begins with another table", r" (Odd name-1 r1|t_boolean r0) source\.snapshot$", lambda ours, theirs: "first" in (ours, theirs)),
    ("NaN in a precise decimal is a bad record, not null", r" t_numeric(_10_2)? [rc](10)?[567]$",
     lambda ours, theirs: ours == MISSING and theirs["after.one"] is None),
    ("an array of decimals keeps NaN", r"^(connect|text) t_numeric\w* \w+ after\.many$",
     lambda ours, theirs: theirs is None and str(ours[0]).upper().endswith(("NAN", "INFINITY"))),
    ("a negative scale stays negative", r" t_numeric_5__2 \w+ (schema|before|after)\.", lambda ours, theirs: "2046" in str(theirs) or len(str(theirs)) > 1000),
    ("a name is not null in the stream", r" t_name \w+ (after|schema|before)\.(one|required|preset)$", lambda ours, theirs: ours not in (None, MISSING)),
    ("arrays of all known types are arrays of those", r" t_(money|name|varbit\w*|xml|interval|point) \w+ \w+\.many$", lambda ours, theirs: theirs == MISSING),
    ("arrays of all known types are arrays of those", r" t_(bit_10?|amount|price|label|instant|feeling|numbers) \w+ \w+\.many$",
     lambda ours, theirs: ours != MISSING),
    ("every array may hold null", r" t_(mood|tsvector|int4multirange|pg_lsn|pair) \w+ schema\.many$",
     lambda ours, theirs: ours == theirs | {"items": theirs["items"] | {"optional": True}}),
    ("every array may hold null", r" t_(mood|tsvector|int4multirange|pg_lsn|pair) \w+ after\.many$", lambda ours, theirs: theirs is None and None in ours),
    ("of the geometric types, only point is known", r" t_box \w+ \w+\.(one|many|required|preset)$", lambda ours, theirs: theirs != MISSING),
    ("24:00 does not become 00:00", r"^text t_time\w* [rc](10)?3 after\.", lambda ours, theirs: str(ours).replace("24", "00") == str(theirs)),
    ("a long interval is not rounded", r" t_interval \w+ after\.one$", lambda ours, theirs: ours == 15778800000000001),
    ("a part of an expression is no default", r" defaults \w+ schema\.(joined|who)$",
     lambda ours, theirs: not ours.get("default") and without_default(ours) == without_default(theirs)),
]
