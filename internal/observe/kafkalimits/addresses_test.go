package kafkalimits

import (
	"maps"
	"net/netip"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

func TestOverridesDoNotCountTowardsTheDefaultPerIPLimit(t *testing.T) {
	t.Parallel()
	for overrides, want := range map[string]struct {
		busiest int64
		first   string
	}{
		"":                         {25, "10.0.0.1"},
		"10.0.0.1:100":             {2, "10.0.0.1"},
		"10.0.0.1:100,app.test:90": {Unknown, "app.test"},
	} {
		d := description{
			configs: Configs{PerIPOverrides: kmsg.DescribeConfigsResponseResourceConfig{Value: &overrides}},
			filter:  admin.LimitsFilter{Addresses: 1},
			usage:   &usage{complete: true, byAddress: map[netip.Addr]int64{netip.MustParseAddr("10.0.0.1"): 25, netip.MustParseAddr("::2"): 2}},
		}
		rows, _ := d.addresses()
		if got := d.usage.busiest(d.configs.Overrides()); got != want.busiest || len(rows) != 1 || rows[0].Address != want.first {
			t.Errorf("overrides %q: busiest = %d, rows = %+v, want %+v", overrides, got, rows, want)
		}
	}
}

func TestAnOverrideForAHostNameMakesTheLimitOfOtherAddressesUnknown(t *testing.T) {
	t.Parallel()
	for overrides, want := range map[string]map[string]int64{
		"10.0.0.1:100":             {"10.0.0.1": 100, "10.0.0.2": protocol.NoLimit},
		"10.0.0.1:100,app.test:90": {"10.0.0.1": 100, "10.0.0.2": Unknown, "app.test": 90},
	} {
		d := description{
			configs: Configs{PerIPOverrides: kmsg.DescribeConfigsResponseResourceConfig{Value: &overrides}},
			usage:   &usage{complete: true, byAddress: map[netip.Addr]int64{netip.MustParseAddr("10.0.0.2"): 2}},
		}
		rows, _ := d.addresses()
		got := map[string]int64{}
		for i := range rows {
			got[rows[i].Address] = rows[i].Max
		}
		if !maps.Equal(got, want) {
			t.Errorf("overrides %q: limits = %v, want %v", overrides, got, want)
		}
	}
}
