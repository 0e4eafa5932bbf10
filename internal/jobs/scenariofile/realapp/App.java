import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationHandler;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.net.URLDecoder;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayDeque;
import java.util.ArrayList;
import java.util.Collection;
import java.util.Collections;
import java.util.HashMap;
import java.util.HashSet;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Properties;
import java.util.Random;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Semaphore;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;
import org.apache.kafka.clients.ClientRequest;
import org.apache.kafka.clients.ClientResponse;
import org.apache.kafka.clients.KafkaClient;
import org.apache.kafka.clients.Metadata;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.consumer.OffsetCommitCallback;
import org.apache.kafka.clients.consumer.RetriableCommitFailedException;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.Cluster;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.config.ConfigDef;
import org.apache.kafka.common.errors.AuthenticationException;
import org.apache.kafka.common.errors.AuthorizationException;
import org.apache.kafka.common.errors.RetriableException;
import org.apache.kafka.common.errors.TimeoutException;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.Errors;
import org.apache.kafka.common.requests.FetchRequest;
import org.apache.kafka.common.requests.FetchResponse;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

/** Runs applications of Kafka's Java client, one thread each. doc.go describes the input and the events. */
public class App {
    static final long PAUSE_MS = 1000;
    static final long POLL_NS = 100_000_000;
    static final Map<String, Object> PROPERTIES = new HashMap<>();
    static final long CLOSE_MS = 4000;
    static boolean consumes;
    static boolean subscribes;
    static volatile boolean stopping;
    static String topic;
    static int partitions;
    static long every;
    static byte[] value;

    final int id;
    final int index;
    final String servers;
    final long phase;
    final Semaphore joined = new Semaphore(0);
    long next; // when the next produce or commit is due
    long turn;
    boolean committing;
    volatile long lastFetch; // when the latest fetch that has succeeded began
    Thread thread;
    /** The partitions of a subscriber, and whether each has been fetched, so that it has an offset to commit. */
    final Map<Integer, Boolean> owned = new ConcurrentHashMap<>();
    Cluster cluster; // whose leaders have been reported

    App(String[] start) {
        id = Integer.parseInt(start[1]);
        turn = index = Integer.parseInt(start[2]);
        phase = Long.parseLong(start[3]);
        servers = start[4];
    }

