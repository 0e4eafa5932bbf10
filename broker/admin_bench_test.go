package broker_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// BenchmarkSingleAdminRequests sends one request for each of n topics or users. It reports the time of one request of
// each kind, which should not grow with n.
func BenchmarkSingleAdminRequests(b *testing.B) {
	for _, storage := range []string{"memory", "disk"} {
		for _, n := range []int{150, 1500} {
			b.Run(fmt.Sprint(storage, "/", n), func(b *testing.B) {
				for b.Loop() {
					cfg := plainConfig()
					if storage == "disk" {
						cfg.LogDirs = []string{b.TempDir()}
					}
					cl, err := kgo.NewClient(kgo.SeedBrokers(serveForBench(b, cfg).String()))
					if err != nil {
						b.Fatal(err)
					}
					b.Cleanup(cl.Close)
					for _, request := range admintest.SingleRequests() {
						began := time.Now()
						if err := admintest.SendSingly(b.Context(), cl.SeedBrokers()[0], request, n); err != nil {
							b.Fatal(err)
						}
						b.ReportMetric(float64(time.Since(began).Microseconds())/float64(n), "µs/"+request)
					}
				}
			})
		}
	}
}
