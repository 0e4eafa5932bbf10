// The package carries the agent's version, so that agents of several versions can share a JVM. See version in jar.go.
package brokerlab.v1;

import static java.nio.charset.StandardCharsets.UTF_8;

import java.io.BufferedWriter;
import java.io.IOException;
import java.io.OutputStream;
import java.io.OutputStreamWriter;
import java.io.Writer;
import java.lang.instrument.Instrumentation;
import java.lang.reflect.Field;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.URL;
import java.net.URLClassLoader;
import java.nio.channels.Channels;
import java.nio.channels.ServerSocketChannel;
import java.nio.channels.SocketChannel;
import java.nio.file.DirectoryStream;
import java.nio.file.Files;
import java.nio.file.LinkOption;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.nio.file.StandardWatchEventKinds;
import java.nio.file.WatchEvent;
import java.nio.file.WatchKey;
import java.nio.file.WatchService;
import java.nio.file.attribute.PosixFilePermissions;
import java.security.Principal;
import java.security.cert.X509Certificate;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collections;
import java.util.HashMap;
import java.util.IdentityHashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CountDownLatch;
import java.util.concurrent.TimeUnit;
import java.util.zip.Deflater;
import java.util.zip.GZIPOutputStream;
import javax.net.ssl.ExtendedSSLSession;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SNIServerName;
import javax.net.ssl.SSLEngine;
import javax.net.ssl.SSLPeerUnverifiedException;

/** Lists the connections of the Apache Kafka in this JVM. It changes no class and none of Kafka's state. */
public final class Agent {
    private static final String NAME = "brokerlab-v1";
    private static boolean started;

    private Agent() {}

    public static void premain(String args, Instrumentation instrumentation) {
        agentmain(args, instrumentation);
    }

    public static synchronized void agentmain(String args, Instrumentation instrumentation) {
        if (started) return;
        try {
            // The server needs java.lang opened. In a class loader of its own, that does not open it to Kafka as well.
            URL[] jar = {Agent.class.getProtectionDomain().getCodeSource().getLocation()};
            ClassLoader loader = new URLClassLoader(jar, ClassLoader.getPlatformClassLoader());
            instrumentation.redefineModule(Thread.class.getModule(), Set.of(), Map.of(),
                Map.of("java.lang", Set.of(loader.getUnnamedModule())), Set.of(), Map.of());
            Class<?> server = loader.loadClass(Agent.class.getName() + "$Server");
            server.getNestMembers(); // loads all classes now: the jar may be overwritten later
            CountDownLatch running = new CountDownLatch(1);
            Runnable task = (Runnable) server.getConstructor(CountDownLatch.class).newInstance(running);
            Thread thread = new Thread(null, task, NAME + "?", 0, false);
            thread.setDaemon(true);
            thread.start();
            started = true;
            running.await(10, TimeUnit.SECONDS); // only a running thread shows its name in /proc
        } catch (Throwable t) { // out of premain, it would abort the JVM
            System.err.println("brokerlab agent: not started: " + t);
        }
    }

    /** Answers each file /tmp/PREFIX*.request with a file of the same name and ".response". It reads no file. */
    public static final class Server implements Runnable {
        private static final long RESPONSE_LIFE_NANOS = TimeUnit.SECONDS.toNanos(30);

        private final Path tmp = Path.of("/tmp");
        private final Map<Path, Long> written = new HashMap<>();
        private final CountDownLatch running;
        private final String prefix;
        private final Object user;

        public Server(CountDownLatch running) throws IOException {
            this.running = running;
            // Containers may share /tmp and have equal PIDs.
            String namespace = Files.readSymbolicLink(Path.of("/proc/self/ns/pid")).toString().replaceAll("\\D", "");
            prefix = "." + NAME + "-" + namespace + "-" + ProcessHandle.current().pid() + "-";
            user = Files.getAttribute(Path.of("/proc/self"), "unix:uid");
        }

        /** The thread's name tells brokerlab that the agent is here. It ends in "?" while /tmp is not watched. */
        @Override
        public void run() {
            running.countDown();
            for (boolean reported = false; ; reported = true) {
                try {
                    Thread.currentThread().setName(NAME + "?");
                    if (reported) Thread.sleep(1000);
                    watch();
                } catch (Throwable t) {
                    if (!reported) System.err.println("brokerlab agent: cannot watch /tmp, and keeps trying: " + t);
                }
            }
        }

