import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import io.apicurio.registry.serde.avro.NonRecordContainer;
import io.apicurio.registry.utils.converter.avro.AvroData;
import java.io.ByteArrayOutputStream;
import java.nio.charset.StandardCharsets;
import java.util.*;
import org.apache.avro.Schema;
import org.apache.avro.generic.GenericDatumReader;
import org.apache.avro.generic.GenericDatumWriter;
import org.apache.avro.io.DecoderFactory;
import org.apache.avro.io.EncoderFactory;
import org.apache.kafka.common.record.TimestampType;
import org.apache.kafka.connect.connector.ConnectRecord;
import org.apache.kafka.connect.data.SchemaAndValue;
import org.apache.kafka.connect.json.JsonConverter;
import org.apache.kafka.connect.sink.SinkRecord;
import org.apache.kafka.connect.source.SourceRecord;
import org.apache.kafka.connect.storage.Converter;
import org.apache.kafka.connect.storage.SimpleHeaderConverter;
import org.apache.kafka.connect.transforms.Transformation;
import org.apache.kafka.connect.transforms.predicates.Predicate;

/** Reads a list of the cases of connect_data.py, and writes the list of the originals' results. */
public class Originals {
    static final ObjectMapper JSON = new ObjectMapper();

    public static void main(String[] arguments) throws Exception {
        TimeZone.setDefault(TimeZone.getTimeZone("UTC"));
        Locale.setDefault(Locale.US);
        var results = new ArrayList<Object>();
        for (JsonNode test : JSON.readTree(System.in)) {
            try {
                results.add(run(test.get("settings"), test.get("record")));
            } catch (RuntimeException error) {
                results.add("error");
            }
        }
        JSON.writeValue(System.out, results);
    }

    static Object run(JsonNode settings, JsonNode input) throws Exception {
        var key = decode(settings, "in.key.converter", input.path("key"));
        var value = decode(settings, "in.value.converter", input.path("value"));
        ConnectRecord<?> record = new SinkRecord(input.get("topic").asText(), input.get("partition").asInt(), key.schema(), key.value(), value.schema(),
                value.value(), 42, input.get("timestamp").asLong(), TimestampType.CREATE_TIME);
        for (JsonNode header : input.get("headers")) {
            record.headers().addString(header.get(0).asText(), header.get(1).asText());
        }
        record = transform(settings, record);
        if (record == null) {
            return "dropped";
        }
        var headers = new ArrayList<Object>();
        for (var header : record.headers()) {
            headers.add(Arrays.asList(header.key(), headerText(new SchemaAndValue(header.schema(), header.value()))));
        }
        var result = new LinkedHashMap<String, Object>();
        result.put("topic", record.topic());
        result.put("partition", record.kafkaPartition());
        result.put("timestamp", record.timestamp());
        result.put("key", encode(settings, "key.converter", new SchemaAndValue(record.keySchema(), record.key())));
        result.put("value", encode(settings, "value.converter", new SchemaAndValue(record.valueSchema(), record.value())));
        result.put("headers", headers);
        return result;
    }

    /** A case has at most the transform t and the predicate p. A record of a sink can't lack its partition, so Debezium gets a source's. */
    @SuppressWarnings({"rawtypes", "unchecked"})
    static ConnectRecord<?> transform(JsonNode settings, ConnectRecord<?> record) throws Exception {
        if (settings.has("predicates")) {
            Predicate predicate = create(settings.get("predicates.p.type").asText());
            predicate.configure(below(settings, "predicates.p."));
            if (predicate.test(record) == settings.path("transforms.t.negate").asBoolean()) {
                return record;
            }
        }
        if (!settings.has("transforms")) {
            return record;
        }
        Transformation transform = create(settings.get("transforms.t.type").asText());
        transform.configure(below(settings, "transforms.t."));
        if (transform.getClass().getName().startsWith("io.debezium")) {
            record = new SourceRecord(null, null, record.topic(), record.kafkaPartition(), record.keySchema(), record.key(),
                    record.valueSchema(), record.value(), record.timestamp(), record.headers());
        }
        return transform.apply(record);
    }

    static SchemaAndValue decode(JsonNode settings, String name, JsonNode input) throws Exception {
        if (input.isObject()) {
            var schema = new Schema.Parser().parse(input.get("schema").toString());
            var decoder = DecoderFactory.get().binaryDecoder(HexFormat.of().parseHex(input.get("hex").asText()), null);
            return new AvroData(10).toConnectData(schema, new GenericDatumReader<>(schema).read(null, decoder));
        }
        return converter(settings, name).toConnectData("t", input.isNull() ? null : input.asText().getBytes(StandardCharsets.UTF_8));
    }

    static Object encode(JsonNode settings, String name, SchemaAndValue data) throws Exception {
        if (name.startsWith("value") && settings.has("header.converter")) {
            return headerText(data);
        }
        if (!settings.path(name).asText().endsWith("AvroConverter")) {
            return text(converter(settings, name).fromConnectData("t", data.schema(), data.value()));
        }
        var avro = new AvroData(10);
        var schema = avro.fromConnectSchema(data.schema());
        var datum = avro.fromConnectData(data.schema(), data.value());
        var bytes = new ByteArrayOutputStream();
        new GenericDatumWriter<>(schema).write(datum instanceof NonRecordContainer<?> box ? box.getValue() : datum,
                EncoderFactory.get().directBinaryEncoder(bytes, null));
        return new TreeMap<>(Map.of("schema", JSON.readTree(schema.toString()), "hex", HexFormat.of().formatHex(bytes.toByteArray())));
    }

    static String headerText(SchemaAndValue data) {
        return text(new SimpleHeaderConverter().fromConnectHeader("t", "h", data.schema(), data.value()));
    }

    static Converter converter(JsonNode settings, String name) throws Exception {
        Converter converter = create(settings.path(name).asText(JsonConverter.class.getName()));
        converter.configure(below(settings, name + "."), false);
        return converter;
    }

    /** The settings with this prefix, and Ottla's one other default. */
    static Map<String, String> below(JsonNode settings, String prefix) {
        var found = new HashMap<>(Map.of("replace.null.with.default", "false"));
        for (var setting : settings.properties()) {
            if (setting.getKey().startsWith(prefix)) {
                found.put(setting.getKey().substring(prefix.length()), setting.getValue().asText());
            }
        }
        return found;
    }

    @SuppressWarnings("unchecked")
    static <T> T create(String name) throws Exception {
        return (T) Class.forName(name).getConstructor().newInstance();
    }

    static String text(byte[] bytes) {
        return bytes == null ? null : new String(bytes, StandardCharsets.UTF_8);
    }
}
