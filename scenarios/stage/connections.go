package stage

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// Connections returns the broker's connection list (ListClientConnections), without the stage's admin connections.
// Apache Kafka lacks that request, so Kafka's connections are read through a Java agent. Their connect times come from
// the kernel, and are 0 without eBPF. A build with KIP-1329 ([Product.WithKIPs]) gets the request if the spec [Needs]
// [Listing].
//
// In a cluster the list is that of one broker: see [Stage.AllConnections].
func (s *Stage) Connections(ctx context.Context) []admin.ClientConnection {
	GinkgoHelper()
	return s.ListWhere(ctx, admin.ListFilter{})
}

// AllConnections is like [Stage.Connections], but lists the connections of all the stage's brokers, which must be
// running.
func (s *Stage) AllConnections(ctx context.Context) []admin.ClientConnection {
	GinkgoHelper()
	var rows []admin.ClientConnection
	for _, b := range s.brokers {
		rows = append(rows, b.Connections(ctx)...)
	}
	return rows
}

// listWithAdmin is like [Stage.ListWhere], but includes the stage's admin connections.
func (s *Stage) listWithAdmin(ctx context.Context, f admin.ListFilter) []admin.ClientConnection {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	var rows []admin.ClientConnection
	var err error
	switch {
	case s.kafkaObserver == nil:
		f.Nodes = s.nodeFilter()
		rows, err = s.admin.ListClientConnections(ctx, f)
	case testsTargetsList():
		rows, err = s.requestTargetsList(ctx, f)
	default:
		rows, err = s.listKafkaConnections(ctx, f)
	}
	Expect(err).NotTo(HaveOccurred(), "ListClientConnections")
	return rows
}

// ListWhere is like [Stage.Connections], but returns only the connections that match f.
func (s *Stage) ListWhere(ctx context.Context, f admin.ListFilter) []admin.ClientConnection {
	GinkgoHelper()
	return slices.DeleteFunc(s.listWithAdmin(ctx, f), func(r admin.ClientConnection) bool {
		return isAdminAddress(r.ClientAddress)
	})
}

// Describe returns the broker's detailed connection list (DescribeConnections), without the stage's admin connections.
// For Apache Kafka, the rows have no client ID and the list is not paginated.
func (s *Stage) Describe(ctx context.Context, f admin.DescribeFilter) []admin.Connection {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	var rows []admin.Connection
	var err error
	if s.kafkaObserver != nil {
		rows, err = s.describeKafkaConnections(ctx, f)
	} else {
		f.Nodes = s.nodeFilter()
		rows, err = s.admin.DescribeConnections(ctx, f)
	}
	Expect(err).NotTo(HaveOccurred())
	return slices.DeleteFunc(rows, func(r admin.Connection) bool { return isAdminAddress(r.ClientAddress) })
}

// ClientConfigs returns the configurations that clients have pushed. The broker stores them if
// client.config.policy.class.name is "store".
func (s *Stage) ClientConfigs(
	ctx context.Context, f admin.ClientConfigsFilter,
) []protocol.DescribeClientConfigsResponseClient {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	f.Nodes = s.nodeFilter()
	responses, err := s.admin.DescribeClientConfigs(ctx, f)
	Expect(err).NotTo(HaveOccurred())
	Expect(responses).To(HaveLen(1), "responses to DescribeClientConfigs from %s", s.node.Name)
	return responses[0].Clients
}

// isAdminAddress reports whether address is in the stage's admin subnet.
func isAdminAddress(address string) bool {
	a, err := netip.ParseAddr(address)
	if err != nil {
		return false
	}
	return netip.MustParsePrefix(adminSubnetPrefix).Contains(a.Unmap()) ||
		netip.MustParsePrefix(adminSubnetPrefix6).Contains(a)
}

// Kernel returns the kernel's connection counts for the broker, along with the broker's own counts at that moment
// (DescribeKernel). Both include the stage's admin connections. For Apache Kafka, this process collects the kernel's
// counts, and the broker's own counts have only the fields Listed and Held.
func (s *Stage) Kernel(ctx context.Context) *protocol.DescribeKernelResponse {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	counts, err := s.describeKernel(ctx, admin.KernelFilter{Sources: true})
	Expect(err).NotTo(HaveOccurred())
	return counts
}

// errNoResponse is returned for a broker that is stopped, frozen or does not respond.
var errNoResponse = errors.New("the broker did not respond")

// TryKernel is like [Stage.Kernel], but returns an error instead of failing the spec, and does not request the counts
// per client address. Use it while the broker may be down.
func (s *Stage) TryKernel(ctx context.Context) (*protocol.DescribeKernelResponse, error) {
	return s.describeKernel(ctx, admin.KernelFilter{})
}

// describeKernel returns this broker's DescribeKernel response. For Apache Kafka, it builds the response in this
// process, and ignores f.
func (s *Stage) describeKernel(ctx context.Context, f admin.KernelFilter) (*protocol.DescribeKernelResponse, error) {
	if s.kafkaObserver != nil {
		return s.describeKafkaKernel(ctx)
	}
	f.Nodes = s.nodeFilter()
	responses, err := s.admin.DescribeKernel(ctx, f)
	if err != nil {
		return nil, err
	}
	if len(responses) != 1 {
		return nil, errNoResponse
	}
	return responses[0], nil
}

