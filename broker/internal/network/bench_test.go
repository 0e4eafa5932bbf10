package network

import (
	"context"
	"io"
	"math"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/quota"
)

// startBenchmarkServer starts a server with one listener and the given limits.
func startBenchmarkServer(b *testing.B, limits *quota.Connections) *testServer {
	b.Helper()
	s := New(Options{Handler: &echoHandler{}, Limits: limits})
	addr, err := s.Listen(Listener{Name: "BENCH", Host: "127.0.0.1"})
	if err != nil {
		b.Fatal(err)
	}
	s.Start()
	b.Cleanup(func() {
		if err := s.Shutdown(context.WithoutCancel(b.Context())); err != nil {
			b.Error(err)
		}
	})
	return &testServer{Server: s, addr: addr, limits: limits}
}

// BenchmarkAccept measures the CPU time, of client and server together, for a connection that is accepted, served once
// and closed. It alternates between all limits set and no limits, and reports the ratio.
func BenchmarkAccept(b *testing.B) {
	c := noLimits()
	c.MaxConnections, c.MaxSSLConnections, c.MaxPerIP, c.CreationRate = 1e6, 1e6, 1e6, math.MaxInt32-1
	c.Listeners = map[string]quota.ListenerConfig{"BENCH": {MaxConnections: 1e6, CreationRate: math.MaxInt32 - 1}}
	limits := quota.New(quota.Window{}, c)
	limits.SetIPRates(math.MaxInt32-1, nil)
	servers := []*testServer{startBenchmarkServer(b, nil), startBenchmarkServer(b, limits)}
	frame := framed([]byte("x"))
	var cpuNanos [2]int64
	const batch = 50
	iterations := 0
	for b.Loop() {
		for i, s := range servers {
			before, err := ownUsage()
			if err != nil {
				b.Fatal(err)
			}
			for range batch {
				conn := s.tryDialFrom("127.0.0.1")
				if conn == nil {
					b.Fatal("no connection")
				}
				_, _ = conn.Write(frame)
				if _, err = io.ReadFull(conn, make([]byte, len(frame))); err != nil {
					b.Fatal(err)
				}
				reset(conn)
			}
			after, err := ownUsage()
			if err != nil {
				b.Fatal(err)
			}
			cpuNanos[i] += after.CPU - before.CPU
		}
		iterations++
	}
	divisor := float64(iterations * batch * 1000) // converts total nanoseconds to microseconds per connection
	b.ReportMetric(float64(cpuNanos[0])/divisor, "cpu-us/unlimited")
	b.ReportMetric(float64(cpuNanos[1])/divisor, "cpu-us/limited")
	b.ReportMetric(float64(cpuNanos[1])/float64(cpuNanos[0]), "ratio")
}
