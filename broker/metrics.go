package broker

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/netip"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"golang.org/x/sys/unix"

	"github.com/brokerlab/brokerlab/broker/internal/api"
	"github.com/brokerlab/brokerlab/broker/internal/network"
)

// metricsServer is the HTTP server of metrics.listener. It serves only /metrics, for Prometheus, and /healthz.
type metricsServer struct {
	http   http.Server
	socket net.Listener
	bound  netip.AddrPort
	done   chan struct{} // closed when the server has stopped; nil before start is called
	log    *slog.Logger
}

// listenMetrics binds the metrics listener and sets up its HTTP handlers. The query /metrics?only=connection_count
// returns just the listeners' connection counts, and only=listeners their other counters too. Requests are not served
// until [metricsServer.start] is called.
func listenMetrics(ctx context.Context, address string, b *Broker) (*metricsServer, error) {
	var lc net.ListenConfig
	socket, err := lc.Listen(ctx, "tcp", address)
	if err != nil {
		return nil, fmt.Errorf("metrics.listener: %w", err)
	}
	registry := prometheus.NewRegistry()
	allCollectors := append(b.api.Collectors(),
		&collector{broker: b},
		collectors.NewGoCollector(),
		collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}),
	)
	for _, c := range allCollectors {
		if err := registry.Register(c); err != nil {
			return nil, errors.Join(fmt.Errorf("register metrics: %w", err), socket.Close())
		}
	}
	mux := http.NewServeMux()
	options := promhttp.HandlerOpts{MaxRequestsInFlight: 4, Timeout: 10 * time.Second}
	fullHandler := promhttp.HandlerFor(withAliases(registry), options)
	partHandlers := map[string]http.Handler{
		"connection_count": promhttp.HandlerFor(b.listenerRegistry(collectConnectionCount), options),
		"listeners":        promhttp.HandlerFor(b.listenerRegistry(collectListenerMetrics), options),
	}
	mux.HandleFunc("GET /metrics", func(w http.ResponseWriter, r *http.Request) {
		if handler, ok := partHandlers[r.URL.Query().Get("only")]; ok {
			handler.ServeHTTP(w, r)
			return
		}
		fullHandler.ServeHTTP(w, r)
	})
	mux.HandleFunc("GET /healthz", b.healthz)
	m := &metricsServer{socket: socket, log: b.log}
	if a, ok := socket.Addr().(*net.TCPAddr); ok {
		m.bound = a.AddrPort()
	}
	m.http = http.Server{
		Handler: mux, ReadHeaderTimeout: 5 * time.Second, ReadTimeout: 10 * time.Second, WriteTimeout: 20 * time.Second,
		IdleTimeout: time.Minute, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(b.log.Handler(), slog.LevelDebug),
	}
	return m, nil
}

// start serves HTTP requests in the background.
func (m *metricsServer) start() {
	m.done = make(chan struct{})
	go func() {
		defer close(m.done)
		if err := m.http.Serve(m.socket); !errors.Is(err, http.ErrServerClosed) {
			m.log.Error("metrics.listener stopped", slog.Any("error", err))
		}
	}()
}

// close stops the server. Running requests get at most a second to finish, and then their connections are closed.
func (m *metricsServer) close(ctx context.Context) error {
	if m.done == nil {
		return m.socket.Close()
	}
	shutdownCtx, cancel := context.WithTimeout(ctx, time.Second)
	defer cancel()
	if err := m.http.Shutdown(shutdownCtx); err != nil {
		err = m.http.Close()
		<-m.done
		return err
	}
	<-m.done
	return nil
}

// healthz handles /healthz. It responds with 200 while the broker serves clients, and with 503 and the reason
// otherwise.
func (b *Broker) healthz(w http.ResponseWriter, _ *http.Request) {
	select {
	case <-b.ready:
	default:
		http.Error(w, "starting", http.StatusServiceUnavailable)
		return
	}
	select {
	case <-b.meta.Failed():
		http.Error(w, "cannot follow the metadata log", http.StatusServiceUnavailable)
	case <-b.stop:
		http.Error(w, "shutting down", http.StatusServiceUnavailable)
	default:
		if b.meta.Fenced() {
			http.Error(w, "fenced from its cluster", http.StatusServiceUnavailable)
			return
		}
		_, _ = w.Write([]byte("ok\n")) // a write error only means that the client has disconnected
	}
}

// collector is a Prometheus collector that reads the broker's counters at each scrape.
type collector struct {
	broker *Broker
	only   listenerCollector // if set, a scrape returns only its series, for each listener
}

