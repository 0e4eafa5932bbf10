package brokerlab;

import static org.apache.kafka.common.protocol.types.Type.*;

import brokerlab.ConfigPush.Failure;
import java.io.IOException;
import java.lang.reflect.Proxy;
import java.net.*;
import java.nio.ByteBuffer;
import java.nio.channels.*;
import java.nio.channels.Selector;
import java.util.*;
import org.apache.kafka.clients.ClientUtils;
import org.apache.kafka.common.config.AbstractConfig;
import org.apache.kafka.common.memory.MemoryPool;
import org.apache.kafka.common.message.ApiVersionsResponseData;
import org.apache.kafka.common.network.*;
import org.apache.kafka.common.protocol.ApiKeys;
import org.apache.kafka.common.protocol.types.*;
import org.apache.kafka.common.requests.*;
import org.apache.kafka.common.utils.Utils;

/** Sends ApiVersions and PushConfig. Kafka's own channel does TLS and SASL; Kafka's Selector would add log lines and metrics. */
final class Exchange {
    private static final short DEFAULT_API_KEY = 95;
    private static final int MAX_RESPONSE = 1 << 20, POLL_MS = 20;

    // Version 0 with its headers. A zero byte is an empty list of tagged fields.
    static final Schema ENTRY = new Schema(new Field("key", COMPACT_STRING), new Field("value", COMPACT_STRING), new Field("type", INT8),
        new Field("default", BOOLEAN), new Field("tags", INT8, "", (byte) 0));
    private static final Schema REQUEST = new Schema(new Field("api", INT16), new Field("version", INT16, "", (short) 0),
        new Field("correlation", INT32, "", 1), new Field("client", NULLABLE_STRING), new Field("headerTags", INT8, "", (byte) 0),
        new Field("configs", new CompactArrayOf(ENTRY)), new Field("tags", INT8, "", (byte) 0));
    private static final Schema RESPONSE = new Schema(new Field("correlation", INT32), new Field("headerTags", TaggedFields.of()),
        new Field("throttle", INT32), new Field("error", INT16), new Field("message", COMPACT_NULLABLE_STRING));

    final ChannelBuilder builder;
    private final Client client;
    private final AbstractConfig config;
    private final List<?> entries;
    private final short apiKey;
    private long deadline, attemptDeadline;
    private boolean sent;

    /** Logs in. The caller closes the builder. */
    Exchange(Client client, List<?> entries) throws ReflectiveOperationException {
        this.client = client;
        this.entries = entries;
        apiKey = client.namedApiKey == null ? DEFAULT_API_KEY : client.namedApiKey;
        config = client.connectionConfig();
        builder = channelBuilder();
    }

    /** Returns false if the broker does not offer PushConfig. Nothing is sent after the deadline, and no connection stays open. */
    boolean push(long until) throws Failure {
        deadline = until;
        Deque<String> names = new ArrayDeque<>(config.getList("bootstrap.servers"));
        if (names.isEmpty()) return false; // an admin client of controllers
        boolean canonical = config.getString("client.dns.lookup").equalsIgnoreCase("resolve_canonical_bootstrap_servers_only");
        Deque<InetSocketAddress> addresses = new ArrayDeque<>();
        while (true) {
            InetSocketAddress address = null;
            try {
                if (addresses.isEmpty()) resolve(names.remove(), canonical, addresses);
                address = addresses.remove();
                // An address that hangs leaves half of the time to the others.
                attemptDeadline = deadline - (names.isEmpty() && addresses.isEmpty() ? 0 : (deadline - System.nanoTime()) / 2);
                return pushTo(address);
            } catch (IOException e) { // a failed authentication is no IOException, and is not repeated
                boolean last = sent || names.isEmpty() && addresses.isEmpty() || System.nanoTime() - deadline >= 0;
                if (last) throw new Failure((address == null ? "" : address + ": ") + ConfigPush.describe(e));
            }
        }
    }