// KernelExact reports whether the kernel's counts for the broker are exact. If they are not, it notes in the report
// that they were not checked.
func (s *Stage) KernelExact(ctx context.Context) bool {
	GinkgoHelper()
	counts := s.Kernel(ctx)
	if counts.Exactness != "exact" {
		report.Attach(report.Unchecked(fmt.Sprintf("kernel counts (%s): %s", counts.Exactness, counts.Why)))
	}
	return counts.Exactness == "exact"
}

// NeedKernel skips the spec, with the reason, unless the kernel's counts for the broker are exact.
func (s *Stage) NeedKernel(ctx context.Context) {
	GinkgoHelper()
	if counts := s.Kernel(ctx); counts.Exactness != "exact" {
		skipForAccounting(ctx, fmt.Sprintf("kernel accounting is not exact: %s (%s): %s",
			counts.Exactness, counts.Mode, counts.Why))
	}
}

// Port returns the kernel's and the broker's counts for one listener.
func (s *Stage) Port(ctx context.Context, listener string) protocol.DescribeKernelResponsePort {
	GinkgoHelper()
	ports := s.Kernel(ctx).Ports
	i := slices.IndexFunc(ports, func(p protocol.DescribeKernelResponsePort) bool {
		return strings.EqualFold(p.ListenerName, listener)
	})
	found := i >= 0
	Expect(found).To(BeTrue(), "whether the kernel counts the connections of listener %s", listener)
	return ports[i]
}

// KernelByClient returns the kernel's count of established connections for each client address, without the stage's
// admin connections.
func (s *Stage) KernelByClient(ctx context.Context) map[netip.Addr]int64 {
	GinkgoHelper()
	counts := map[netip.Addr]int64{}
	ports := s.Kernel(ctx).Ports
	for i := range ports {
		for _, source := range ports[i].Sources {
			a, err := netip.ParseAddr(source.Address)
			Expect(err).NotTo(HaveOccurred())
			if source.Count != 0 && !isAdminAddress(source.Address) {
				counts[a] += source.Count
			}
		}
	}
	return counts
}

// CountByClient returns the number of records for each client address, for comparison with [Stage.KernelByClient].
func CountByClient(records []fleet.Record) map[netip.Addr]int64 {
	counts := map[netip.Addr]int64{}
	for i := range records {
		counts[records[i].Local.Addr()]++
	}
	return counts
}

// Own returns the number of the stage's own admin connections on a listener.
func (s *Stage) Own(ctx context.Context, listener string) int64 {
	GinkgoHelper()
	rows := s.listWithAdmin(ctx, admin.ListFilter{})
	n := int64(0)
	for i := range rows {
		if isAdminAddress(rows[i].ClientAddress) && strings.EqualFold(rows[i].ListenerName, listener) {
			n++
		}
	}
	return n
}

// OwnAddresses returns the source addresses of the stage's own admin connections, as the broker sees them.
func (s *Stage) OwnAddresses(ctx context.Context) []string {
	GinkgoHelper()
	rows := s.listWithAdmin(ctx, admin.ListFilter{})
	var addresses []string
	for i := range rows {
		if a := rows[i].ClientAddress; isAdminAddress(a) && !slices.Contains(addresses, a) {
			addresses = append(addresses, a)
		}
	}
	return addresses
}

// Metrics scrapes the broker's HTTP metrics. The keys are the series' names with their labels, exactly as the broker
// prints them. Apache Kafka has no such endpoint, so a spec that calls this method must declare
// stage.Needs(stage.Metrics), or test for the feature with [Has].
func (s *Stage) Metrics(ctx context.Context) map[string]float64 {
	GinkgoHelper()
	ctx, cancel := withGrace(ctx)
	defer cancel()
	transport := &http.Transport{DialContext: s.adminSubnet.Dialer(netip.Addr{}), DisableKeepAlives: true}
	defer transport.CloseIdleConnections()
	url := fmt.Sprintf("http://%s:%d/metrics", s.node.Name, metricsPort)
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url, http.NoBody)
	Expect(err).NotTo(HaveOccurred())
	resp, err := (&http.Client{Transport: transport}).Do(req)
	Expect(err).NotTo(HaveOccurred())
	defer func() { _ = resp.Body.Close() }()
	Expect(resp).To(HaveHTTPStatus(http.StatusOK), "response to GET %s", url)
	series := map[string]float64{}
	for lines := bufio.NewScanner(resp.Body); lines.Scan(); {
		line := lines.Text()
		name, value, ok := strings.CutLast(line, " ")
		if strings.HasPrefix(line, "#") || !ok {
			continue
		}
		if v, err := strconv.ParseFloat(value, 64); err == nil {
			series[name] = v
		}
	}
	return series
}

// closedMetric is the counter of closed connections, labelled by listener and reason.
const closedMetric = "brokerlab_connections_closed_total"

// Closed returns the number of closed connections for each close reason, summed over all listeners. It reads
// [Stage.Metrics].
func (s *Stage) Closed(ctx context.Context) map[string]int {
	GinkgoHelper()
	reasons := map[string]int{}
	for series, v := range s.Metrics(ctx) {
		if !strings.HasPrefix(series, closedMetric+"{") || v == 0 {
			continue
		}
		_, afterLabel, _ := strings.Cut(series, `reason="`)
		reason, _, _ := strings.Cut(afterLabel, `"`)
		reasons[reason] += int(v)
	}
	return reasons
}
