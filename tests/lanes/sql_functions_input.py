"""Generates calls of the SQL functions that parse or format. A call is a function's name and its arguments as strings."""
import base64
import json
import re
from collections.abc import Callable, Iterator
from datetime import UTC, datetime
from random import Random

Call = list[str]
# Gives Java's results, from which the texts for the parsers are made.
Java = Callable[[list[Call]], list[str | None]]

DAY = 86_400_000
ZONES = ["UTC", "GMT", "Z", "UT", "+02:00", "-0330", "+5", "GMT+2", "UTC-07:00", "+01:02:03", "Europe/Berlin", "Europe/London", "America/New_York",
         "America/Los_Angeles", "America/Sao_Paulo", "America/St_Johns", "Asia/Kolkata", "Asia/Singapore", "Australia/Sydney", "Pacific/Chatham"]
DATE_FIELDS = "G GGGG GGGGG y yy yyy yyyy yyyyy u uu uuuu Y YY YYYY M MM MMM MMMM MMMMM L LLL LLLL d dd ppd D DD DDD E EEEE EEEEE e ee eee c cccc w ww W Q QQ QQQ QQQQ QQQQQ q g"
TIME_FIELDS = "a H HH ppH k kk K KK h hh m mm s ss S SS SSS SSSSSS SSSSSSSSS A n N"
ZONE_FIELDS = "VV z zzzz v vvvv O OOOO X XX XXX XXXX XXXXX x xx xxx xxxx xxxxx Z ZZZZ ZZZZZ"
DATES = ["yyyy-MM-dd", "uuuu-MM-dd", "yyyyMMdd", "M/d/yy", "dd.MM.yyyy", "d MMM yyyy", "MMMM d, y", "EEE, dd MMM yyyy", "EEEE d MMMM yyyy G", "yyyy-DDD",
         "yyMMdd", "yyyy-MM", "MMM ppd yyyy", "YYYY-'W'ww-e", "yyyy[-MM[-dd]]", "dd-MMM-yy", "g"]
TIMES = ["HH:mm", "HH:mm:ss", "HH:mm:ss.SSS", "HHmmss", "Hmm", "h:mm a", "hh:mm:ss a", "KK:mm a", "kk:mm", "HH", "HH:mm[:ss[.SSS]]", "H:m:s.n", "A",
         "HH:mm:ss,SSSSSS", "HH'h'mm"]
OFFSETS = ["", "", "", "X", "XX", "XXX", "XXXXX", "x", " xxx", " Z", " ZZZZ", " O", " VV", " z", " z", " zzzz", " v", "XXX'['VV']'", "[XXX]", "XXX': '"]
LENIENT_DATES = ["yyyy-MM-dd", "MM/dd/yy", "MM/dd/yyyy", "M/d/y", "yyyyMMdd", "yyMMdd", "ddMMMyyyy", "d MMM yyyy", "MMMM d, yyyy", "EEE, d MMM yy", "yyyy-MM",
                 "yyyy", "MMM dd", "yyyy-DDD", "YYYY-MM-dd", "yyyy-'W'ww-u", "yyyy ww", "yyyy-MM W E", "F EEEE MMMM yyyy", "yyyy MM E", "dd.MM.yyyy G",
                 "[yyyy-MM-dd]", "yyyy-MM-dd#", "yyyy-MM-dd HH:mm:ss.SSS", "yyyy-MM-dd hh:mm a", "yyyy-MM-dd kk", "yyyy-MM-dd'T'HH:mmXXX",
                 "yyyy-MM-dd Z", "EEE MMM dd HH:mm:ss z yyyy", "d ''yy MMM"]
NUMBERS = ["0", "-0", "7", "-12", "1.5", "1.50", "-0.0", "0.001", "0.0000001", "0.000001230", "1e3", "1E+2", "2.5e-3", "12e-9", "0e5", "2147483648",
           "9007199254740993", "9007199254740993.0", "123456789.125", "9223372036854775807", "9223372036854775808", "1e22"]