    public static void main(String[] args) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, e) -> {
            e.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        var input = new BufferedReader(new InputStreamReader(System.in, StandardCharsets.UTF_8));
        var apps = new HashMap<String, App>();
        for (String line; (line = input.readLine()) != null;) {
            String[] words = line.split(" ", -1);
            for (int i = 0; i < words.length; i++) {
                words[i] = URLDecoder.decode(words[i], StandardCharsets.UTF_8);
            }
            switch (words[0]) {
                case "set":
                    PROPERTIES.put(words[1], words[2]);
                    break;
                case "prepare":
                    prepare(words);
                    break;
                case "start":
                    var app = new App(words);
                    apps.put(words[1], app);
                    app.thread = new Thread(app::run, "application-" + words[1]);
                    app.thread.start();
                    break;
                default:
                    apps.get(words[1]).joined.release();
            }
        }
        if (subscribes) {
            stopping = true;
            long deadline = System.currentTimeMillis() + CLOSE_MS;
            for (App app : apps.values()) {
                app.thread.join(Math.max(deadline - System.currentTimeMillis(), 1));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    /** Checks the properties with a client that cannot connect, which also loads the library's classes. */
    static void prepare(String[] words) throws IOException {
        subscribes = words[1].equals("subscriber");
        consumes = subscribes || words[1].equals("consumer");
        topic = words[2];
        partitions = Integer.parseInt(words[3]);
        every = Long.parseLong(words[4]);
        value = new byte[Integer.parseInt(words[5])];
        new Random().nextBytes(value);
        Set<String> known = new HashSet<>(consumes ? ConsumerConfig.configNames() : ProducerConfig.configNames());
        known.addAll(List.of("enable.config.push", "config.push.allowed.keys", "config.push.timeout.ms"));
        for (String key : PROPERTIES.keySet()) {
            if (!known.contains(key)) {
                emit("unknown", key, String.join(",", known));
                return;
            }
        }
        // The applications share a client.id, and so would their MBeans.
        if (known.contains("auto.include.jmx.reporter")) {
            PROPERTIES.putIfAbsent("auto.include.jmx.reporter", "false");
        }
        PROPERTIES.putIfAbsent("metric.reporters", "");
        var push = new ConfigDef()
            .define("enable.config.push", ConfigDef.Type.BOOLEAN, false, ConfigDef.Importance.LOW, "")
            .define("config.push.timeout.ms", ConfigDef.Type.INT, 1, ConfigDef.Range.atLeast(1), ConfigDef.Importance.LOW, "");
        try {
            push.parse(PROPERTIES); // the reporter would only log an invalid value
            if (consumes) {
                newConsumer("127.0.0.1:0", 0).close();
            } else {
                newProducer("127.0.0.1:0").close(Duration.ZERO);
            }
        } catch (KafkaException e) {
            emit("rejected", describe(e));
            return;
        }
        var release = new Properties();
        release.load(KafkaClient.class.getResourceAsStream("/kafka/kafka-version.properties"));
        emit("ready", "Apache Kafka's Java client " + release.getProperty("version"));
    }

    static Map<String, Object> config(String servers) {
        var config = new HashMap<>(PROPERTIES);
        config.put("bootstrap.servers", servers);
        config.computeIfPresent("enable.config.push", (key, value) -> servers.endsWith(":0") ? "false" : value); // not for prepare's client
        return config;
    }

    static KafkaProducer<byte[], byte[]> newProducer(String servers) {
        return new KafkaProducer<>(config(servers), new ByteArraySerializer(), new ByteArraySerializer());
    }

    static KafkaConsumer<byte[], byte[]> newConsumer(String servers, int index) {
        var config = config(servers);
        config.computeIfPresent("group.instance.id", (key, id) -> id.toString().replace("{i}", String.valueOf(index)));
        return new KafkaConsumer<>(config, new ByteArrayDeserializer(), new ByteArrayDeserializer());
    }

    void run() {
        try {
            emit("thread", id, Files.readSymbolicLink(Path.of("/proc/thread-self")).getFileName());
            joined.acquire();
            if (consumes) {
                consume();
                return;
            }
            while (true) {
                produce();
                Thread.sleep(PAUSE_MS);
            }
        } catch (Exception e) {
            throw new IllegalStateException("application " + index + " cannot go on", e);
        }
    }

    /** Returns when the producer has had a fatal error. */
    void produce() throws ReflectiveOperationException, InterruptedException {
        var producer = newProducer(servers);
        Field field = KafkaProducer.class.getDeclaredField("metadata"); // partitionsFor() can block
        field.setAccessible(true);
        var metadata = (Metadata) field.get(producer);
        up();
        while (true) {
            TimeUnit.NANOSECONDS.sleep(next - System.nanoTime());
            long began = due();
            int partition = (int) (turn++ % partitions);
            leaders(metadata);
            emit("sent", id, began, partition);
            try {
                producer.send(new ProducerRecord<>(topic, partition, null, value), (result, e) -> {
                    leaders(metadata);
                    produced(began, partition, e);
                });
            } catch (KafkaException | IllegalStateException e) {
                produced(began, partition, e);
                producer.close(Duration.ZERO);
                return;
            }
        }
    }

    /** Reports the partitions' leaders, if the producer has new metadata. */
    synchronized void leaders(Metadata metadata) {
        Cluster latest = metadata.fetch();
        if (latest == cluster) {
            return;
        }
        cluster = latest;
        for (var partition : cluster.partitionsForTopic(topic)) {
            if (partition.leader() != null && partition.leader().id() >= 0 && partition.partition() < partitions) {
                emit("leader", id, partition.leader().id(), partition.partition());
            }
        }
    }

    void produced(long began, int partition, Exception e) {
        emit("produced", id, began, partition, e == null ? 1 : 0);
        ended(began, e);
        if (e == null) {
            emit("records", id, began, 1);
        }
    }

    void consume() throws ReflectiveOperationException, InterruptedException {
        var consumer = newConsumer(servers, index);
        if (!new FetchObserver().install(consumer)) {
            throw new IllegalStateException("cannot observe the fetches of this consumer");
        }
        var all = new ArrayList<TopicPartition>();
        for (int p = 0; p < partitions; p++) {
            all.add(new TopicPartition(topic, p));
        }
        if (subscribes) {
            consumer.subscribe(List.of(topic), new Assignments());
        } else {
            consumer.assign(all);
        }
        up();
        boolean unsent = false; // a commit is due
        long paused = 0; // when the latest pause began
        int errors = 0;
        while (!stopping) {
            long began = System.nanoTime();
            try {
                if (!committing && began >= next) {
                    committing = true;
                    unsent = true;
                }
                if (unsent && (subscribes ? hasFetchedAll() : hasPositions(consumer, all))) { // without offsets the library would send nothing
                    unsent = false;
                    commit(consumer, due());
                }
                int records = consumer.poll(Duration.ofNanos(committing ? POLL_NS : Math.max(0, Math.min(POLL_NS, next - began)))).count();
                if (records > 0) {
                    emit("records", id, lastFetch, records);
                }
            } catch (KafkaException e) {
                // A metadata request and each partition of a fetch from before a pause can leave an error for after it.
                long sent = began - paused < TimeUnit.MILLISECONDS.toNanos(2 * PAUSE_MS) ? paused : began;
                emit("failed", id, sent, "*");
                ended(sent, e);
                if (errors++ % (partitions + 1) == 0) {
                    paused = began;
                    Thread.sleep(PAUSE_MS);
                }
            }
        }
        try {
            consumer.close(); // it leaves its group, unless it is a static member
        } catch (KafkaException e) {
            System.out.println("WARN " + describe(e));
        }
    }

    boolean hasFetchedAll() {
        return !owned.isEmpty() && !owned.containsValue(false);
    }

    /** Reports a subscriber's assignments. A lost partition counts as revoked. */
    class Assignments implements ConsumerRebalanceListener {
        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> added) {
            added.forEach(p -> owned.put(p.partition(), false));
            emit("assigned", id, System.nanoTime(), numbers(added));
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> revoked) {
            revoked.forEach(p -> owned.remove(p.partition()));
            emit("revoked", id, System.nanoTime(), numbers(revoked));
        }

        String numbers(Collection<TopicPartition> some) {
            return join(some.stream().map(TopicPartition::partition).collect(Collectors.toList()));
        }
    }

    void commit(KafkaConsumer<?, ?> consumer, long began) {
        OffsetCommitCallback done = (offsets, e) -> {
            committing = false;
            emit("committed", id, began, e == null ? 1 : 0);
            ended(began, e);
        };
        try {
            consumer.commitAsync(done);
        } catch (KafkaException e) { // after a failed login, instead of the callback
            done.onComplete(null, e);
        }
    }

    static boolean hasPositions(KafkaConsumer<?, ?> consumer, List<TopicPartition> all) {
        try {
            all.forEach(partition -> consumer.position(partition, Duration.ZERO));
            return true;
        } catch (TimeoutException e) {
            return false;
        }
    }

    /** Begins the schedule. A later client keeps it. */
    void up() {
        if (next == 0) {
            next = System.nanoTime() + phase;
            emit("up", id, next);
        }
    }

    /** Returns the time of a produce or commit, and skips the intervals that the application has missed. */
    long due() {
        long now = Math.max(System.nanoTime(), next);
        next += ((now - next) / every + 1) * every;
        return now;
    }

    void ended(long began, Throwable e) {
        emit("ended", id, began, e == null ? "ok" : outcome(e), e == null ? "" : describe(e));
    }

    static String outcome(Throwable e) {
        for (Throwable cause = e; cause != null; cause = cause.getCause()) {
            if (cause instanceof AuthorizationException) {
                return "denied";
            }
            if (cause instanceof AuthenticationException) {
                return "login";
            }
        }
        return e instanceof RetriableException ? "gave-up" : "error";
    }

    static String describe(Throwable e) {
        String prefix = e instanceof RetriableCommitFailedException ? "a commit failed: " : "";
        while (e.getCause() instanceof KafkaException) {
            e = e.getCause();
        }
        String text = e.getClass().getSimpleName() + (e.getMessage() == null ? "" : ": " + e.getMessage());
        text = prefix + text + (e.getCause() == null ? "" : ": " + e.getCause());
        return text.substring(0, Math.min(text.length(), 500));
    }

    /** Returns a list of partitions for an event, without those that the topic has gained during the run. */
    static String join(List<Integer> numbers) {
        return numbers.stream().filter(p -> p < partitions).map(String::valueOf).collect(Collectors.joining(","));
    }

    static void emit(Object... words) {
        var line = new StringBuilder("@");
        for (Object word : words) {
            line.append('\t').append(String.valueOf(word).replaceAll("[\t\r\n]", " "));
        }
        System.out.print(line.append('\n'));
    }

    /**
     * Reports each fetch response, and changes nothing. poll() does not show an empty response, and the consumer's metrics do not
     * tell it from one with a retriable error, so this class wraps the consumer's network client.
     */
    class FetchObserver implements InvocationHandler {
        KafkaClient client;
        /** The broker whose fetch session has each partition. Incremental requests and responses omit unchanged partitions. */
        final Map<Integer, String> brokers = new HashMap<>();

        boolean install(Object consumer) throws ReflectiveOperationException {
            Set<Object> seen = Collections.newSetFromMap(new IdentityHashMap<>());
            for (var queue = new ArrayDeque<>(List.of(consumer)); !queue.isEmpty();) {
                Object owner = queue.remove();
                for (Class<?> c = owner.getClass(); c.getName().startsWith("org.apache.kafka.clients.consumer."); c = c.getSuperclass()) {
                    for (Field field : c.getDeclaredFields()) {
                        field.setAccessible(true);
                        Object found = Modifier.isStatic(field.getModifiers()) ? null : field.get(owner);
                        if (found != null && field.getType() == KafkaClient.class) {
                            client = (KafkaClient) found;
                            field.set(owner, Proxy.newProxyInstance(c.getClassLoader(), new Class<?>[] {KafkaClient.class}, this));
                            return true;
                        }
                        if (found != null && seen.add(found)) {
                            queue.add(found);
                        }
                    }
                }
            }
            return false;
        }

        @Override
        public Object invoke(Object proxy, Method method, Object[] args) throws Throwable {
            if (method.getName().equals("send")) {
                sending((ClientRequest) args[0]);
            }
            try {
                Object result = method.invoke(client, args);
                if (method.getName().equals("poll")) {
                    ((List<?>) result).forEach(response -> received((ClientResponse) response));
                }
                return result;
            } catch (InvocationTargetException e) {
                throw e.getCause();
            }
        }

        void sending(ClientRequest request) {
            if (request.apiKey() == ApiKeys.OFFSET_COMMIT || request.apiKey() == ApiKeys.JOIN_GROUP || isHeartbeat(request.apiKey())) {
                int node = Integer.parseInt(request.destination());
                emit("coordinator", id, Math.min(node, Integer.MAX_VALUE - node)); // the library keeps it apart from the broker
            }
            if (request.requestBuilder() instanceof FetchRequest.Builder) {
                var fetch = (FetchRequest.Builder) request.requestBuilder();
                if (fetch.metadata().isFull()) {
                    brokers.values().removeIf(request.destination()::equals);
                }
                fetch.removed().forEach(p -> brokers.remove(p.partition(), request.destination()));
                fetch.fetchData().keySet().forEach(p -> brokers.put(p.partition(), request.destination()));
                fetch.fetchData().forEach((p, data) -> emit("position", id, data.fetchOffset, p.partition()));
                emit("leader", id, request.destination(), join(partitionsAt(request.destination(), Set.of())));
            }
        }

        List<Integer> partitionsAt(String broker, Set<Integer> except) {
            return brokers.keySet().stream().filter(p -> brokers.get(p).equals(broker) && !except.contains(p)).collect(Collectors.toList());
        }

        boolean isHeartbeat(ApiKeys key) {
            return key == ApiKeys.HEARTBEAT || key.name().equals("CONSUMER_GROUP_HEARTBEAT");
        }

        void heartbeat(long began, Set<Errors> errors) {
            if (errors.contains(Errors.REBALANCE_IN_PROGRESS)) {
                emit("heartbeat", id, began, "rebalancing");
            } else {
                emit("heartbeat", id, began, Set.of(Errors.NONE).containsAll(errors) ? 1 : 0);
            }
        }

        void received(ClientResponse response) {
            long began = System.nanoTime() - TimeUnit.MILLISECONDS.toNanos(response.requestLatencyMs());
            if (subscribes && response.hasResponse() && isHeartbeat(response.requestHeader().apiKey())) {
                heartbeat(began, response.responseBody().errorCounts().keySet());
            }
            if (!(response.responseBody() instanceof FetchResponse) || ((FetchResponse) response.responseBody()).error() != Errors.NONE) {
                return; // the library tries again
            }
            var errors = new HashSet<Integer>();
            for (var t : ((FetchResponse) response.responseBody()).data().responses()) {
                for (var p : t.partitions()) {
                    if (p.errorCode() != 0) {
                        errors.add(p.partitionIndex());
                    } else if (p.highWatermark() >= 0) {
                        emit("end", id, p.lastStableOffset() < 0 ? p.highWatermark() : p.lastStableOffset(), p.partitionIndex());
                    }
                }
            }
            List<Integer> fetched = partitionsAt(response.destination(), errors);
            fetched.forEach(p -> owned.replace(p, true));
            lastFetch = began;
            emit("fetched", id, began, join(fetched));
            if (errors.isEmpty()) { // the library retries an error, or poll() throws it
                ended(began, null);
            }
        }
    }
}