        private void watch() throws IOException, InterruptedException {
            try (WatchService watcher = tmp.getFileSystem().newWatchService()) {
                WatchKey key = tmp.register(watcher, StandardWatchEventKinds.ENTRY_CREATE);
                Thread.currentThread().setName(NAME);
                do {
                    if (written.isEmpty()) watcher.take();
                    else watcher.poll(1, TimeUnit.SECONDS);
                    for (WatchEvent<?> event : key.pollEvents()) {
                        if (event.kind() == StandardWatchEventKinds.OVERFLOW) answerAll();
                        else answer(tmp.resolve((Path) event.context()));
                    }
                    removeUnread();
                } while (key.reset());
            }
        }

        private void answerAll() throws IOException {
            try (DirectoryStream<Path> files = Files.newDirectoryStream(tmp)) {
                for (Path file : files) answer(file);
            }
        }

        /** Removing the request signals that the response is complete. */
        private void answer(Path request) {
            String name = request.getFileName().toString();
            if (!name.startsWith(prefix) || !name.endsWith(".request")) return;
            try {
                if (!user.equals(Files.getAttribute(request, "unix:uid", LinkOption.NOFOLLOW_LINKS))) return;
            } catch (IOException withdrawn) {
                return;
            }
            Path response = tmp.resolve(name + ".response");
            try (OutputStream file = Channels.newOutputStream(Files.newByteChannel(response,
                    Set.of(StandardOpenOption.CREATE_NEW, StandardOpenOption.WRITE),
                    PosixFilePermissions.asFileAttribute(PosixFilePermissions.fromString("rw-------"))));
                 FastGzip gzip = new FastGzip(file)) {
                written.put(response, System.nanoTime());
                Writer out = new BufferedWriter(new OutputStreamWriter(gzip, UTF_8));
                new Lister(out).list();
                out.flush();
            } catch (Throwable t) {
                // brokerlab reports the missing or truncated response.
            }
            if (!request.toFile().delete()) response.toFile().delete();
        }

        /** Removes the responses of listers that were killed. */
        private void removeUnread() {
            for (Path response : new ArrayList<>(written.keySet())) {
                if (System.nanoTime() - written.get(response) > RESPONSE_LIFE_NANOS) response.toFile().delete();
                if (!Files.exists(response, LinkOption.NOFOLLOW_LINKS)) written.remove(response);
            }
        }
    }

    /** Compresses, because a container's /tmp may hold only a few megabytes. */
    static final class FastGzip extends GZIPOutputStream {
        FastGzip(OutputStream out) throws IOException {
            super(out, 8192);
            def.setLevel(Deflater.BEST_SPEED);
        }

        @Override
        public void close() throws IOException {
            try {
                super.close();
            } finally {
                def.end(); // after a failed write too
            }
        }
    }

    /**
     * Writes one listing as JSON lines. The network threads own all that it reads and change it meanwhile, so it reads fields, and
     * calls only methods that are known to change nothing. KafkaChannel.principal() is not one of them: it runs the configured
     * builder, and Kafka 4.4 stores the result.
     */
    static final class Lister {
        private static final String SECURITY = "org.apache.kafka.common.security.";
        private static final Set<String> KNOWN_SASL_SERVERS = Set.of(SECURITY + "plain.internals.PlainSaslServer",
            SECURITY + "scram.internals.ScramSaslServer", SECURITY + "oauthbearer.internals.OAuthBearerSaslServer",
            "com.sun.security.sasl.gsskerb.GssKrb5Server");
        private static final int MAX_SOFTWARE = 256, MAX_NAME = 4096; // characters; clients choose these strings

        private final Writer out;
        private final Map<List<Object>, Object> mappedSubjects = new HashMap<>();
        private boolean incomplete;

        Lister(Writer out) {
            this.out = out;
        }

        void list() throws IOException {
            try {
                listThreads();
            } catch (NoSuchFieldException | NoSuchMethodException | ClassCastException e) {
                line("failure", new Json().put("kind", "unsupported").put("message", e.toString()));
            } catch (Throwable t) {
                Throwable cause = t instanceof InvocationTargetException ? t.getCause() : t;
                line("failure", new Json().put("kind", "internal").put("message", cause.toString()));
            }
        }

