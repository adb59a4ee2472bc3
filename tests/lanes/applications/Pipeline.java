import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.state.Stores;
import org.apache.kafka.streams.kstream.Materialized;

/**
 * Three applications around the topic `orders`: Pipeline BOOTSTRAP STATE_FOLDER NAME.
 *
 * A producer writes the value NAME-N to all three partitions in transaction N, and aborts every fourth one. The group `billing`
 * prints each partition and offset that it reads. A Streams application counts the orders by their last digit, exactly once.
 * The first byte on standard input stops the producer, and the end of the input stops the others.
 */
public class Pipeline {
    static volatile boolean produces = true, consumes = true;

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        Thread producer = new Thread(() -> produce(args[0], args[2])), consumer = new Thread(() -> consume(args[0]));
        producer.start();
        consumer.start();
        try (KafkaStreams streams = counter(args[0], args[1])) {
            streams.start();
            System.in.read();
            produces = false;
            producer.join();
            System.err.println("the producer has stopped");
            System.in.readAllBytes();
            consumes = false;
            consumer.join();
        }
    }

    static void produce(String servers, String name) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "transactional.id", "shop", "max.block.ms", 300_000);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            for (int n = 1; produces && n < 20_000; n++) {
                boolean aborts = n % 4 == 0;
                producer.beginTransaction();
                for (int partition = 0; partition < 3; partition++) {
                    producer.send(new ProducerRecord<>("orders", partition, name, aborts ? "aborted" : name + "-" + n));
                }
                producer.flush();
                java.util.concurrent.locks.LockSupport.parkNanos(50_000_000);
                if (aborts) producer.abortTransaction(); else producer.commitTransaction();
            }
        }
    }

    static void consume(String servers) {
        Map<String, Object> settings = Map.of("bootstrap.servers", servers, "group.id", "billing", "auto.offset.reset", "earliest",
            "isolation.level", "read_committed", "enable.auto.commit", false, "fetch.min.bytes", 100_000);
        try (var consumer = new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of("orders"));
            while (consumes) {
                var records = consumer.poll(Duration.ofMillis(500));
                if (!records.isEmpty()) consumer.commitSync();
                records.forEach(record -> System.out.println(record.partition() + " " + record.offset()));
            }
        }
    }

    static KafkaStreams counter(String servers, String state) {
        Properties settings = new Properties();
        settings.putAll(Map.of("bootstrap.servers", servers, "application.id", "counter", "state.dir", state,
            "processing.guarantee", "exactly_once_v2", "commit.interval.ms", 500, "statestore.cache.max.bytes", 0,
            "default.key.serde", Serdes.StringSerde.class, "default.value.serde", Serdes.StringSerde.class,
            "session.timeout.ms", 10_000, "repartition.purge.interval.ms", 5_000));
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("orders").groupBy((key, value) -> value.substring(value.length() - 1))
            .count(Materialized.as(Stores.inMemoryKeyValueStore("digits"))).toStream().mapValues(count -> count.toString()).to("counts");
        return new KafkaStreams(builder.build(), settings);
    }
}
