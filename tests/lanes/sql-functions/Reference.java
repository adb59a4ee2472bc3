import static java.nio.charset.StandardCharsets.US_ASCII;
import static java.nio.charset.StandardCharsets.UTF_8;

import com.fasterxml.jackson.core.*;
import com.fasterxml.jackson.databind.*;
import com.fasterxml.jackson.databind.node.*;
import java.io.*;
import java.math.*;
import java.net.*;
import java.time.*;
import java.time.format.*;
import java.time.temporal.*;
import java.util.*;
import java.util.stream.*;
import org.apache.commons.lang3.time.*;

/**
 * Answers a SQL function with the library call that ksqlDB makes for it.
 *
 * <p>A line of input is a JSON array with the function's name and its arguments. A line of output has the result as a string or
 * null, and then facts about the input. Dates, times and timestamps are numbers since 1970, and bytes are base64.
 */
public class Reference {
    static final long DAY = 86_400_000;
    static final String ISO = "yyyy-MM-dd'T'HH:mm:ss.SSS";
    static final ObjectMapper JSON =
        new ObjectMapper().enable(DeserializationFeature.USE_BIG_DECIMAL_FOR_FLOATS).setNodeFactory(JsonNodeFactory.withExactBigDecimals(true));
    static final Map<String, DateTimeFormatter> PARSERS = new HashMap<>();
    static final List<String> facts = new ArrayList<>();

    public static void main(String[] arguments) throws IOException {
        Locale.setDefault(Locale.US);
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        var lines = new BufferedReader(new InputStreamReader(System.in, UTF_8));
        var out = new PrintStream(new BufferedOutputStream(System.out), false, UTF_8);
        for (String line; (line = lines.readLine()) != null; ) {
            String[] call = JSON.readValue(line, String[].class);
            Object result;
            facts.clear();
            try {
                result = answer(call[0], call[1], call.length > 2 ? call[2] : null, call.length > 3 ? call[3] : null);
            } catch (UnsupportedOperationException unknown) {
                throw unknown;
            } catch (Exception failure) {
                result = null;
            }
            facts.add(0, result == null ? null : result.toString());
            out.println(JSON.writeValueAsString(facts));
        }
        out.flush();
    }