STRINGS = ['""', '"a"', '"a b"', '"7"', '"1.5"', '"true"', '"é😀"', r'"\u00e9\/"', r'"\ud83d\ude00"', r'"q\"\\"', r'"\n\t\u001f"', '"{:},"']
NAMES = ['"val"', '"val"', '"VAL"', '"Val"', r'"v\u0061l"', '"a"', '"b"']
TAILS = ["", "", "", "", " ", "\n", ",", "\0", "\r\n\0\0", " x", "x", "}", "]", ' {"val":1}']
SIMPLE_TYPES = ["STRING", "STRING", "INT", "BIGINT", "DOUBLE", "BOOLEAN", "DECIMAL(12, 3)"]
URL_PARTS = [["http://", "https://", "ftp://", "//", "", "/", "mailto:", "s3a+x://", "file:///"], ["", "", "ann@", "ann:pw@"],
             ["shop.example", "SHOP.example.", "10.0.0.1", "[2001:db8::1]", "localhost", "a_b.example", "bücher.example", ""], ["", "", ":80", ":", ":099"],
             ["", "/", "/a/b.html", "/a%20b/+", "/caf%C3%A9", "/é", "/a;x=1", "//a/../b", "/%FF"],
             ["", "?", "?q=1", "?a=2&q=x%20y+z", "?q", "?q=&q=2", "?q=a=b", "?q=a%26b", "?%71=é", "?q[]=1&q=/?"], ["", "", "#", "#top", "#a%20b?c"]]


def damaged(chance: Random, text: str) -> str:
    """Mostly the text itself, and else with one change."""
    at = chance.randrange(len(text) + 1)
    changes = [text.upper(), text.lower(), text[:at] + text[at + 1:], text[:at] + chance.choice("0139 -:") + text[at:],
               text[:at] + chance.choice("01239") + text[at + 1:], re.sub(r"\b0(\d)", r"\1", text), text + chance.choice([" ", "x", " 10:00:00"])]
    return chance.choice(changes) if chance.random() < 0.4 else text


def instant(chance: Random) -> int:
    """Within years whose zones all versions of the database agree on. Half are near a change of the year or of the clocks."""
    year = chance.randrange(1997, 2025)
    month, day = chance.choice([(1, 1), (2, 28), (3, 8), (3, 25), (10, 25), (11, 1), (12, 25)])
    return int(datetime(year, month, day, tzinfo=UTC).timestamp()) * 1000 + chance.randrange(chance.choice([7, 300]) * DAY)


