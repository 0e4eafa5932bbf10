package brokerlab;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.apache.kafka.common.config.ConfigDef.Type.*;

import brokerlab.ConfigPush.Failure;
import java.net.SocketTimeoutException;
import java.util.*;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import org.apache.kafka.clients.admin.AdminClientConfig;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.config.*;
import org.apache.kafka.common.protocol.types.Struct;

/** The client that is being constructed, and what it pushes. */
final class Client {
    private static final String ENABLE = "enable.config.push", ALLOWED = "config.push.allowed.keys", TIMEOUT = "config.push.timeout.ms";
    static final String API_KEY = "config.push.api.key";
    private static final String STREAMS = "org.apache.kafka.streams.", CACHE = "statestore.cache.max.bytes", OLD_CACHE = "cache.max.bytes.buffering";
    private static final int MAX_BYTES = 10240;

    /** Common keys, then those of producers, consumers and Streams. A client pushes the ones that its type defines. */
    private static final List<String> DEFAULT_KEYS = List.of((
        "client.id client.dns.lookup client.rack connections.max.idle.ms default.api.timeout.ms enable.metrics.push metadata.max.age.ms "
        + "metadata.recovery.strategy receive.buffer.bytes reconnect.backoff.max.ms reconnect.backoff.ms request.timeout.ms retries "
        + "retry.backoff.max.ms retry.backoff.ms send.buffer.bytes socket.connection.setup.timeout.max.ms socket.connection.setup.timeout.ms "
        + "acks batch.size buffer.memory compression.type delivery.timeout.ms enable.idempotence linger.ms max.block.ms max.request.size "
        + "max.in.flight.requests.per.connection partitioner.adaptive.partitioning.enable partitioner.ignore.keys transaction.timeout.ms "
        + "allow.auto.create.topics auto.commit.interval.ms auto.offset.reset check.crcs enable.auto.commit exclude.internal.topics "
        + "fetch.max.bytes fetch.max.wait.ms fetch.min.bytes group.id group.instance.id group.protocol heartbeat.interval.ms isolation.level "
        + "max.partition.fetch.bytes max.poll.interval.ms max.poll.records session.timeout.ms "
        + "acceptable.recovery.lag application.id commit.interval.ms max.task.idle.ms max.warmup.replicas num.standby.replicas poll.ms "
        + "num.stream.threads processing.guarantee replication.factor statestore.cache.max.bytes task.timeout.ms topology.optimization").split(" "));
    private static final List<String> CLASSIC_ONLY = List.of("heartbeat.interval.ms", "session.timeout.ms", "partition.assignment.strategy");
    private static final List<String> NOT_SHARE = List.of("auto.offset.reset", "enable.auto.commit", "group.protocol", "isolation.level");

    // The rules of Sensitive and SensitiveValue in broker/configpush.
    private static final Pattern SECRET_KEY = Pattern.compile("(?i)^bootstrap\\.servers$|(sasl|ssl|security|basic\\.auth)\\.|jaas|credential|token"
        + "|password|passwd|passphrase|secret|api_?key|\\.key$");
    private static final Pattern SECRET_VALUE = Pattern.compile("(?i)-----BEGIN |loginmodule|(password|passwd|passphrase|secret)[\"'\\\\ \\t]*[=:]"
        + "|://[^/?#\\s\"':]*:[^/?#\\s\"']*@");

    /** Types in the order of their numbers in DescribeConfigs. */
    private static final List<String> TYPES = List.of("UNKNOWN", "BOOLEAN", "STRING", "INT", "SHORT", "LONG", "DOUBLE", "LIST");
    private static final Map<String, ConfigDef.Type> SETTINGS = Map.of(ENABLE, BOOLEAN, ALLOWED, LIST, TIMEOUT, INT, API_KEY, SHORT);

    final String id;
    final int timeoutMs;
    /** The API key of PushConfig that the user has set, or null. */
    final Short namedApiKey;
    private final AbstractConfig config;
    private final boolean streams;
    private final Map<String, Object> values;

    Client(Map<String, ?> configs) throws ReflectiveOperationException, Failure {
        // The map is an inner object of the client's own config, which has the effective values and knows what the user set.
        var outer = configs.getClass().getDeclaredField("this$0");
        outer.setAccessible(true);
        config = (AbstractConfig) outer.get(configs);
        streams = is(config.getClass(), STREAMS + "StreamsConfig");
        id = (String) configs.get("client.id");
        values = new HashMap<>(config.values()); // reading a copy marks no config as used
        values.putAll(Map.of(ENABLE, true, TIMEOUT, 5000));
        values.put("client.id", id);
        for (String key : SETTINGS.keySet()) {
            try {
                if (configs.get(key) != null) values.put(key, ConfigDef.parseType(key, text(configs.get(key)), SETTINGS.get(key)));
            } catch (ConfigException e) {
                throw new Failure(key + " must be of type " + SETTINGS.get(key));
            }
        }
        timeoutMs = (Integer) values.get(TIMEOUT);
        if (timeoutMs < 1) throw new Failure(TIMEOUT + " must be at least 1");
        namedApiKey = (Short) values.get(API_KEY);
        if (namedApiKey != null && namedApiKey < 1) throw new Failure(API_KEY + " must be 1 to 32767");
        Set<String> set = config.originals().keySet();
        values.replace("acks", "-1", "all"); // as users and other libraries write it
        if (streams) values.remove("retries"); // Streams 3.x defines it and ignores it
        if (streams && set.contains(OLD_CACHE) && !set.contains(CACHE)) values.put(CACHE, values.get(OLD_CACHE));
        boolean share = is(config.getClass(), "org.apache.kafka.clients.consumer.ShareConsumerConfig");
        if (share || "consumer".equalsIgnoreCase((String) values.get("group.protocol"))) values.keySet().removeAll(CLASSIC_ONLY);
        if (share) values.keySet().removeAll(NOT_SHARE);
        if (config instanceof AdminClientConfig) raiseDefault("default.api.timeout.ms", 0);
        if (config instanceof ProducerConfig) raiseDefault("delivery.timeout.ms", Math.min((Long) values.get("linger.ms"), Integer.MAX_VALUE));
    }

