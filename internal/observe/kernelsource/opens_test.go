package kernelsource

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/observe/kernel"
)

func TestOpensCountEachPreexistingConnectionOnce(t *testing.T) {
	needAccounting(t)
	for name, without := range map[string]kernel.Set{"seeded": {}, "as before Linux 6.12": {kernel.Seeding: true}, "no eBPF": {kernel.Accounting: true}} {
		t.Run(name, func(t *testing.T) {
			var host *testNetns
			l, port := host.listen(t)
			early, _ := host.connect(t, l)
			o, err := Observe(Target{Ports: []uint16{port}}, Options{CountOpens: true, Without: without})
			if err != nil {
				t.Fatal(err)
			}
			defer mustClose(t, o)
			mustClose(t, early)
			host.connect(t, l)
			counts, err := o.Opens()
			var n int64
			for _, c := range counts {
				n += c.Count
			}
			if without.Has(kernel.Accounting) {
				if err == nil || !strings.Contains(err.Error(), "without eBPF") {
					t.Errorf("Opens() = %v, want a refusal", err)
				}
			} else if err != nil || n != 2 {
				t.Errorf("Opens() = %v, %v, want 2", counts, err)
			}
		})
	}
}