        private void listThreads() throws Exception {
            Json end = null;
            for (Thread thread : threads()) {
                String[] name = thread.getName().split("-kafka-network-thread-", 2);
                boolean acceptor = thread.getName().contains("-kafka-socket-acceptor-");
                if (name.length < 2 && !acceptor) continue;
                Object task = Runtime.version().feature() >= 19 ? field(field(thread, "holder"), "task") : field(thread, "target");
                if (task == null || !thread.isAlive()) continue;
                if (acceptor) {
                    listener(task);
                    continue;
                }
                channels(task);
                if (end != null) continue;
                end = new Json().put("nodeId", Integer.valueOf(name[1].split("-")[0]))
                    .put("kafkaVersion", kafkaVersion(task.getClass().getClassLoader())).put("javaVersion", System.getProperty("java.version"));
            }
            if (end == null) line("failure", new Json().put("kind", "not-serving"));
            else line("end", end.put("incomplete", incomplete));
        }

        /** Returns null when the class has moved again: a listing does not depend on it. */
        private static Object kafkaVersion(ClassLoader kafka) {
            for (String name : List.of("utils.AppInfoParser", "utils.internals.AppInfoParser")) {
                try {
                    return method(kafka.loadClass("org.apache.kafka.common." + name), "getVersion").invoke(null);
                } catch (ReflectiveOperationException moved) {
                    // Try the next name.
                }
            }
            return null;
        }

        /** Unlike Thread.getAllStackTraces, this needs no safepoint. */
        private static Thread[] threads() {
            ThreadGroup root = Thread.currentThread().getThreadGroup();
            while (root.getParent() != null) root = root.getParent();
            for (int size = 512; ; size *= 2) {
                Thread[] threads = new Thread[size];
                int count = root.enumerate(threads);
                if (count < size) return Arrays.copyOf(threads, count);
            }
        }

        private void listener(Object acceptor) throws Exception {
            ServerSocketChannel socket = (ServerSocketChannel) field(acceptor, "serverChannel");
            if (socket == null || !socket.isOpen()) return;
            Object processor = call(field(acceptor, "processors"), "head");
            line("listener", new Json().put("name", call(field(processor, "listenerName"), "value"))
                .put("protocol", field(processor, "securityProtocol"))
                .put("address", address(socket.socket().getLocalSocketAddress()))
                .put("controller", is(call(field(processor, "apiVersionManager"), "listenerType"), "CONTROLLER")));
        }

        private void channels(Object processor) throws Exception {
            Object listener = call(field(processor, "listenerName"), "value"), protocol = field(processor, "securityProtocol");
            Object selector = field(processor, "selector");
            Set<Object> channels = Collections.newSetFromMap(new IdentityHashMap<>());
            copy((Map<?, ?>) field(selector, "channels"), channels);
            copy((Map<?, ?>) field(selector, "closingChannels"), channels);
            channels.remove(null);
            for (Object channel : channels) {
                Json row = new Json().put("listener", listener).put("protocol", protocol);
                if (describe(channel, row)) line("channel", row);
            }
        }

        /** A copy of a HashMap that another thread changes can throw, hold nulls or be short. */
        private void copy(Map<?, ?> table, Set<Object> to) throws InterruptedException {
            for (int attempt = 0; attempt < 200; attempt++) {
                if (attempt >= 20) Thread.sleep(1); // the owner may have lost its CPU in a resize
                try {
                    int size = table.size();
                    List<Object> values = Arrays.asList(table.values().toArray());
                    to.addAll(values);
                    if (values.size() == size && !values.contains(null)) return;
                } catch (RuntimeException changed) {
                    // Try again.
                }
            }
            incomplete = true;
        }

        /** Returns false for a channel whose socket is closed. */
        private boolean describe(Object channel, Json row) throws Exception {
            Object transport = field(channel, "transportLayer"), authenticator = field(channel, "authenticator");
            Object registry = field(channel, "metadataRegistry"), software = field(registry, "clientInformation");
            SocketChannel socket = (SocketChannel) field(transport, "socketChannel");
            try {
                row.put("local", address(socket.getLocalAddress())).put("remote", address(socket.getRemoteAddress()));
            } catch (IOException closed) {
                return false;
            }
            row.put("id", field(channel, "id"));
            if (software != null) {
                String name = (String) field(software, "softwareName"), version = (String) field(software, "softwareVersion");
                if (!name.equals("unknown") || !version.equals("unknown")) {
                    row.put("softwareName", cut(name, MAX_SOFTWARE)).put("softwareVersion", cut(version, MAX_SOFTWARE));
                }
            }
            String state = (Boolean) call(transport, "ready") ? identify(channel, transport, authenticator, row) : "handshaking";
            boolean failed = is(field(field(channel, "state"), "state"), "AUTHENTICATION_FAILED");
            row.put("state", failed || (Boolean) field(channel, "disconnected") ? "closing" : state);
            return socket.isOpen();
        }