    /** Takes the types from the method, because LogContext moved in Kafka 4.4. */
    private ChannelBuilder channelBuilder() throws ReflectiveOperationException {
        var create = Arrays.stream(ClientUtils.class.getMethods()).filter(m -> m.getName().equals("createChannelBuilder")).findAny()
            .orElseThrow(() -> new NoSuchMethodException("ClientUtils.createChannelBuilder"));
        Class<?>[] types = create.getParameterTypes();
        Object logContext = types[2].getConstructor(String.class).newInstance("[ConfigPush clientId=" + client.id + "] ");
        return (ChannelBuilder) create.invoke(null, config, types[1].getField("SYSTEM").get(null), logContext);
    }

    private static void resolve(String server, boolean canonical, Deque<InetSocketAddress> into) throws IOException, Failure {
        if (Utils.getHost(server) == null) throw new Failure("bootstrap.servers must be a list of host:port");
        InetAddress[] all = InetAddress.getAllByName(Utils.getHost(server));
        for (InetAddress a : all) {
            if (a.getClass() != all[0].getClass()) continue; // Kafka uses only the IP version of the first address
            into.add(new InetSocketAddress(canonical ? InetAddress.getByAddress(a.getCanonicalHostName(), a.getAddress()) : a, Utils.getPort(server)));
        }
    }

    private boolean pushTo(InetSocketAddress address) throws IOException, Failure {
        Class<?>[] registry = {ChannelMetadataRegistry.class};
        ChannelMetadataRegistry unused = (ChannelMetadataRegistry) Proxy.newProxyInstance(registry[0].getClassLoader(), registry, (p, m, a) -> null);
        try (Selector selector = Selector.open(); SocketChannel socket = SocketChannel.open()) {
            SelectionKey key = socket.configureBlocking(false).register(selector, SelectionKey.OP_CONNECT);
            checkDeadline();
            socket.setOption(StandardSocketOptions.TCP_NODELAY, true).connect(address);
            try (KafkaChannel channel = builder.buildChannel("config-push", key, MAX_RESPONSE, MemoryPool.NONE, unused)) {
                while (!channel.finishConnect()) await(selector);
                for (channel.prepare(); !channel.ready(); channel.prepare()) await(selector);
                return offersPush(channel) && sendPush(channel);
            }
        }
    }

    /** Kafka's own request names the client's software, by which the broker links the push to the client's connections. */
    private boolean offersPush(KafkaChannel channel) throws IOException {
        RequestHeader header = new RequestHeader(ApiKeys.API_VERSIONS, (short) 3, client.id, 0);
        ByteBuffer response = roundTrip(channel, new ApiVersionsRequest.Builder().build(header.apiVersion()).toSend(header));
        ApiVersionsResponseData versions = ((ApiVersionsResponse) AbstractResponse.parseResponse(response, header)).data();
        boolean listed = versions.apiKeys().stream().anyMatch(api -> api.apiKey() == apiKey && api.minVersion() == 0);
        boolean trusted = client.namedApiKey != null || Identity.isBrokerlab(versions); // another broker may mean something else by the key
        return listed && trusted;
    }

    private boolean sendPush(KafkaChannel channel) throws IOException, Failure {
        Struct request = new Struct(REQUEST).set("api", apiKey).set("client", client.id).set("configs", entries.toArray());
        ByteBuffer bytes = ByteBuffer.allocate(request.sizeOf());
        request.writeTo(bytes);
        attemptDeadline = deadline;
        sent = true;
        Struct response = RESPONSE.read(roundTrip(channel, ByteBufferSend.sizePrefixed(bytes.flip())));
        if (response.get("error").equals((short) 0)) return true;
        throw new Failure("the broker returned error " + response.get("error") + ": " + response.get("message"));
    }

    private ByteBuffer roundTrip(KafkaChannel channel, Send request) throws IOException {
        checkDeadline();
        channel.setSend(new NetworkSend(channel.id(), request));
        for (channel.write(); channel.maybeCompleteSend() == null; channel.write()) await(channel.selectionKey().selector());
        for (channel.read(); !channel.currentReceive().complete(); channel.read()) await(channel.selectionKey().selector());
        return channel.maybeCompleteReceive().payload();
    }

    /** The wait is short, since the selector does not see data that TLS has buffered. */
    private void await(Selector selector) throws IOException {
        selector.select(key -> {}, POLL_MS);
        checkDeadline();
    }

    private void checkDeadline() throws SocketTimeoutException {
        if (System.nanoTime() - attemptDeadline >= 0) throw client.timedOut();
    }
}
