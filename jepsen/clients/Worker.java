import java.io.BufferedReader;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.Future;
import java.util.concurrent.TimeUnit;
import org.apache.kafka.clients.admin.Admin;
import org.apache.kafka.clients.admin.NewPartitionReassignment;
import org.apache.kafka.clients.admin.NewTopic;
import org.apache.kafka.clients.admin.RecordsToDelete;
import org.apache.kafka.clients.consumer.CloseOptions;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetAndMetadata;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.clients.producer.RecordMetadata;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

/** Performs the commands of `jepsen` with Kafka's Java client. worker.py explains them. Each session has a thread. */
final class Worker implements ConsumerRebalanceListener {
    private static final Duration PATIENCE = Duration.ofSeconds(10);

    private final ExecutorService thread = Executors.newSingleThreadExecutor();
    private final List<Object> moved = new ArrayList<>();
    private KafkaProducer<String, String> producer;
    private KafkaConsumer<String, String> consumer;
    private Admin admin;

    public static void main(String[] args) throws Exception {
        var sessions = new HashMap<String, Worker>();
        var in = new BufferedReader(new InputStreamReader(System.in));
        for (String line; (line = in.readLine()) != null; ) {
            var words = List.of(line.trim().split(" +"));
            var session = sessions.computeIfAbsent(words.get(0), number -> new Worker());
            if (words.get(1).equals("drop")) {
                sessions.remove(words.get(0));
                session.thread.execute(session::drop);
                session.thread.shutdown();
            } else {
                session.thread.execute(() -> session.answer(words));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private void answer(List<String> words) {
        var answer = new StringBuilder(words.get(0));
        try {
            var results = perform(words.get(1), words.subList(2, words.size()));
            answer.append(" ok");
            results.forEach(result -> answer.append(' ').append(result));
        } catch (Exception e) {
            answer.append(" error ").append(e).append(e.getCause() == null ? "" : " because " + e.getCause());
        }
        System.out.println(answer.toString().replace('\n', ' '));
    }

    private List<?> perform(String verb, List<String> words) throws Exception {
        switch (verb) {
            case "producer" -> producer = new KafkaProducer<>(new HashMap<String, Object>(settings(words)), new StringSerializer(), new StringSerializer());
            case "consumer" -> consumer = new KafkaConsumer<>(new HashMap<String, Object>(settings(words)), new StringDeserializer(), new StringDeserializer());
            case "admin" -> admin = Admin.create(new HashMap<String, Object>(settings(words)));
            case "send" -> {
                return send(Integer.parseInt(words.get(0)), words.subList(1, words.size()));
            }
            case "init" -> producer.initTransactions();
            case "begin" -> producer.beginTransaction();
            case "end" -> {
                if (words.get(0).equals("commit")) {
                    producer.commitTransaction();
                } else {
                    producer.abortTransaction();
                }
            }
            case "offsets" -> producer.sendOffsetsToTransaction(offsets(words), consumer.groupMetadata());
            case "assign" -> assign(words);
            case "subscribe" -> consumer.subscribe(words, this);
            case "poll" -> {
                return poll(Duration.ofMillis(Long.parseLong(words.get(0))));
            }
            case "commit" -> {
                int generation = consumer.groupMetadata().generationId();
                consumer.commitSync(offsets(words), PATIENCE);
                return moved.isEmpty() ? List.of(generation) : List.of();
            }
            case "committed" -> {
                var found = consumer.committed(new HashSet<>(places(words)), PATIENCE);
                return places(words).stream().map(found::get).map(offset -> offset == null ? -1 : offset.offset()).toList();
            }
            case "earliest", "latest" -> {
                var found = verb.equals("latest") ? consumer.endOffsets(places(words), PATIENCE) : consumer.beginningOffsets(places(words), PATIENCE);
                return places(words).stream().map(found::get).toList();
            }
            case "leave" -> consumer.close(CloseOptions.timeout(PATIENCE));
            case "create" -> {
                var topic = new NewTopic(words.get(0), Integer.parseInt(words.get(1)), Short.parseShort(words.get(2)));
                admin.createTopics(List.of(topic.configs(settings(words.subList(3, words.size()))))).all().get();
            }
            case "delete" -> admin.deleteTopics(words).all().get();
            case "delete-records" -> admin.deleteRecords(Map.of(place(words.get(0)), RecordsToDelete.beforeOffset(number(words.get(0))))).all().get();
            case "move" -> {
                var brokers = Optional.of(words.stream().skip(1).map(Integer::valueOf).toList()).filter(to -> !to.isEmpty());
                admin.alterPartitionReassignments(Map.of(place(words.get(0)), brokers.map(NewPartitionReassignment::new))).all().get();
            }
            default -> throw new IllegalArgumentException("no command is called " + verb);
        }
        return List.of();
    }

    private List<Object> send(int size, List<String> words) {
        var futures = new ArrayList<Future<RecordMetadata>>();
        var deadline = System.nanoTime() + PATIENCE.toNanos();
        Exception error = null;
        try {
            for (var word : words) {
                var value = String.valueOf(number(word));
                var padded = value + " ".repeat(Math.max(0, size - value.length()));
                if (System.nanoTime() < deadline) {
                    futures.add(producer.send(new ProducerRecord<>(place(word).topic(), place(word).partition(), value, padded)));
                }
            }
        } catch (RuntimeException e) {
            error = e;
        }
        var results = new ArrayList<Object>();
        for (int n = 0; n < words.size(); n++) {
            try {
                var metadata = futures.get(n).get(deadline - System.nanoTime(), TimeUnit.NANOSECONDS);
                results.add(metadata.hasOffset() ? metadata.offset() : "-");
            } catch (Exception e) {
                error = error == null ? e : error;
                results.add("-");
            }
        }
        if (error != null) {
            results.add("# " + error);
        }
        return results;
    }

    private void assign(List<String> words) {
        consumer.assign(places(words));
        for (var word : words) {
            if (number(word) < 0) {
                consumer.seekToBeginning(List.of(place(word)));
            } else {
                consumer.seek(place(word), number(word));
            }
        }
    }

    private List<Object> poll(Duration timeout) {
        var results = new ArrayList<Object>();
        for (var record : consumer.poll(timeout)) {
            var value = record.value() == null ? "" : record.value().trim();
            var isNumber = !value.isEmpty() && value.chars().allMatch(Character::isDigit);
            results.add(record.topic() + ":" + record.partition() + ":" + record.offset() + ":" + (isNumber ? value : "0"));
        }
        results.addAll(moved);
        moved.clear();
        return results;
    }

    @Override
    public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
        partitions.forEach(partition -> moved.add(partition.topic() + ":" + partition.partition()));
    }

    @Override
    public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
        onPartitionsRevoked(partitions);
    }

    /** Sends nothing more, and does not leave the group. */
    private void drop() {
        if (producer != null) {
            producer.close(Duration.ZERO);
        }
        if (admin != null) {
            admin.close(Duration.ZERO);
        }
        if (consumer != null) {
            consumer.close(CloseOptions.timeout(Duration.ZERO).withGroupMembershipOperation(CloseOptions.GroupMembershipOperation.REMAIN_IN_GROUP));
        }
    }

    private static Map<String, String> settings(List<String> words) {
        var settings = new HashMap<String, String>();
        words.forEach(word -> settings.put(word.split("=", 2)[0], word.split("=", 2)[1]));
        return settings;
    }

    private static TopicPartition place(String word) {
        var parts = word.split(":");
        return new TopicPartition(parts[0], Integer.parseInt(parts[1]));
    }

    private static long number(String word) {
        return Long.parseLong(word.split(":")[2]);
    }

    private static List<TopicPartition> places(List<String> words) {
        return words.stream().map(Worker::place).toList();
    }

    private static Map<TopicPartition, OffsetAndMetadata> offsets(List<String> words) {
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        words.forEach(word -> offsets.put(place(word), new OffsetAndMetadata(number(word))));
        return offsets;
    }
}