        /** Adds TLS, SASL and the principal of a channel whose transport is ready, and returns its state. */
        private String identify(Object channel, Object transport, Object authenticator, Json row) throws Exception {
            boolean encrypted = !transport.getClass().getSimpleName().equals("PlaintextTransportLayer");
            ExtendedSSLSession session = encrypted ? tls(transport, row) : null;
            if (authenticator.getClass().getSimpleName().equals("SaslServerAuthenticator")) return sasl(channel, authenticator, row);
            if (encrypted && session == null) return "open";

            Object builder = field(authenticator, "principalBuilder");
            X509Certificate certificate = certificate(session);
            if (certificate == null) {
                if (isDefault(builder)) principal(row, "User:ANONYMOUS", "principal-builder");
            } else if (isDefault(builder)) {
                Principal subject = certificate.getSubjectX500Principal();
                List<Object> key = Arrays.asList(field(builder, "sslPrincipalMapper"), subject.getName());
                if (!mappedSubjects.containsKey(key)) mappedSubjects.put(key, map(builder, "applySslPrincipalMapper", subject));
                built(row, mappedSubjects.get(key));
            } else {
                principal(row, "User:" + certificate.getSubjectX500Principal().getName(), "certificate-subject");
            }
            return "open";
        }

        /** Returns null for an engine that is not the JDK's: it may use native memory that a close frees. */
        private static ExtendedSSLSession tls(Object transport, Json row) throws Exception {
            SSLEngine engine = (SSLEngine) field(transport, "sslEngine");
            if (!engine.getClass().getName().equals("sun.security.ssl.SSLEngineImpl")) {
                Object cipher = field(field(transport, "metadataRegistry"), "cipherInformation");
                if (cipher != null) row.put("tls", new Json().put("version", field(cipher, "protocol")).put("cipher", field(cipher, "cipher")));
                return null;
            }
            ExtendedSSLSession session = (ExtendedSSLSession) engine.getSession();
            Json tls = new Json().put("version", session.getProtocol()).put("cipher", session.getCipherSuite());
            for (SNIServerName name : session.getRequestedServerNames()) {
                if (name instanceof SNIHostName) tls.put("serverName", cut(((SNIHostName) name).getAsciiName(), MAX_SOFTWARE));
            }
            X509Certificate certificate = certificate(session);
            if (certificate != null) {
                tls.put("peerSubject", cut(certificate.getSubjectX500Principal().getName(), MAX_NAME))
                    .put("peerSerial", cut(certificate.getSerialNumber().toString(), MAX_SOFTWARE))
                    .put("peerNotAfter", certificate.getNotAfter().getTime());
            }
            row.put("tls", tls);
            return session;
        }

        private static X509Certificate certificate(ExtendedSSLSession session) {
            try {
                return session == null ? null : (X509Certificate) session.getPeerCertificates()[0];
            } catch (SSLPeerUnverifiedException none) {
                return null;
            }
        }

        private static String sasl(Object channel, Object authenticator, Json row) throws Exception {
            if (!is(field(authenticator, "saslState"), "COMPLETE")) {
                if ((Integer) field(channel, "successfulAuthentications") == 0) return "authenticating";
                Object previous = field(authenticator, "reauthInfo");
                row.put("saslMechanism", field(previous, "previousSaslMechanism"));
                built(row, field(previous, "previousKafkaPrincipal"));
                return "reauthenticating";
            }
            Object mechanism = field(authenticator, "saslMechanism"), server = field(authenticator, "saslServer");
            row.put("saslMechanism", mechanism);
            // Kafka 4.4 keeps the result of the builder, also of a custom one, from the first request on.
            if (findField(authenticator.getClass(), "principal") != null && built(row, field(authenticator, "principal"))) return "open";
            if (server == null || !KNOWN_SASL_SERVERS.contains(server.getClass().getName())) return "open";
            String name;
            try {
                name = ((javax.security.sasl.SaslServer) server).getAuthorizationID();
            } catch (RuntimeException disposed) {
                return "reauthenticating"; // or closed, which the caller finds
            }
            Object builder = field(authenticator, "principalBuilder");
            if (name == null) return "open";
            if (!isDefault(builder)) principal(row, "User:" + name, "sasl-name");
            else if ("GSSAPI".equals(mechanism)) built(row, map(builder, "applyKerberosShortNamer", name));
            else principal(row, "User:" + name, "principal-builder");
            return "open";
        }

