package labtest_test

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/scenarios/labtest"
)

// pause freezes a broker. The kernel still accepts its connections, so only a handshake or a request waits.
func pause(t *testing.T, lab *labtest.Lab, name string) {
	t.Helper()
	node, err := lab.Node(name)
	if err == nil {
		err = node.Pause(t.Context())
	}
	if err != nil {
		t.Fatal(err)
	}
}

// cut drops the packets between a broker and the office.
func cut(t *testing.T, lab *labtest.Lab, name string) {
	t.Helper()
	if err := lab.Cut(t.Context(), name, "office"); err != nil {
		t.Fatal(err)
	}
}

func TestADialEndsAfterItsTimeout(t *testing.T) {
	t.Parallel()
	needLabs(t)
	lab := labtest.Start(t, `
		nodes: {paused: {kind: broker, cluster: c}, unreachable: {kind: broker, cluster: c}, engine: {kind: engine, cluster: c}}
		subnets: {office: {cidr: 10.20.0.0/24}}`)
	pause(t, lab, "paused")
	cut(t, lab, "unreachable")
	type dialCase struct {
		method, listener, address string
		timeout, want             time.Duration
	}
	type result struct {
		dialCase

		err  error
		took time.Duration
	}
	cases := []dialCase{
		{"Dial", "SSL", "unreachable:9093", 0, 30 * time.Second},
		{"Dial", "SSL", "unreachable:9093", time.Second, time.Second},
		{"DialContext", "SSL", "unreachable:9093", time.Second, time.Second},
		{"DialTLSContext", "PLAINTEXT", "unreachable:9092", 0, 10 * time.Second},
		{"DialTLSContext", "SSL", "unreachable:9093", time.Second, time.Second},
		{"DialTLSContext", "SSL", "paused:9093", 0, 10 * time.Second},
		{"DialTLSContext", "SSL", "paused:9093", time.Second, time.Second},
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	results := make(chan result, len(cases))
	for _, c := range cases {
		settings := lab.ClientSettings("office", "", c.listener, "alice")
		settings.DialTimeout = c.timeout
		dial := map[string]func() (net.Conn, error){
			"Dial":           func() (net.Conn, error) { return settings.Dial("tcp", c.address) },
			"DialContext":    func() (net.Conn, error) { return settings.DialContext(ctx, "tcp", c.address) },
			"DialTLSContext": func() (net.Conn, error) { return settings.DialTLSContext(ctx, "tcp", c.address) },
		}[c.method]
		go func() { // parallel subtests would wait for each other on a machine with few CPUs
			began := time.Now()
			_, err := dial()
			results <- result{c, err, time.Since(began)}
		}()
	}
	for range cases {
		const margin = 8 * time.Second // less than the distance between any two of the timeouts
		r := <-results
		netErr, isNetErr := errors.AsType[net.Error](r.err)
		isTimeout := isNetErr && netErr.Timeout()
		isOnTime := r.took >= r.want && r.took < r.want+margin
		if !isTimeout || !isOnTime {
			t.Errorf("%s(%s) with DialTimeout %v = %v after %v, want a timeout after %v", r.method, r.address, r.timeout, r.err, r.took, r.want)
		}
	}
}

func TestAClientFailsOverFromASeedThatDoesNotRespond(t *testing.T) {
	t.Parallel()
	needLabs(t)
	for name, disturb := range map[string]func(*testing.T, *labtest.Lab, string){"paused": pause, "cut": cut} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			lab := labtest.Start(t, "brokers: 3\nsubnets: {office: {cidr: 10.20.0.0/24}}")
			settings := lab.ClientSettings("office", "", "SSL", "alice")
			settings.DialTimeout = time.Second
			disturb(t, lab, "broker1")
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			if err := newClient(t, settings).Ping(ctx); err != nil {
				t.Errorf("Ping = %v, want a response of another seed", err)
			}
		})
	}
}
