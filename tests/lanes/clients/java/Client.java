import java.io.FileReader;
import java.io.IOException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.Future;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Kafka's Java client under the rule of ../README.md. */
final class Client {
    private static final Duration MOMENT = Duration.ofMillis(100);

    public static void main(String[] args) throws Exception {
        if (args[0].equals("produce")) {
            produce(args[1], new Rule(args[2], args[3], Long.parseLong(args[5]), args[6]), args[4].split(","));
        } else {
            consume(args[1], args[2], args[3], List.of(args).subList(4, args.length));
        }
    }

    static void produce(String bootstrap, Rule rule, String[] codecs) throws Exception {
        try (var admin = Admin.create(withLogin(Map.of("bootstrap.servers", bootstrap)))) {
            admin.createTopics(List.of(new NewTopic(rule.topic(), Rule.PARTITIONS, (short) 3))).all().get();
        }
        for (String codec : codecs) {
            Map<String, Object> settings = Map.of("bootstrap.servers", bootstrap, "acks", "all", "linger.ms", 5, "compression.type", codec);
            try (var producer = new KafkaProducer<>(withLogin(settings), new ByteArraySerializer(), new ByteArraySerializer())) {
                var sent = new ArrayList<Future<?>>();
                for (int n = 0; n < Rule.RECORDS; n++) {
                    sent.add(producer.send(rule.record(codec, n)));
                }
                producer.flush();
                for (var future : sent) {
                    future.get();
                }
            }
        }
    }

    static void consume(String bootstrap, String group, String protocol, List<String> topics) throws Exception {
        Map<String, Object> settings = withLogin(Map.of("bootstrap.servers", bootstrap, "group.id", group, "group.protocol", protocol,
            "auto.offset.reset", "earliest"));
        if (protocol.equals("classic")) {
            settings.put("heartbeat.interval.ms", 500);
        }
        var partitions = new ArrayList<TopicPartition>();
        for (String topic : topics) {
            for (int p = 0; p < Rule.PARTITIONS; p++) {
                partitions.add(new TopicPartition(topic, p));
            }
        }
        Rule.Reading reading;
        try (var asking = consumer(settings)) {
            reading = new Rule.Reading(asking.endOffsets(partitions));
        }
        // `close` commits and leaves the group.
        try (var two = consumer(settings)) {
            try (var one = consumer(settings)) {
                one.subscribe(topics);
                while (!reading.isRead(1)) {
                    reading.add(0, one.poll(MOMENT));
                }
                one.pause(one.assignment());
                two.subscribe(topics);
                while (reading.members[1] == 0) {
                    reading.add(0, one.poll(MOMENT));
                    reading.add(1, two.poll(MOMENT));
                }
            }
            while (!reading.isRead(3)) {
                reading.add(1, two.poll(MOMENT));
            }
        }
        try (var three = consumer(settings)) {
            three.subscribe(topics);
            while (reading.left > 0) {
                reading.add(2, three.poll(MOMENT));
            }
        }
        reading.print();
    }

    /** Adds the settings of the file that CLIENT_PROPERTIES names. */
    static Map<String, Object> withLogin(Map<String, Object> settings) throws IOException {
        var all = new HashMap<>(settings);
        if (System.getenv("CLIENT_PROPERTIES") != null) {
            try (var file = new FileReader(System.getenv("CLIENT_PROPERTIES"))) {
                var login = new Properties();
                login.load(file);
                login.forEach((name, value) -> all.put((String) name, value));
            }
        }
        return all;
    }

    static KafkaConsumer<byte[], byte[]> consumer(Map<String, Object> settings) {
        return new KafkaConsumer<>(settings, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }
}
