package brokerlab;

import java.net.*;
import java.util.*;
import java.util.concurrent.*;
import java.util.concurrent.atomic.AtomicBoolean;
import org.apache.kafka.common.metrics.*;
import org.slf4j.*;

/**
 * Pushes a client's configuration (KIP-1324) when the client's constructor registers its first metric. Before that, another reporter
 * can fail, and Kafka would not close this one. This class uses only public API, so that it still loads when an internal class has moved.
 */
public final class ConfigPush implements MetricsReporter {
    static final Logger LOG = LoggerFactory.getLogger(ConfigPush.class);
    private Map<String, ?> configs;
    private final AtomicBoolean started = new AtomicBoolean();
    private volatile Runnable logout = () -> {};

    /** A failure whose message holds no secret. */
    @SuppressWarnings("serial")
    static final class Failure extends Exception {
        Failure(String message) {
            super(message);
        }
    }

    @Override
    public void metricChange(KafkaMetric metric) {
        if (started.getAndSet(true)) return;
        long start = System.nanoTime();
        Object id = configs.get("client.id");
        try {
            Client client = new Client(configs);
            List<?> entries = client.pushes() ? client.entries() : List.of();
            if (entries.isEmpty()) return;
            Exchange exchange = new Exchange(client, entries); // on another thread, the login could deadlock with the application
            logout = exchange.builder::close; // until then, the client shares the login
            if (!push(client, exchange)) LOG.info("[clientId={}] Nothing is pushed: {}", id, notOffered(client));
            else LOG.info("[clientId={}] Pushed {} configs in {} ms", id, entries.size(), (System.nanoTime() - start) / 1_000_000);
        } catch (Throwable e) {
            for (int depth = 0; e.getCause() != null && depth < 20; depth++) e = e.getCause();
            LOG.warn("[clientId={}] The configuration push failed: {}", id, describe(e));
            // The login took the flag, and JAAS keeps only text. A Failure can quote the broker.
            if (!(e instanceof Failure) && e.toString().contains("InterruptedException")) Thread.currentThread().interrupt();
        }
    }

    private static String notOffered(Client client) {
        String text = "the broker does not offer PushConfig";
        if (client.namedApiKey != null) return text + " with API key " + client.namedApiKey;
        return text + ", or is not brokerlab's and " + Client.API_KEY + " is not set";
    }

    /**
     * Runs the exchange on its own thread, because DNS can block. That thread is never interrupted: an interrupt can close
     * a file that the application's class loader or logger uses.
     */
    private static boolean push(Client client, Exchange exchange) throws Exception {
        long start = System.nanoTime(), timeout = TimeUnit.MILLISECONDS.toNanos(client.timeoutMs);
        long timeToClose = Math.min(timeout / 5, TimeUnit.MILLISECONDS.toNanos(200));
        FutureTask<Boolean> task = new FutureTask<>(() -> exchange.push(start + timeout - timeToClose));
        Thread worker = new Thread(task, "brokerlab-config-push");
        worker.setDaemon(true);
        worker.start();
        boolean interrupted = false;
        while (worker.isAlive() && System.nanoTime() - start < timeout) {
            try {
                TimeUnit.NANOSECONDS.timedJoin(worker, timeout - (System.nanoTime() - start));
            } catch (InterruptedException e) {
                interrupted = true;
            }
        }
        if (interrupted) Thread.currentThread().interrupt();
        if (!task.isDone()) throw client.timedOut();
        return task.get();
    }

    /** Most messages are left out, since they can quote a secret, as those of the JAAS parser do. */
    static String describe(Throwable e) {
        if (e instanceof java.io.EOFException) return "the broker closed the connection; check security.protocol and connection limits";
        boolean safe = e instanceof LinkageError || e instanceof ReflectiveOperationException
            || e instanceof SocketException || e instanceof SocketTimeoutException || e instanceof UnknownHostException;
        return (e instanceof Failure ? e.getMessage() : safe ? e.toString() : e.getClass().getName()).replaceAll("[\\p{Cc}\\p{Zl}\\p{Zp}]", " ");
    }

    @Override public void configure(Map<String, ?> configs) { this.configs = configs; }
    @Override public void init(List<KafkaMetric> metrics) {}
    @Override public void metricRemoval(KafkaMetric metric) {}
    @Override public void close() { logout.run(); } // also called by a constructor that fails
}
