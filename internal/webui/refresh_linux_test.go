package webui

import (
	"context"
	"io"
	"net"
	"net/http"
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/observe"
	"github.com/brokerlab/brokerlab/internal/observe/target"
)

// BenchmarkUIRefresh measures one refresh with 15,000 connections: a sample of a real broker, and the page over HTTP. The broker is
// another process, whose CPU time is not included.
func BenchmarkUIRefresh(b *testing.B) {
	const connections = 15_000
	watcher, err := observe.Watch(b.Context(), &target.Selection{Options: target.Options{Servers: crowdedBroker(b, connections)}}, func(string) {})
	if err != nil {
		b.Fatal(err)
	}
	defer watcher.Close()
	server, err := Listen(DefaultAddress, time.Millisecond)
	if err != nil {
		b.Fatal(err)
	}
	defer server.Close()
	next := make(chan struct{}) // one send starts a sample, and a second returns when that is published
	server.Show(Target{Source: Brokers{Read: func(ctx context.Context) *observe.Sample {
		for range 2 {
			select {
			case <-next:
			case <-ctx.Done():
			}
		}
		return watcher.Sample(ctx)
	}}})
	next <- struct{}{}
	refresh := func(b *testing.B, query string) string {
		b.Helper()
		next <- struct{}{}
		next <- struct{}{}
		req, _ := http.NewRequestWithContext(b.Context(), http.MethodGet, server.URL()+"?"+query, http.NoBody)
		resp, err := http.DefaultClient.Do(req)
		if err != nil {
			b.Fatal(err)
		}
		defer resp.Body.Close()
		page, _ := io.ReadAll(resp.Body) // the caller checks it
		return string(page)
	}
	testenv.Eventually(b, "all connections are listed", func() bool { return strings.Contains(refresh(b, ""), "of 15001 connections") })
	for query, want := range map[string]string{
		"page=2": "of 15001 connections", "sort=client-address,port:desc": "of 15001 connections", "group-by=subnet": ">15001<",
	} {
		b.Run(query, func(b *testing.B) {
			b.ReportAllocs()
			before := cpuTime()
			for b.Loop() {
				if page := refresh(b, query); !strings.Contains(page, want) || strings.Contains(page, "is stale") {
					b.Fatalf("the page is stale or lacks %q:\n%.2000s", want, page)
				}
			}
			b.ReportMetric(float64((cpuTime()-before).Milliseconds())/float64(b.N), "cpu-ms/op")
		})
	}
}

// crowdedBroker starts the brokerlab binary as a broker with idle connections, and returns its address.
func crowdedBroker(b *testing.B, connections int) string {
	b.Helper()
	const spareFiles = 1000
	testenv.NeedDescriptors(b, uint64(connections+spareFiles))
	binary := testenv.Binary(b)
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	if err != nil {
		b.Fatal(err)
	}
	address := l.Addr().String()
	_ = l.Close() // it only chose the port
	broker := exec.CommandContext(b.Context(), binary, "broker", "--set", "node.id=1", "--set", "listeners=PLAINTEXT://"+address,
		"--set", "socket.listen.backlog.size=4096")
	if err := broker.Start(); err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { _ = broker.Wait() })
	for i := range connections {
		const addresses = 200
		from := net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, byte(1+i%addresses))}}
		testenv.Eventually(b, "the broker accepts a connection", func() bool {
			conn, err := from.DialContext(b.Context(), "tcp", address)
			if err == nil {
				b.Cleanup(func() { _ = conn.Close() })
			}
			return err == nil
		})
	}
	return address
}

// cpuTime returns the user and system CPU time that this process has used so far.
func cpuTime() time.Duration {
	var used syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &used) // cannot fail for RUSAGE_SELF
	return time.Duration(used.Utime.Nano() + used.Stime.Nano())
}