        /** A subclass is custom. */
        private static boolean isDefault(Object builder) {
            return builder.getClass().getName().equals(SECURITY + "authenticator.DefaultKafkaPrincipalBuilder");
        }

        /** Applies the default builder's mapping rules, which are immutable. Returns null when no rule matches. */
        private static Object map(Object builder, String rules, Object name) throws Exception {
            try {
                return method(builder.getClass(), rules, name instanceof String ? String.class : Principal.class).invoke(builder, name);
            } catch (InvocationTargetException noRule) {
                return null;
            }
        }

        /** Adds a KafkaPrincipal, unless a subclass computes its type or name. */
        private static boolean built(Json row, Object principal) throws Exception {
            if (principal == null) return false;
            for (String getter : List.of("getPrincipalType", "getName")) {
                if (!method(principal.getClass(), getter).getDeclaringClass().getName().equals(SECURITY + "auth.KafkaPrincipal")) return false;
            }
            principal(row, call(principal, "getPrincipalType") + ":" + call(principal, "getName"), "principal-builder");
            return true;
        }

        /** A shortened principal would be another principal, so one that is too long stays unknown. */
        private static void principal(Json row, String principal, String source) {
            if (principal.length() <= MAX_NAME) row.put("principal", principal).put("principalSource", source);
        }

        private static String cut(String text, int max) {
            return text.length() <= max ? text : text.substring(0, max) + "...";
        }

        private static boolean is(Object constant, String name) {
            return constant != null && ((Enum<?>) constant).name().equals(name);
        }

        private static String address(SocketAddress address) {
            InetSocketAddress inet = (InetSocketAddress) address;
            String host = inet.getAddress().getHostAddress();
            if (host.indexOf('%') >= 0) host = host.substring(0, host.indexOf('%'));
            return (host.indexOf(':') >= 0 ? "[" + host + "]" : host) + ":" + inet.getPort();
        }

        private void line(String kind, Json value) throws IOException {
            out.append(new Json().put(kind, value).toString()).append('\n');
        }

        // Only the server's thread uses these. They are bounded by the classes that the code above reads.
        private static final Map<Class<?>, Map<String, Field>> FIELDS = new HashMap<>();
        private static final Map<List<Object>, Method> METHODS = new HashMap<>();

        private static Object field(Object object, String name) throws ReflectiveOperationException {
            Field field = findField(object.getClass(), name);
            if (field == null) throw new NoSuchFieldException(object.getClass().getName() + "." + name);
            return field.get(object);
        }

        private static Field findField(Class<?> type, String name) {
            if (type == null) return null;
            Map<String, Field> fields = FIELDS.get(type);
            if (fields == null) FIELDS.put(type, fields = new HashMap<>());
            if (!fields.containsKey(name)) {
                try {
                    Field field = type.getDeclaredField(name);
                    field.setAccessible(true);
                    fields.put(name, field);
                } catch (NoSuchFieldException inherited) {
                    fields.put(name, findField(type.getSuperclass(), name));
                }
            }
            return fields.get(name);
        }

        private static Object call(Object object, String name) throws ReflectiveOperationException {
            return method(object.getClass(), name).invoke(object);
        }

        /** Finds a public method without parameters, or any method of the class itself with them. */
        private static Method method(Class<?> type, String name, Class<?>... parameters) throws NoSuchMethodException {
            List<Object> key = List.of(type, name);
            Method method = METHODS.get(key);
            if (method == null) {
                method = parameters.length == 0 ? type.getMethod(name) : type.getDeclaredMethod(name, parameters);
                method.setAccessible(true);
                METHODS.put(key, method);
            }
            return method;
        }
    }

    /** A JSON object. Null values are left out. */
    static final class Json {
        private final StringBuilder members = new StringBuilder();

        Json put(String key, Object value) {
            if (value == null) return this;
            members.append(members.length() == 0 ? "\"" : ",\"").append(key).append("\":");
            if (value instanceof Json || value instanceof Number || value instanceof Boolean) {
                members.append(value);
                return this;
            }
            members.append('"');
            for (char c : value.toString().toCharArray()) {
                if (c < ' ') members.append(c < 16 ? "\\u000" : "\\u00").append(Integer.toHexString(c));
                else if (c == '"' || c == '\\') members.append('\\').append(c);
                else members.append(c);
            }
            members.append('"');
            return this;
        }

        @Override
        public String toString() {
            return "{" + members + "}";
        }
    }
}