// listenerCollector sends some series of one listener.
type listenerCollector func(chan<- prometheus.Metric, *network.ListenerCounts)

// Describe sends no descriptors, which makes this an unchecked collector, because the set of series depends on the
// current listeners.
func (*collector) Describe(chan<- *prometheus.Desc) {}

// Collect sends the current value of every series, or of those that c.only selects.
func (c *collector) Collect(out chan<- prometheus.Metric) {
	b := c.broker
	counts := b.network.Counts()
	if c.only != nil {
		for i := range counts {
			c.only(out, &counts[i])
		}
		return
	}
	for i := range counts {
		collectListenerMetrics(out, &counts[i])
		collectAuthenticationMetrics(out, &counts[i], b.api.Authentications(counts[i].Listener.Name))
		collectAdmissionMetrics(out, &counts[i])
	}
	collectIdleMetrics(out, counts)
	collectLimitMetrics(out, b.connectionQuotas)
	b.collectClientQuotaMetrics(out)
	collectSoftwareMetrics(out, b.network)
	b.collectClusterMetrics(out)
	queuedRequests, busyWorkers, workers := b.api.Load()
	gauge(out, "kafka_network_requestchannel_requestqueuesize_value",
		"Requests waiting for an I/O thread.", float64(queuedRequests))
	gauge(out, "brokerlab_io_threads_busy",
		"I/O threads handling a request; a request that waits for the engine holds none.", float64(busyWorkers))
	gauge(out, "brokerlab_io_threads", "num.io.threads.", float64(workers))
	gauge(out, "brokerlab_start_time_seconds",
		"Broker start time, in Unix seconds.", float64(b.created.UnixMilli())/1000)
	var descriptorLimit unix.Rlimit
	if unix.Getrlimit(unix.RLIMIT_NOFILE, &descriptorLimit) == nil {
		gauge(out, "brokerlab_file_descriptors_limit",
			"File descriptor limit of the process.", float64(descriptorLimit.Cur))
	}
	if b.kernel != nil {
		b.collectKernelMetrics(out)
	}
}

// gauge sends one gauge sample to the out channel. The labels are alternating names and values.
func gauge(out chan<- prometheus.Metric, name, help string, value float64, labels ...string) {
	sendMetric(out, prometheus.GaugeValue, name, help, value, labels...)
}

// counter sends one counter sample to the out channel. The labels are alternating names and values.
func counter(out chan<- prometheus.Metric, name, help string, value float64, labels ...string) {
	sendMetric(out, prometheus.CounterValue, name, help, value, labels...)
}

// sendMetric sends one sample to the out channel. The labels are alternating names and values. If the sample is
// invalid, it sends a metric that makes the scrape report the error.
func sendMetric(
	out chan<- prometheus.Metric, kind prometheus.ValueType, name, help string, value float64, labels ...string,
) {
	names, values := make([]string, 0, len(labels)/2), make([]string, 0, len(labels)/2)
	for i := 0; i+1 < len(labels); i += 2 {
		names = append(names, labels[i])
		values = append(values, labels[i+1])
	}
	m, err := prometheus.NewConstMetric(prometheus.NewDesc(name, help, names, nil), kind, value, values...)
	if err != nil {
		m = prometheus.NewInvalidMetric(prometheus.NewDesc(name, help, nil, nil), err)
	}
	out <- m
}

// listenerRegistry returns a registry with only the series that collect sends for each listener. Unlike a full scrape,
// it does not iterate over the connections.
func (b *Broker) listenerRegistry(collect listenerCollector) *prometheus.Registry {
	registry := prometheus.NewRegistry()
	registry.MustRegister(&collector{broker: b, only: collect})
	return registry
}

// collectConnectionCount sends the number of open connections of one listener.
func collectConnectionCount(out chan<- prometheus.Metric, counts *network.ListenerCounts) {
	gauge(out, "kafka_server_socket_server_metrics_connection_count",
		"Open connections.", float64(counts.Established), "listener", counts.Listener.Name)
}

