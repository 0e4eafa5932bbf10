package command

import (
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// BenchmarkListJSON times the whole command, without the start of its process, for a response with 15,000 connections.
func BenchmarkListJSON(b *testing.B) {
	var l fakeConnections
	for _, i := range rand.Perm(15_000) {
		host := fmt.Sprintf("10.1.%d.%d", i/250, i%250)
		id := fmt.Sprintf("10.0.0.1:9093-%s:%d-2-%d", host, 30_000+i, i)
		l.rows = append(l.rows, connectionRow(id, "User:alice", host, int32(30_000+i), "apache-kafka-java/4.4.0", 1_790_000_000_000+int64(i)))
	}
	args := []string{"brokerlab", "connections", "list", "--format", "json", "--bootstrap-server", admintest.Start(b, l.broker(1)).Addr(0)}
	b.ReportAllocs()
	for b.Loop() {
		if code := Run(b.Context(), args, cli.Env{Stdout: io.Discard, Stderr: io.Discard}); code != 0 {
			b.Fatalf("exit %d, want 0", code)
		}
	}
}
