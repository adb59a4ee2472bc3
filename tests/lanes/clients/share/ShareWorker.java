import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.Scanner;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import org.apache.kafka.clients.consumer.AcknowledgeType;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.KafkaShareConsumer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;

/** A worker of a share group with Kafka's own client. README.md describes its jobs and its output. */
public final class ShareWorker {
    /** The next poll returns a renewed job once more, without a new delivery. */
    private static final Set<String> RENEWED = new HashSet<>();

    public static void main(String[] args) throws InterruptedException {
        var inputEnd = CompletableFuture.runAsync(() -> new Scanner(System.in).hasNext());
        Map<String, Object> settings = Map.of("bootstrap.servers", args[0], "group.id", args[1], "share.acknowledgement.mode", "explicit",
            "max.poll.records", 20, "request.timeout.ms", 5000);
        try (var consumer = new KafkaShareConsumer<>(settings, new StringDeserializer(), new StringDeserializer())) {
            consumer.subscribe(List.of(args[2]));
            while (!inputEnd.isDone()) {
                try {
                    work(consumer);
                } catch (KafkaException error) {
                    System.err.println(error);
                    Thread.sleep(200);
                }
            }
        }
    }

    private static void work(KafkaShareConsumer<String, String> consumer) throws InterruptedException {
        var jobs = consumer.poll(Duration.ofMillis(200));
        if (jobs.isEmpty()) {
            return;
        }
        for (var job : jobs) {
            if (!RENEWED.contains(job.value())) {
                note("got", job);
            }
        }
        for (var job : jobs) {
            AcknowledgeType type = process(job);
            note(type.name().toLowerCase(Locale.ROOT), job);
            consumer.acknowledge(job, type);
        }
        consumer.commitSync(Duration.ofSeconds(10)).forEach((at, error) -> {
            if (error.isEmpty()) {
                jobs.records(at.topicPartition()).forEach(job -> note("confirmed", job));
            }
        });
    }

    private static AcknowledgeType process(ConsumerRecord<String, String> job) throws InterruptedException {
        String steps = job.value().split(" ")[1];
        char step = steps.charAt(Math.min(job.deliveryCount().orElseThrow(), steps.length()) - 1);
        if (step == 's') {
            Thread.sleep(3000);
        }
        return switch (step) {
            case 'r' -> AcknowledgeType.RELEASE;
            case 'x' -> AcknowledgeType.REJECT;
            case 'n' -> RENEWED.add(job.value()) ? AcknowledgeType.RENEW : AcknowledgeType.ACCEPT;
            default -> AcknowledgeType.ACCEPT;
        };
    }

    private static void note(String event, ConsumerRecord<String, String> job) {
        long time = ChronoUnit.MICROS.between(Instant.EPOCH, Instant.now());
        System.out.println(time + " " + event + " " + job.value().split(" ")[0] + " " + job.deliveryCount().orElseThrow());
    }
}
