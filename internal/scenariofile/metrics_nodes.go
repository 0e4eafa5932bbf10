package scenariofile

import (
	"bufio"
	"cmp"
	"context"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/condition"
	"github.com/brokerlab/brokerlab/internal/kernel/proc"
	"github.com/brokerlab/brokerlab/internal/scenariofile/plan"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	servedMaxMetric   = "kernel.served.max"
	overflowsMetric   = "kernel.overflows"
	establishedMetric = "kernel.established"
)

// observeNodes reads a broker or kernel metric, summed over the brokers that the condition is about.
func (r *run) observeNodes(ctx context.Context, c *topology.Check) condition.Observation {
	if o, ok := r.observeSubnet(ctx, c); ok {
		return o
	}
	if c.Metric.Name == plan.MismatchesMetric {
		return r.observeMismatches(ctx, c)
	}
	brokers := plan.Selected(r.lab, c)
	running := slices.ContainsFunc(brokers, func(n *topology.Node) bool { return !r.stopped[n.Name] })
	if !running && (c.Metric.Name == servedMaxMetric || c.Metric.Name == overflowsMetric) {
		return condition.Unavailable("the broker is stopped")
	}
	sum, highest := r.sumNodes(ctx, brokers, c.Metric.Name)
	if c.Metric.Name == servedMaxMetric && sum.Low > highest { // the brokers may have had their peaks at different times
		now, _ := r.sumNodes(ctx, brokers, "kernel.served")
		sum.Low = min(sum.Low, max(highest, now.Low))
		if sum.Low < sum.High {
			sum.Note += ", at most the sum of the brokers' peaks; a node prefix selects one"
		}
	}
	return sum
}

// sumNodes adds a metric over brokers. highest is the largest value that one of them is known to have.
func (r *run) sumNodes(ctx context.Context, brokers []*topology.Node, metric string) (sum condition.Observation, highest float64) {
	sum = condition.Exactly(0, "")
	for _, n := range brokers {
		o := r.observeNode(ctx, n, metric)
		if !o.Measured {
			return condition.Unavailable(n.Name + ": " + o.Note), 0
		}
		if sum.Low == sum.High { // the note of a bound stays
			sum.Note = o.Note
		}
		sum.Low, sum.High, highest = sum.Low+o.Low, sum.High+o.High, max(highest, o.Low)
	}
	return sum, highest
}

func (r *run) observeNode(ctx context.Context, n *topology.Node, metric string) condition.Observation {
	read, source := r.connections, "the broker's connection table"
	switch {
	case strings.HasPrefix(metric, "kernel."):
		return r.kernels[n.Name].observe(ctx, metric)
	case r.stopped[n.Name]:
		return condition.Unavailable("the broker is stopped; a node prefix selects one that runs")
	case metric == "broker.rss":
		read, source = r.rss, "the broker's process"
	}
	v, err := read(ctx, n)
	if err != nil {
		return condition.Unavailable(err.Error())
	}
	return condition.Exactly(v, source)
}

func (r *run) pid(ctx context.Context, name string) (int, error) {
	node, err := r.live.Node(name)
	if err != nil {
		return 0, err
	}
	status, err := node.Status(ctx)
	if err == nil && status.PID == 0 {
		err = fmt.Errorf("node %s is not running: %s", name, status.Reason)
	}
	return status.PID, err
}

func (r *run) rss(ctx context.Context, n *topology.Node) (float64, error) {
	pid, err := r.pid(ctx, n.Name)
	if err != nil {
		return 0, err
	}
	memory, err := proc.PID(pid).Memory()
	return float64(memory.Resident), err
}

func (r *run) connections(ctx context.Context, n *topology.Node) (total float64, err error) {
	slots, err := r.slots(ctx, n)
	for _, slot := range slots {
		total += float64(slot.Listed)
	}
	return total, err
}

// slots reads the size of the broker's connection table by listener from its metrics, which takes no Kafka connection.
func (r *run) slots(ctx context.Context, n *topology.Node) (map[string]protocol.DescribeKernelResponseBroker, error) {
	counts, err := r.scrape(ctx, n, "?only=connection_count", "kafka_server_socket_server_metrics_connection_count")
	if err != nil {
		return nil, err
	}
	delete(counts, plan.RunnerListener)
	slots := map[string]protocol.DescribeKernelResponseBroker{}
	for listener, count := range counts {
		slots[listener] = protocol.DescribeKernelResponseBroker{Listed: count}
	}
	return slots, nil
}

// scrape reads one of the broker's metrics by listener.
func (r *run) scrape(ctx context.Context, n *topology.Node, query, metric string) (map[string]int64, error) {
	if r.isPaused(n.Name) {
		return nil, errPaused
	}
	subnet, err := r.live.Subnet(plan.RunnerName)
	if err != nil {
		return nil, err
	}
	_, port, err := net.SplitHostPort(n.Config[plan.MetricsKey])
	if err != nil {
		return nil, err
	}
	from, to := r.plan.Runner.Route(r.located(n.Name))
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+net.JoinHostPort(to.String(), port)+"/metrics"+query, http.NoBody)
	if err != nil {
		return nil, err
	}
	client := http.Client{Timeout: 10 * time.Second, Transport: &http.Transport{DialContext: subnet.Dialer(from), DisableKeepAlives: true}}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close() //nolint:errcheck // only read
	series := metric + `{listener="`
	counts := map[string]int64{}
	lines := bufio.NewScanner(resp.Body)
	for lines.Scan() {
		labels, value, _ := strings.Cut(lines.Text(), `"} `)
		listener, isCount := strings.CutPrefix(labels, series)
		if v, notNumber := strconv.ParseFloat(value, 64); notNumber == nil && isCount {
			counts[listener] = int64(v)
		}
	}
	if len(counts) == 0 {
		return nil, cmp.Or(lines.Err(), fmt.Errorf("its metrics have no %s", metric))
	}
	return counts, lines.Err()
}
