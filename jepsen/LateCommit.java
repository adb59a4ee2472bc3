import java.time.Duration;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** A program of rewind.py. It polls, waits for a line of input, and commits the offsets of that poll in a transaction. */
final class LateCommit {
    public static void main(String[] args) throws Exception {
        var name = args[1];
        Map<String, Object> consuming = Map.of("bootstrap.servers", args[0], "group.id", name, "group.protocol", "consumer",
            "enable.auto.commit", false, "auto.offset.reset", "earliest");
        Map<String, Object> producing = Map.of("bootstrap.servers", args[0], "transactional.id", name);
        try (var consumer = new KafkaConsumer<>(consuming, new StringDeserializer(), new StringDeserializer());
             var producer = new KafkaProducer<>(producing, new StringSerializer(), new StringSerializer())) {
            producer.initTransactions();
            if (name.equals("listening")) {
                consumer.subscribe(List.of(name), new OnceClient.Listener());
            } else {
                consumer.subscribe(List.of(name));
            }
            var records = consumer.poll(Duration.ofSeconds(30));
            var epoch = consumer.groupMetadata().generationId();
            System.out.println("polled");
            System.in.read();
            var member = consumer.groupMetadata();
            System.out.printf("polled %d in epoch %d, commits in epoch %d: ", records.count(), epoch, member.generationId());
            try {
                producer.beginTransaction();
                producer.sendOffsetsToTransaction(records.nextOffsets(), member);
                producer.commitTransaction();
                System.out.println("accepted");
            } catch (KafkaException e) {
                System.out.println("refused");
            }
        }
    }
}
