import java.io.FileWriter;
import java.io.PrintWriter;
import java.time.Duration;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Random;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A program of once.py with Kafka's Java client. once_client.py explains what it does, its arguments and its file. */
final class OnceClient {
    private static final Duration CLOSING = Duration.ofSeconds(10);
    private static volatile boolean isStopping;

    private final Map<String, Object> producing;
    private final Map<String, Object> consuming;
    private final String source;
    private final String target;
    private final PrintWriter out;
    private final Random random = new Random();
    private long transaction;

    private OnceClient(String bootstrap, String source, String target, PrintWriter out, int program, int start, String protocol) {
        this.source = source;
        this.target = target;
        this.out = out;
        transaction = (program * 1000L + start) * 1_000_000;
        producing = Map.of("bootstrap.servers", bootstrap, "transactional.id", "once-" + program, "transaction.timeout.ms", 10_000, "linger.ms", 5);
        consuming = new HashMap<>(Map.of("bootstrap.servers", bootstrap, "group.id", "once", "group.protocol", protocol,
            "enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed"));
        if (protocol.equals("classic")) {
            consuming.putAll(Map.of("session.timeout.ms", 6_000, "heartbeat.interval.ms", 500,
                "partition.assignment.strategy", "org.apache.kafka.clients.consumer.RangeAssignor"));
        }
    }

    public static void main(String[] args) throws Exception {
        var main = Thread.currentThread();
        Runtime.getRuntime().addShutdownHook(new Thread(() -> {
            isStopping = true;
            try {
                main.join();
            } catch (InterruptedException e) {
                // The process ends anyway.
            }
        }));
        try (var out = new PrintWriter(new FileWriter(args[3]), true)) {
            var client = new OnceClient(args[0], args[1], args[2], out, Integer.parseInt(args[4]), Integer.parseInt(args[5]), args[6]);
            while (!isStopping) {
                try {
                    client.run();
                } catch (KafkaException e) {
                    client.tell("error", "the program starts again: " + e);
                }
            }
            out.println("end");
        }
    }

    private void tell(String word, Object text) {
        out.println(word + " " + text.toString().replace('\n', ' '));
    }

    /** Copies until SIGTERM. An error that ends the producer, such as being fenced, is thrown. */
    private void run() throws InterruptedException {
        var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer());
        try (var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer())) {
            producer.initTransactions();
            consumer.subscribe(List.of(source), new Listener());
            while (!isStopping) {
                var records = consumer.poll(Duration.ofMillis(100));
                if (!records.isEmpty()) {
                    copy(producer, consumer, records);
                }
            }
        } finally {
            producer.close(CLOSING);
        }
    }

    private void copy(KafkaProducer<String, String> producer, KafkaConsumer<String, String> consumer, ConsumerRecords<String, String> records)
            throws InterruptedException {
        transaction++;
        tell("began", transaction);
        try {
            producer.beginTransaction();
            for (var record : records) {
                var words = record.value().split(" ", 3);
                var copy = record.offset() + " " + transaction + " " + words[0] + " " + words[1];
                producer.send(new ProducerRecord<>(target, record.partition(), null, copy));
            }
            Thread.sleep(random.nextInt(200)); // most programs that are killed have an open transaction
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            if (random.nextInt(10) > 0) {
                commit(producer);
                tell("committed", transaction);
                return;
            }
        } catch (KafkaException e) {
            tell("error", e);
        }
        producer.abortTransaction();
        tell("aborted", transaction);
        for (var partition : records.partitions()) {
            try {
                consumer.seek(partition, records.records(partition).get(0).offset());
            } catch (IllegalStateException e) {
                // The group has taken the partition away. Its next owner begins at the committed offset.
            }
        }
    }

    /** Makes a consumer with KIP-848 wait for the next poll before it joins again, and so keeps its epoch. rewind.py shows why. */
    static final class Listener implements ConsumerRebalanceListener {
        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {}

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {}
    }

    /** After a timeout, only another commit shows how the transaction ended. */
    private static void commit(KafkaProducer<String, String> producer) {
        while (true) {
            try {
                producer.commitTransaction();
                return;
            } catch (TimeoutException e) {
                // Again.
            }
        }
    }
}
