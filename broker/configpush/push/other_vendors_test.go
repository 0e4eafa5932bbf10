package push_test

import (
	"net/netip"
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/configpush/push"
	"github.com/brokerlab/brokerlab/internal/dev/vendormock"
)

func TestAnotherVendorGetsAPushOnlyWithANamedKey(t *testing.T) {
	open, _ := startBroker(t, useAcceptingPolicy)
	for name, c := range map[string]struct {
		key     int16
		outcome push.Outcome
		want    []int16
	}{
		"no key":          {0, push.Unsupported, nil},
		"the default key": {95, push.Failed, []int16{95}}, // the mock closes the connection
		"another key":     {10010, push.Failed, []int16{10010}},
		"an unlisted key": {200, push.Unsupported, nil},
	} {
		t.Run(name, func(t *testing.T) {
			vendor := vendormock.Start(t, func(string) string { return open.String() })
			s := connect(t, netip.MustParseAddrPort(vendor.Addr()), push.Config{Key: c.key})
			if err := s.client.Ping(t.Context()); err != nil && c.want == nil {
				t.Errorf("Ping() = %v, want nil", err)
			}
			s.expectOutcome(t, c.outcome)
			if keys := vendor.PrivateRequests(); !slices.Equal(keys, c.want) {
				t.Errorf("requests with the vendor's private keys = %v, want %v", keys, c.want)
			}
		})
	}
}