    private void raiseDefault(String timeout, long lingerMs) { // as the client does, so that one request fits
        long least = Math.max((Integer) values.get(timeout), (Integer) values.get("request.timeout.ms") + lingerMs);
        if (!config.originals().containsKey(timeout)) values.put(timeout, (int) Math.min(least, Integer.MAX_VALUE));
    }

    SocketTimeoutException timedOut() {
        return new SocketTimeoutException("no response within " + timeoutMs + " ms (" + TIMEOUT + ")");
    }

    /** Must be called on the thread that constructs the client. */
    boolean pushes() {
        boolean plain = config instanceof ProducerConfig || config instanceof ConsumerConfig || config instanceof AdminClientConfig;
        boolean toBrokers = !List.of().equals(values.get("bootstrap.servers")); // an admin client may connect to controllers
        return (Boolean) values.get(ENABLE) && toBrokers && (streams || plain && !createdByStreams());
    }

    /** Streams creates its clients through a supplier or directly. A client that a processor creates is the application's own. */
    private static boolean createdByStreams() {
        List<Class<?>> callers = StackWalker.getInstance(StackWalker.Option.RETAIN_CLASS_REFERENCE).walk(frames -> frames
            .map(StackWalker.StackFrame::getDeclaringClass)
            .dropWhile(c -> c == Client.class || c == ConfigPush.class || c.getName().matches("org\\.apache\\.kafka\\.(clients|common)\\..*"))
            .collect(Collectors.toList()));
        return callers.stream().limit(1).anyMatch(c -> c.getName().startsWith(STREAMS))
            || callers.stream().anyMatch(c -> is(c, STREAMS + "KafkaClientSupplier"));
    }

    /** Compares by name, since kafka-streams need not be on the class path. */
    private static boolean is(Class<?> c, String name) {
        return c != null && (c.getName().equals(name) || is(c.getSuperclass(), name) || Arrays.stream(c.getInterfaces()).anyMatch(i -> is(i, name)));
    }

    /** Returns the config with the client's bootstrap, TLS and SASL settings. Streams connects as its admin client does. */
    AbstractConfig connectionConfig() throws ReflectiveOperationException {
        if (!streams) return config;
        return new AdminClientConfig((Map<?, ?>) config.getClass().getMethod("getAdminConfigs", String.class).invoke(config, id));
    }

    /** Returns what is pushed. A key that the client does not define is left out: nothing says whether its value is a secret. */
    List<Struct> entries() throws Failure {
        List<Struct> entries = new ArrayList<>();
        List<String> withheld = new ArrayList<>(), unknown = new ArrayList<>();
        long bytes = 0;
        for (Object name : new LinkedHashSet<>((List<?>) values.getOrDefault(ALLOWED, DEFAULT_KEYS))) {
            String key = name.toString(), value = text(values.get(key));
            int type = TYPES.indexOf(String.valueOf(SETTINGS.getOrDefault(key, config.typeOf(key)))); // -1 for CLASS and PASSWORD
            if (SECRET_KEY.matcher(key).find() || value != null && (type < 0 || SECRET_VALUE.matcher(value).find())) {
                withheld.add(key);
            } else if (value != null) {
                boolean isDefault = !config.originals().containsKey(key);
                entries.add(new Struct(Exchange.ENTRY).set("key", key).set("value", value).set("type", (byte) type).set("default", isDefault));
                bytes += (key + value).getBytes(UTF_8).length;
            } else if (config.typeOf(key) == null && !DEFAULT_KEYS.contains(key)) { // one list may serve several client types
                unknown.add(key);
            }
        }
        if (!withheld.isEmpty()) ConfigPush.LOG.warn("[clientId={}] Configs that may be secrets are not pushed: {}", id, withheld);
        if (!unknown.isEmpty()) ConfigPush.LOG.warn("[clientId={}] {} has keys that this client does not define: {}", id, ALLOWED, unknown);
        if (bytes > MAX_BYTES) throw new Failure("the configs have " + bytes + " bytes, and the limit is " + MAX_BYTES);
        return entries;
    }

    private static String text(Object value) {
        if (value instanceof List) return ((List<?>) value).stream().map(Client::text).collect(Collectors.joining(","));
        return value instanceof Class ? ((Class<?>) value).getName() : Objects.toString(value, null);
    }
}