    static Object answer(String function, String a, String b, String c) throws Exception {
        return switch (function) {
            case "regions" -> String.join(" ", new TreeSet<>(ZoneId.getAvailableZoneIds()));
            case "write leniently" -> FastDateFormat.getInstance(b, TimeZone.getTimeZone(c)).format(Long.parseLong(a));
            case "FORMAT_DATE", "DATETOSTRING" -> LocalDate.ofEpochDay(Long.parseLong(a)).format(DateTimeFormatter.ofPattern(b));
            case "FORMAT_TIME" -> LocalTime.ofNanoOfDay(Long.parseLong(a) * 1_000_000).format(DateTimeFormatter.ofPattern(b));
            case "FORMAT_TIMESTAMP" -> format(a, b, c == null ? "GMT" : c);
            case "TIMESTAMPTOSTRING" -> format(a, b, c == null ? "UTC" : c);
            case "PARSE_DATE" -> lenientDate(a, b);
            case "STRINGTODATE" -> LocalDate.parse(a, parser(b, Locale.US)).toEpochDay();
            case "PARSE_TIME" -> {
                TemporalAccessor parsed = parser(b, Locale.US).parse(a);
                boolean hasDate = Stream.of(ChronoField.values()).anyMatch(field -> field.isDateBased() && parsed.isSupported(field));
                yield hasDate ? null : LocalTime.from(parsed).toNanoOfDay() / 1_000_000;
            }
            case "PARSE_TIMESTAMP", "STRINGTOTIMESTAMP" -> timestamp(a, b, ZoneId.of(c == null ? "UTC" : c));
            // Kafka Streams skips a record from before 1970.
            case "TIMESTAMP_FORMAT" -> Optional.of(timestamp(a, b, ZoneId.of("UTC"))).filter(ms -> ms >= 0).orElse(null);
            case "CONVERT_TZ" -> {
                long ms = Long.parseLong(a);
                if (changesSoon(ms, ZoneId.of(b)) || changesSoon(ms, ZoneId.of(c))) facts.add("clocks change");
                yield ms + TimeZone.getTimeZone(ZoneId.of(c)).getOffset(ms) - TimeZone.getTimeZone(ZoneId.of(b)).getOffset(ms);
            }
            case "UNIX_DATE" -> LocalDate.parse(wholeDate(a.trim())).toEpochDay();
            case "UNIX_TIMESTAMP" -> partialTimestamp(a.trim());
            case "STRING AS TIME" -> LocalTime.parse(a.trim()).toNanoOfDay() / 1_000_000;
            case "STRING AS INT" -> Integer.parseInt(a.trim());
            case "STRING AS BIGINT" -> Long.parseLong(a.trim());
            case "STRING AS DOUBLE" -> Optional.of(Double.parseDouble(a.trim())).filter(Double::isFinite).orElse(null);
            case "STRING AS DECIMAL" -> {
                BigDecimal rounded = new BigDecimal(a.trim()).setScale(3, RoundingMode.HALF_UP);
                yield rounded.precision() > 12 ? null : rounded.toPlainString();
            }
            case "DATE AS STRING" -> LocalDate.ofEpochDay(Long.parseLong(a));
            case "TIME AS STRING" -> LocalTime.ofSecondOfDay(Long.parseLong(a) / 1000);
            case "TIMESTAMP AS STRING" -> format(a, ISO, "Z");
            case "EXTRACTJSONFIELD" -> {
                JsonNode node = tree(a);
                for (String step : b.substring(1).split("[.\\[\\]\"]+")) {
                    if (!step.isEmpty()) node = node.isArray() ? node.get(Integer.parseInt(step)) : node.get(step);
                }
                yield content(node);
            }
            case "IS_JSON_STRING" -> isJson(a);
            case "JSON_ARRAY_CONTAINS" -> contains(a, b);
            case "JSON_ARRAY_LENGTH" -> ((ArrayNode) tree(a)).size();
            case "JSON_CONCAT" -> JSON.writer().with(JsonGenerator.Feature.WRITE_BIGDECIMAL_AS_PLAIN).writeValueAsString(concat(tree(a), tree(b)));
            case "JSON_ITEMS" -> ((ArrayNode) tree(a)).valueStream().map(JsonNode::toString).toList();
            case "JSON_KEYS" -> ((ObjectNode) tree(a)).propertyStream().map(Map.Entry::getKey).toList();
            case "JSON_RECORDS" -> content(((ObjectNode) tree(a)).get(b));
            case "TO_JSON_STRING" -> JSON.writeValueAsString(a);
            case "JSON record" -> "row " + struct(JSON.readTree(Base64.getDecoder().decode(a)), List.of("VAL"), b).get(0);
            case "URL_ENCODE_PARAM" -> URLEncoder.encode(a, UTF_8);
            case "URL_DECODE_PARAM" -> URLDecoder.decode(a, UTF_8);
            case "URL_EXTRACT_FRAGMENT" -> uri(a).getFragment();
            case "URL_EXTRACT_HOST" -> uri(a).getHost();
            case "URL_EXTRACT_PATH" -> uri(a).getPath();
            case "URL_EXTRACT_PORT" -> uri(a).getPort() < 0 ? null : uri(a).getPort();
            case "URL_EXTRACT_PROTOCOL" -> uri(a).getScheme();
            case "URL_EXTRACT_QUERY" -> uri(a).getQuery();
            case "URL_EXTRACT_PARAMETER" ->
                Stream.of(uri(a).getQuery().split("&")).map(pair -> pair.split("=", 2)).filter(pair -> pair[0].equals(b)).findFirst().get()[1];
            case "TO_BYTES" -> Base64.getEncoder().encodeToString(b.equals("base64") ? Base64.getMimeDecoder().decode(a) : bytes(a, b));
            case "FROM_BYTES" -> {
                byte[] bytes = Base64.getDecoder().decode(a);
                yield b.equals("base64") ? Base64.getMimeEncoder().encodeToString(bytes) : b.equals("hex") ? text(bytes, b).toUpperCase() : text(bytes, b);
            }
            case "ENCODE" -> text(bytes(a, b), c);
            default -> throw new UnsupportedOperationException(function);
        };
    }