// collectListenerMetrics sends one listener's counts of connections, bytes and TLS handshakes.
func collectListenerMetrics(out chan<- prometheus.Metric, counts *network.ListenerCounts) {
	labels := []string{"listener", counts.Listener.Name}
	for _, reason := range network.Reasons() {
		counter(out, "brokerlab_connections_closed_total", "Closed connections, by reason.",
			float64(counts.Closed[reason]), append(labels, "reason", reason.String())...)
	}
	collectConnectionCount(out, counts)
	counter(out, "kafka_server_socket_server_metrics_connection_creation_total",
		"Admitted connections.", float64(counts.Admitted), labels...)
	counter(out, "kafka_server_socket_server_metrics_connection_close_total",
		"Admitted connections that have closed.", float64(counts.Ended), labels...)
	counter(out, "kafka_server_socket_server_metrics_incoming_byte_total",
		"Bytes read from clients, ciphertext over TLS.", float64(counts.BytesIn), labels...)
	counter(out, "kafka_server_socket_server_metrics_outgoing_byte_total",
		"Bytes written to clients, ciphertext over TLS.", float64(counts.BytesOut), labels...)
	counter(out, "kafka_network_socketserver_expiredconnectionskilledcount_value",
		"Connections closed because their SASL session had expired.",
		float64(counts.Closed[network.ReasonSessionExpired]), labels...)
	gauge(out, "brokerlab_connections_handshaking",
		"Connections in a TLS handshake.", float64(counts.Handshaking), labels...)
	gauge(out, "brokerlab_connections_queued", "Accepted sockets that no network thread has registered yet.",
		float64(counts.Queued), labels...)
	gauge(out, "brokerlab_connections_held",
		"Accepted sockets that the acceptor holds.", float64(counts.Held), labels...)
	counter(out, "brokerlab_connections_refused_total",
		"Accepted sockets refused by a limit.", float64(counts.Refused), labels...)
	counter(out, "brokerlab_accept_pauses_total",
		"Pauses in accepting because file descriptors ran out.", float64(counts.FilePauses), labels...)
	counter(out, "brokerlab_tls_handshakes_total", "Finished TLS handshakes, by result.", float64(counts.Handshakes),
		append(labels, "result", "success")...)
	counter(out, "brokerlab_tls_handshakes_total", "Finished TLS handshakes, by result.",
		float64(counts.HandshakeFailures), append(labels, "result", "failure")...)
}

// collectAuthenticationMetrics sends a listener's authentication counters. As in Kafka, a completed handshake counts as
// a successful authentication on an SSL listener, and a failed handshake counts as a failed authentication on any TLS
// listener.
func collectAuthenticationMetrics(
	out chan<- prometheus.Metric, counts *network.ListenerCounts, saslCounts api.Authentications,
) {
	succeeded := saslCounts.Succeeded
	failed := saslCounts.Failed + counts.HandshakeFailures + counts.Closed[network.ReasonPlaintextOnTLS]
	if counts.Listener.Protocol == network.SSL {
		succeeded = counts.Handshakes
	}
	labels := []string{"listener", counts.Listener.Name}
	counter(out, "kafka_server_socket_server_metrics_successful_authentication_total",
		"Successful authentications: SASL, or the TLS handshake on an SSL listener.", float64(succeeded), labels...)
	counter(out, "kafka_server_socket_server_metrics_successful_reauthentication_total",
		"Successful SASL re-authentications.", float64(saslCounts.ReauthSucceeded), labels...)
	counter(out, "kafka_server_socket_server_metrics_failed_authentication_total",
		"Failed SASL authentications and TLS handshakes.", float64(failed), labels...)
	counter(out, "kafka_server_socket_server_metrics_failed_reauthentication_total",
		"Failed SASL re-authentications.", float64(saslCounts.ReauthFailed), labels...)
}

// collectIdleMetrics sends the idle fraction of each network thread, and their average.
func collectIdleMetrics(out chan<- prometheus.Metric, counts []network.ListenerCounts) {
	threads := 0
	idleSum := 0.0
	for i := range counts {
		for _, loop := range counts[i].Loops {
			gauge(out, "kafka_network_processor_idlepercent_value",
				"Fraction of the last 30 to 60 seconds that a network thread was idle, 0 to 1.", loop.Idle,
				"networkprocessor", strconv.Itoa(int(loop.Processor)))
			idleSum += loop.Idle
			threads++
		}
	}
	if threads > 0 {
		gauge(out, "kafka_network_socketserver_networkprocessoravgidlepercent_value",
			"Average idle fraction of all network threads, 0 to 1.", idleSum/float64(threads))
	}
}