def days(chance: Random) -> int:
    return chance.choice([instant(chance) // DAY, chance.randrange(-30_000, 40_000), chance.randrange(-719_000, 4_000_000)])


def pattern(chance: Random, fields: str) -> str:
    chosen = chance.sample(fields.split(), chance.randint(1, 5))
    return "".join(chance.choice(["{} ", "{}-", "{}'T'", "[{}]/", "{}''"]).format(field) for field in chosen)


def formatting(chance: Random, regions: list[str]) -> Iterator[Call]:
    yield [chance.choice(["FORMAT_DATE", "DATETOSTRING"]), str(days(chance)), pattern(chance, DATE_FIELDS + " H z")]
    yield ["FORMAT_TIME", str(chance.randrange(DAY)), pattern(chance, TIME_FIELDS + " d X")]
    name = chance.choice(["FORMAT_TIMESTAMP", "TIMESTAMPTOSTRING"])
    yield [name, str(instant(chance)), pattern(chance, f"{DATE_FIELDS} {TIME_FIELDS} {ZONE_FIELDS}"), *chance.sample(ZONES, chance.randint(0, 1))]
    yield [name, str(instant(chance)), pattern(chance, ZONE_FIELDS), chance.choice(ZONES)]
    yield [name, str(instant(chance)), "z|zzzz|v|vvvv|VV", chance.choice(regions)]
    yield ["CONVERT_TZ", str(instant(chance)), *chance.sample(ZONES, 2)]
    yield ["DATE AS STRING", str(days(chance))]
    yield ["TIME AS STRING", str(chance.randrange(DAY) // chance.choice([1, 60_000]) * 60_000 % DAY + chance.choice([0, 1, 1000]))]
    yield ["TIMESTAMP AS STRING", str(days(chance) * DAY + chance.randrange(DAY))]


def parsing(chance: Random, regions: list[str]) -> Iterator[tuple[Call, Call]]:
    """A call that writes a text, and the call that reads it, without the text."""
    for name in ("PARSE_TIMESTAMP", "STRINGTOTIMESTAMP", "TIMESTAMP_FORMAT"):
        whole = chance.choice(DATES) + chance.choice([" ", "'T'"]) + chance.choice(TIMES) + chance.choice(OFFSETS)
        zone = [] if name == "TIMESTAMP_FORMAT" else chance.sample(ZONES, chance.randint(0, 1))
        yield ["FORMAT_TIMESTAMP", str(instant(chance)), whole, chance.choice(ZONES)], [name, whole, *zone]
    named = "yyyy-MM-dd HH:mm " + chance.choice(["z", "z", "zzzz", "VV"])
    yield ["FORMAT_TIMESTAMP", str(instant(chance)), named, chance.choice(regions)], ["PARSE_TIMESTAMP", named]
    date, time = chance.choice(DATES), chance.choice(TIMES)
    yield ["FORMAT_DATE", str(days(chance)), date], ["STRINGTODATE", date]
    yield ["FORMAT_TIME", str(chance.randrange(DAY)), time], ["PARSE_TIME", time]
    for lenient in chance.sample(LENIENT_DATES, 3):
        written = lenient if chance.random() < 0.7 else re.sub("MMMM?|EEEE?", lambda name: name[0][0] * (7 - len(name[0])), lenient)
        yield ["write leniently", str(days(chance) * DAY), written, chance.choice(["GMT", "UTC", "GMT+02:00"])], ["PARSE_DATE", lenient]
    iso = "yyyy-MM-dd'T'HH:mm:ss.SSS"
    partial = iso[:chance.choice([4, 7, 10, 15, 18, 21, 23, 25])]
    partial += chance.choice(["", "X", "XXX", "xx"]) if "H" in partial else ""
    yield ["FORMAT_TIMESTAMP", str(instant(chance)), partial, chance.choice(ZONES)], ["UNIX_TIMESTAMP"]
    yield ["FORMAT_DATE", str(instant(chance) // DAY), iso[:chance.choice([4, 7, 10])]], ["UNIX_DATE"]
    yield ["FORMAT_TIME", str(chance.randrange(DAY)), "HH:mm:ss.SSSSSS"[:chance.choice([5, 8, 10, 12, 15])]], ["STRING AS TIME"]


def numbers(chance: Random) -> Iterator[Call]:
    for name in ("INT", "BIGINT", "DOUBLE", "DECIMAL"):
        number = chance.choice([*NUMBERS, "+3", ".5", "5.", "1d", "NaN", "-Infinity", " 4 ", "", "1_0", repr(chance.uniform(-1, 1) * 10 ** chance.randint(-9, 12))])
        yield [f"STRING AS {name}", damaged(chance, number)]


def value(chance: Random, of: str, depth: int = 2) -> str:
    """JSON that mostly fits the type, with equal members at each level."""
    if chance.random() < 0.15 or of == "STRING":
        of = chance.choice(["DOUBLE", "TEXT", "TEXT", "BOOLEAN", "NULL", *["ARRAY<STRING>", "MAP<STRING, STRING>"] * depth])
    space = chance.choice(["", "", " ", "\n\t"])
    if inner := re.fullmatch(r"(ARRAY<|MAP<STRING, |STRUCT<VAL )(.*)>", of):
        items = [value(chance, inner[2], max(depth - 1, 0)) for _ in range(chance.randint(0, 4))]
        if of.startswith("ARRAY"):
            return f"[{space}{(',' + space).join(items)}]"
        return "{" + ",".join(f"{space}{chance.choice(NAMES)}{space}:{item}" for item in items) + space + "}"
    return chance.choice({"TEXT": STRINGS, "BOOLEAN": ["true", "false"], "NULL": ["null"]}.get(of, NUMBERS))


def document(chance: Random, of: str) -> str:
    text = chance.choice(["", "", " "]) + value(chance, of) + chance.choice(TAILS)
    return text[:chance.randrange(len(text))] if chance.random() < 0.05 else text


def json_calls(chance: Random) -> Iterator[Call]:
    an_object, an_array = "MAP<STRING, STRING>", "ARRAY<STRING>"
    yield ["EXTRACTJSONFIELD", document(chance, an_object), chance.choice(["$", "$.val", "$.val", "$.val.val", "$.val[0]", '$["a"]'])]
    yield ["IS_JSON_STRING", document(chance, "STRING")]
    yield ["JSON_ARRAY_CONTAINS", document(chance, an_array), json.loads(chance.choice(STRINGS))]
    yield ["JSON_ARRAY_LENGTH", document(chance, an_array)]
    yield ["JSON_CONCAT", document(chance, chance.choice([an_object, "STRING"])), document(chance, an_object)]
    yield ["JSON_ITEMS", document(chance, an_array)]
    yield ["JSON_KEYS", document(chance, an_object)]
    yield ["JSON_RECORDS", document(chance, an_object), "val"]
    yield ["TO_JSON_STRING", json.loads(chance.choice(STRINGS)) + chr(chance.randrange(200))]
    for _ in range(4):
        of = chance.choice(SIMPLE_TYPES)
        for _ in range(chance.randint(0, 2)):
            of = chance.choice(["ARRAY<{}>", "MAP<STRING, {}>", "STRUCT<VAL {}>"]).format(of)
        encoding = chance.choice(["utf-8"] * 6 + ["utf-16-le", "utf-16-be", "utf-32-le", "utf-32-be"])
        text = chance.choice(["", "", "\ufeff"]) + document(chance, f"STRUCT<VAL {of}>")
        record = text.encode(encoding) + (b"\xff" if encoding == "utf-8" and chance.random() < 0.1 else b"")
        yield ["JSON record", base64.b64encode(record).decode(), of]


def urls_and_bytes(chance: Random) -> Iterator[Call]:
    for part in ("FRAGMENT", "HOST", "PATH", "PORT", "PROTOCOL", "QUERY", "PARAMETER"):
        yield [f"URL_EXTRACT_{part}", damaged(chance, "".join(map(chance.choice, URL_PARTS))), *["q"] * (part == "PARAMETER")]
    text = "".join(chance.choices("ab09 +%&=~*-_./?é😀", k=chance.randrange(8)))
    yield ["URL_ENCODE_PARAM", text]
    yield ["URL_DECODE_PARAM", chance.choice([text, chance.choice(URL_PARTS[4]) + chance.choice(URL_PARTS[5])])]
    data = chance.choice([text.encode(), chance.randbytes(chance.choice([1, 2, 3, 20, 70]))])
    standard = base64.b64encode(data).decode()
    texts = {"hex": chance.choice([data.hex(), data.hex().upper(), data.hex()[1:]]), "utf8": text, "ascii": text,
             "base64": chance.choice([standard, standard.rstrip("="), base64.encodebytes(data).decode(), standard.replace("A=", "B=")])}
    source, target = chance.sample(sorted(texts), 2)
    yield ["TO_BYTES", texts[source], source]
    yield ["FROM_BYTES", standard, target]
    yield ["ENCODE", chance.choice([texts[source], base64.urlsafe_b64encode(data).decode()]) if source == "base64" else texts[source], source, target]


def calls(seed: int, rounds: int, java: Java) -> list[Call]:
    chance = Random(seed)
    regions = [region for region in str(java([["regions", ""]])[0]).split() if not region.startswith("SystemV/")]
    found: list[Call] = []
    pairs: list[tuple[Call, Call]] = []
    for _ in range(rounds):
        found += [*formatting(chance, regions), *numbers(chance), *json_calls(chance), *urls_and_bytes(chance)]
        pairs += parsing(chance, regions)
    texts = java([write for write, _ in pairs])
    return found + [[name, damaged(chance, text), *rest] for text, (_, (name, *rest)) in zip(texts, pairs, strict=True) if text]