    static String format(String ms, String pattern, String zone) {
        return Instant.ofEpochMilli(Long.parseLong(ms)).atZone(ZoneId.of(zone)).format(DateTimeFormatter.ofPattern(pattern));
    }

    static DateTimeFormatter parser(String pattern, Locale locale) {
        return PARSERS.computeIfAbsent(
            locale + " " + pattern, absent -> new DateTimeFormatterBuilder().parseCaseInsensitive().appendPattern(pattern).toFormatter(locale));
    }

    /** Two digits mean a year from 1950 on, as in Ottla. By default, the library takes that year from the clock. */
    static Long lenientDate(String text, String pattern) throws Exception {
        Date start = Date.from(Instant.parse("1950-01-01T00:00:00Z"));
        long ms = new FastDateParser(pattern, TimeZone.getTimeZone("GMT"), Locale.US, start) {}.parse(text).getTime();
        if (ms < Instant.parse("1583-01-08T00:00:00Z").toEpochMilli()) facts.add("Julian");
        return ms % DAY == 0 ? ms / DAY : null;
    }

    /** ksqlDB has the root locale, which lacks the long English names. Ottla reads those too. */
    static long timestamp(String text, String pattern, ZoneId zone) {
        TemporalAccessor parsed;
        try {
            parsed = parser(pattern, Locale.ROOT).parse(text);
        } catch (DateTimeException failure) {
            parsed = parser(pattern, Locale.US).parse(text);
        }
        ZoneId named = parsed.query(TemporalQueries.zone());
        if (named != null) facts.add("region " + named);
        ZonedDateTime time = LocalDate.EPOCH.atStartOfDay(named == null ? zone : named);
        if (parsed.isSupported(ChronoField.YEAR) && parsed.isSupported(ChronoField.DAY_OF_YEAR) && parsed.get(ChronoField.DAY_OF_YEAR) == 366) {
            time = time.withYear(parsed.get(ChronoField.YEAR));
        }
        for (ChronoField field : ChronoField.values()) {
            if (!parsed.isSupported(field)) continue;
            LocalTime before = time.toLocalTime();
            time = time.with(field, parsed.getLong(field));
            if (field.isDateBased() && !time.toLocalTime().equals(before)) facts.add("clocks change");
        }
        if (!time.withEarlierOffsetAtOverlap().equals(time.withLaterOffsetAtOverlap())) facts.add("clocks change");
        return time.toInstant().toEpochMilli();
    }

    static boolean changesSoon(long ms, ZoneId zone) {
        var next = zone.getRules().nextTransition(Instant.ofEpochMilli(ms - DAY));
        return next != null && next.getInstant().toEpochMilli() < ms + DAY;
    }

    static String wholeDate(String text) {
        return text + "-01".repeat(Math.max(0, 3 - text.split("-").length));
    }

    static long partialTimestamp(String text) {
        String[] parts = text.contains("T") ? text.split("T", 2) : new String[] {wholeDate(text), ""};
        String[] clock = parts[1].split("(?=[+-])", 2);
        String time = clock[0].replace("Z", ""), zeros = "00:00:00.000";
        return timestamp(parts[0] + "T" + time + zeros.substring(Math.min(time.length(), zeros.length())), ISO, ZoneId.of(clock.length > 1 ? clock[1] : "Z"));
    }

    static JsonNode tree(String text) throws IOException {
        JsonNode node = JSON.readTree(text);
        if (node.isMissingNode()) throw new EOFException();
        return node;
    }

    static boolean isJson(String text) {
        try {
            return tree(text) != null;
        } catch (IOException failure) {
            return false;
        }
    }

    static String content(JsonNode node) {
        return node.isTextual() ? node.textValue() : node.toString();
    }