// collectKernelMetrics sends the kernel's counts, together with brokerlab_kernel_info, which gives their source and
// accuracy.
func (b *Broker) collectKernelMetrics(out chan<- prometheus.Metric) {
	ctx, cancel := context.WithTimeout(context.Background(), 5*time.Second)
	defer cancel()
	adapter := kernelAdapter{source: b.kernel, listenerNames: b.listenerNames}
	report, err := adapter.namedReport(ctx)
	if err != nil {
		report = KernelReport{Mode: KernelModeOff, Exactness: KernelUnavailable, Why: err.Error()}
	}
	gauge(out, "brokerlab_kernel_info", "Source and exactness of the kernel counts; always 1.", 1, "mode", report.Mode,
		"exactness", report.Exactness, "why", report.Why)
	for i := range report.Ports {
		collectKernelPortMetrics(out, &report.Ports[i])
		if report.Mode == KernelModeFull {
			collectKernelServedMetrics(out, &report.Ports[i])
		}
	}
	if report.Mode == KernelModeFull {
		gauge(out, "brokerlab_kernel_group_served",
			"Served connections on all listeners: the broker has sent data and has not closed them.",
			float64(report.Group.Served))
		gauge(out, "brokerlab_kernel_group_served_max",
			"High-water mark of served connections.", float64(report.Group.ServedMax))
		gauge(out, "brokerlab_kernel_group_served_tls",
			"Served connections that use TLS.", float64(report.Group.ServedTLS))
		gauge(out, "brokerlab_kernel_group_served_tls_max",
			"High-water mark of served TLS connections.", float64(report.Group.ServedTLSMax))
	}
	for cause, n := range report.Lost {
		counter(out, "brokerlab_kernel_lost_total", "Events that kernel accounting missed, by cause.", float64(n),
			"cause", cause)
	}
}

// collectKernelPortMetrics sends the kernel's counts of one port, except for served connections.
func collectKernelPortMetrics(out chan<- prometheus.Metric, p *KernelPort) {
	labels := []string{"listener", p.Listener, "port", strconv.Itoa(int(p.Port))}
	for _, byProtocol := range []struct {
		name string
		n    int64
	}{{"tls", p.TLS}, {"plaintext", p.Plaintext}, {"undecided", p.Undecided}, {"unknown", p.Unknown}} {
		gauge(out, "brokerlab_kernel_connections", "Established server sockets, by the protocol of their first bytes.",
			float64(byProtocol.n), append(labels, "protocol", byProtocol.name)...)
	}
	gauge(out, "brokerlab_kernel_established", "Established server sockets.", float64(p.Established), labels...)
	counter(out, "brokerlab_kernel_opened_total",
		"Connections established since counting began.", float64(p.Opened), labels...)
	counter(out, "brokerlab_kernel_closed_total",
		"Connections closed since counting began.", float64(p.Closed), labels...)
	gauge(out, "brokerlab_kernel_seeded", "Connections that existed when counting began.", float64(p.Seeded), labels...)
	counter(out, "brokerlab_kernel_received_bytes_total",
		"Bytes from clients, ciphertext over TLS; the end of a stream counts as one.", float64(p.BytesIn), labels...)
	counter(out, "brokerlab_kernel_sent_bytes_total",
		"Bytes that clients acknowledged, ciphertext over TLS; the end of a stream counts as one.",
		float64(p.BytesOut), labels...)
	gauge(out, "brokerlab_kernel_accept_queue",
		"Established connections in the accept queue.", float64(p.AcceptQueue), labels...)
	gauge(out, "brokerlab_kernel_closing", "Connections that the broker has closed but TCP has not yet ended.",
		float64(p.Closing), labels...)
	gauge(out, "brokerlab_kernel_accept_backlog", "Capacity of the accept queue.", float64(p.Backlog), labels...)
	counter(out, "brokerlab_kernel_accept_overflows_total",
		"Upper bound of the connection attempts that found the accept queue full.", float64(p.Overflows), labels...)
}

// collectKernelServedMetrics sends a port's counts of served connections, which only the eBPF programs can measure.
func collectKernelServedMetrics(out chan<- prometheus.Metric, p *KernelPort) {
	labels := []string{"listener", p.Listener, "port", strconv.Itoa(int(p.Port))}
	gauge(out, "brokerlab_kernel_served", "Served connections: the broker has sent data and has not closed them.",
		float64(p.Served), labels...)
	gauge(out, "brokerlab_kernel_served_max", "High-water mark of served connections.", float64(p.ServedMax), labels...)
	gauge(out, "brokerlab_kernel_served_tls", "Served connections that use TLS.", float64(p.ServedTLS), labels...)
	gauge(out, "brokerlab_kernel_served_tls_max",
		"High-water mark of served TLS connections.", float64(p.ServedTLSMax), labels...)
	counter(out, "brokerlab_kernel_served_total",
		"Connections on which the broker has ever sent data.", float64(p.ServedTotal), labels...)
}
