"""Awkward values, and each operator, cast and function that Ottla translates for Flink."""
import random
from collections.abc import Iterator

TEXTS = ["", " ", "a", "a ", "it's", "'); DROP TABLE sink; --", 'say "hi"', "back`tick", "\\", "\\u0022 \\0027 é", "*/ /* x", "a%b_c.", "$1 {0} $.*",
         "Straße ΣΑΣ İ", "😀,é,", "\t x\ny\r\x01", "SELECT", "null"]
NUMBERS = ["7", " -12 ", "+3", "1.5", "1e3", "2147483648", "99.995", ".5", "NaN", "Yes", "tr", "0x1F"]
INTEGERS = [0, 1, -1, 2, -3, 7, 2**31 - 1, -2**31]
DOUBLES = [0, 0.5, -0.5, -2.5, 2.5, 1.005, -0.125, 1e-7, 3e9, 1.5e300, "-0.0", "NaN", "Infinity", "-Infinity"]
# For each column: its type, values that fit it, and values that make the record bad.
COLUMNS: dict[str, tuple[str, list, list]] = {
    "i": ("INT", [*INTEGERS, "12", -1.9], [2**31, "x", "", True]),
    "j": ("INT", INTEGERS, []),
    "l": ("BIGINT", [0, -1, 5, 2**32 + 1, 2**53 + 1, 2**63 - 1, -2**63, 1e18], [2**63, [1]]),
    "d": ("DOUBLE", DOUBLES, ["x"]),
    "e": ("DOUBLE", DOUBLES, []),
    "m": ("DECIMAL(6, 2)", [0, 1.1, -2.55, "3.000", 9999.99, -0.01, 100], [1.005, 10000, 1e-9, "1e99999999", "x"]),
    "n": ("DECIMAL(3, 1)", [0, 1.1, -2, 3, 0.5], []),
    "b": ("BOOLEAN", [True, False], [1, "yes"]),
    "s": ("STRING", [*TEXTS, 12, True, {"a": [1.5]}], []),
    "t": ("STRING", [*NUMBERS, "a", "", "é"], []),
    "ts": ("TIMESTAMP", [0, -1, 4102444812345, "2024-02-29T23:59:58.12", "2024-03-01T01:00:00-02:30", "1969-12-31T23:59:58.5Z", "2020-05-06"], ["soon"]),
    "da": ("DATE", [0, -1, 20000, "2024-02-29"], ["2023-02-29"]),
    "ti": ("TIME", [0, 86_399_999, "12:30"], [-1, 86_400_000]),
    "a": ("ARRAY<INT>", [[], [None], [1], [7, None, -3, 7, 0]], [1, ["x"]]),
    "w": ("ARRAY<STRING>", [[], ["a", None, 'é"', "a"]], [{}]),
    "p": ("MAP<STRING, DOUBLE>", [{}, {"z": 1, "a": -2.5, "": None}], [{"a": "x"}]),
    "r": ("STRUCT<innerName STRING, o STRUCT<x INT>>", [{}, {"innerName": "a", "O": {"x": 1}}, {"innername": "a", "INNERNAME": "b"}], [{"o": 1}]),
}
AWKWARD_COLUMNS = ", ".join(f"{name} {column[0]}" for name, column in COLUMNS.items())

EXPRESSIONS = [one.strip() for one in r"""
    i + j; i - l; i * j; i / j; i % j; l / j; l % 7; i / 0; -i; -d; -m; i + 2147483647 + 1; d + e; d - 0.1; d * 0; d / e; m + n; m - i; m * n; m / n;
    m % n; m / 100; 0.908 * l; s + t; i = j; i <> j; i < l; i <= 1.5; d > e; d >= d; NOT (d < e); d <> e; m = n; s = 'a'; s < t; b = TRUE;
    ts > '2020-01-01'; da < ts; i IS DISTINCT FROM j; d IS NOT DISTINCT FROM e; r IS NULL; (i + 1) IS NULL; NOT b; NOT (i = 1); b AND i / j > 0;
    j = 0 OR i / j > 0; i > 0 OR b; i BETWEEN 0 AND 7 / j; s NOT IN ('a', 'it''s'); i IN (1, NULL, 7 / j); s LIKE '%a%'; s NOT LIKE '_,%,';
    s LIKE 'a!%_!_%.' ESCAPE '!'; s LIKE '\%'; s LIKE '%x_y%'; CASE WHEN b THEN 'a' WHEN i / j > 0 THEN 'long' END;
    IFNULL(CASE i WHEN 1 THEN 7 / j WHEN j THEN NULL ELSE -j END, 9); r->innerName; r->o->x; a[j]; a[-1]; a[0]; p[t]; ARRAY[i, 7 / j];
    STRUCT(x := i / j, y := s, z := r);
    CAST(l AS INT); CAST(d AS INT); CAST(d AS BIGINT); CAST(m AS INT); CAST(l AS DOUBLE); CAST(m AS DOUBLE); CAST(d AS DECIMAL(4, 2));
    CAST(m AS DECIMAL(5, 1)); CAST(i AS DECIMAL(3, 1)); CAST(l AS STRING); CAST(d AS STRING); CAST(m AS STRING); CAST(b AS STRING); CAST(t AS INT);
    CAST(t AS BIGINT); CAST(t AS DOUBLE); CAST(t AS DECIMAL(4, 2)); CAST(t AS BOOLEAN); CAST(ts AS DATE); CAST(ts AS TIME); CAST(NULL AS INT);
    AS_VALUE(id); FROM_DAYS(i); FROM_UNIXTIME(l); UNIX_DATE(da); UNIX_TIMESTAMP(ts); COALESCE(s, t, 'x'); IFNULL(i + 1, 0); NULLIF(i, j);
    GREATEST(i, j, 0); LEAST(s, t); ABS(i); ABS(d); ABS(m); CEIL(d); FLOOR(d); FLOOR(i); ROUND(l); ROUND(d); ROUND(d, 2); TRUNC(d); SIGN(d); SQRT(d);
    CONCAT(s, t); CONCAT_WS(t, s, 'x'); INSTR(s, t); LCASE(s); UCASE(s); LEN(s); REPLACE(s, 'a', t); SPLIT(s, ','); SUBSTRING(s, j);
    SUBSTRING(s, i, j); TRIM(s); REGEXP_EXTRACT('(\w)(a)?', s, j); REGEXP_EXTRACT_ALL('\w+', s); REGEXP_REPLACE(s, '[a-e]+', '-');
    ARRAY_LENGTH(a); ARRAY_CONCAT(a, ARRAY[i]); ARRAY_CONTAINS(a, j); ARRAY_DISTINCT(w); ARRAY_MAX(a); ARRAY_MIN(w); ARRAY_REMOVE(a, j);
    ARRAY_UNION(a, ARRAY[j]); TIMESTAMPADD(HOURS, l, ts); TIMESTAMPSUB(DAYS, 1, ts)
""".split(";")]


def awkward_values() -> Iterator[dict[str, object] | str | None]:
    chance = random.Random(0)
    for _ in range(400):
        yield {chance.choice([name, name.upper()]): chance.choice([None, *good]) for name, (_, good, _) in COLUMNS.items()}
    yield from [None, "null", "{}", "", "[]", "7", '{"i": 1', '{"other": {"i": 1}}']
    for name, (_, _, bad) in COLUMNS.items():
        yield from ({name: value} for value in bad)