    static boolean contains(String json, String wanted) {
        if (!isJson(json)) facts.add("no JSON");
        try (JsonParser parser = JSON.createParser(json)) {
            if (parser.nextToken() != JsonToken.START_ARRAY) return false;
            for (JsonToken token; (token = parser.nextToken()) != JsonToken.END_ARRAY; parser.skipChildren()) {
                if (token == JsonToken.VALUE_STRING && parser.getText().equals(wanted)) return true;
            }
            return false;
        } catch (IOException failure) {
            return false;
        }
    }

    static JsonNode concat(JsonNode first, JsonNode second) {
        if (first instanceof ObjectNode object && second instanceof ObjectNode other) return object.setAll(other);
        ArrayNode all = JSON.createArrayNode();
        for (JsonNode node : List.of(first, second)) all = node instanceof ArrayNode array ? all.addAll(array) : all.add(node);
        return all;
    }

    /** The fields of a struct, which all have one type. */
    static List<Object> struct(JsonNode node, List<String> names, String type) throws IOException {
        Map<String, JsonNode> byName = new HashMap<>();
        ((ObjectNode) node).forEachEntry((name, value) -> byName.put(name.toUpperCase(), value));
        node.forEachEntry(byName::put);
        List<Object> fields = new ArrayList<>();
        for (String name : names) fields.add(column(byName.get(name), type));
        return fields;
    }

    static Object column(JsonNode node, String type) throws IOException {
        if (node == null || node.isNull()) return null;
        String inner = type.replaceAll("^(ARRAY<|MAP<STRING, |STRUCT<VAL )(.*)>$", "$2");
        switch (type.split("[<(]")[0]) {
            case "BOOLEAN": return ((BooleanNode) node).booleanValue();
            case "INT": return node.isTextual() ? Integer.parseInt(node.textValue()) : whole(node, 31).intValue();
            case "BIGINT": return node.isTextual() ? Long.parseLong(node.textValue()) : whole(node, 63).longValue();
            case "DOUBLE": return node.isTextual() ? Double.parseDouble(node.textValue()) : ((NumericNode) node).doubleValue();
            case "DECIMAL":
                BigDecimal number = (node.isTextual() ? new BigDecimal(node.textValue()) : ((NumericNode) node).decimalValue()).setScale(3);
                if (number.precision() > 12) throw new ArithmeticException();
                return number.toPlainString();
            case "STRING":
                if (node.isArray()) return column(node, "ARRAY<STRING>").toString();
                return node.isObject() ? JSON.writeValueAsString(JSON.treeToValue(node, Object.class)) : node.asText();
            case "ARRAY":
                List<Object> items = new ArrayList<>();
                for (JsonNode item : (ArrayNode) node) items.add(column(item, inner));
                return items;
            case "MAP":
                if (node.isArray()) facts.add("entries");
                Map<String, Object> entries = new HashMap<>();
                for (var entry : ((ObjectNode) node).properties()) entries.put(entry.getKey(), column(entry.getValue(), inner));
                return new HashMap<>(new TreeMap<>(entries));
            default:
                Object field = struct(node, List.of("VAL"), inner).get(0);
                return "Struct{" + (field == null ? "" : "VAL=" + field) + "}";
        }
    }

    static BigInteger whole(JsonNode node, int bits) {
        BigInteger number = ((NumericNode) node).bigIntegerValue();
        if (number.bitLength() > bits) facts.add("too large");
        return number;
    }

    static URI uri(String text) {
        facts.add("no URL");
        URI uri = URI.create(text);
        facts.clear();
        if (uri.getHost() == null && uri.getAuthority() != null) facts.add("no host");
        return uri;
    }

    static byte[] bytes(String text, String encoding) {
        return switch (encoding) {
            case "hex" -> HexFormat.of().parseHex(text);
            case "base64" -> org.apache.commons.codec.binary.Base64.decodeBase64(text);
            default -> text.getBytes(encoding.equals("ascii") ? US_ASCII : UTF_8);
        };
    }

    static String text(byte[] bytes, String encoding) {
        return switch (encoding) {
            case "hex" -> HexFormat.of().formatHex(bytes);
            case "base64" -> Base64.getEncoder().encodeToString(bytes);
            default -> new String(bytes, encoding.equals("ascii") ? US_ASCII : UTF_8);
        };
    }
}
