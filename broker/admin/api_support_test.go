package admin_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
	"github.com/brokerlab/brokerlab/internal/dev/vendormock"
	"github.com/brokerlab/brokerlab/internal/kafka/identity"
)

// errorOnly drops the first of a call's two results and returns the error.
func errorOnly[T any](_ T, err error) error { return err }

func TestAnotherVendorGetsOnlyRequestsWithANamedKey(t *testing.T) {
	moved := protocol.DefaultKeys()
	moved.ListClientConnections = 10010
	for name, c := range map[string]struct {
		option admin.Option
		want   []int16
	}{
		"the default keys":       {admin.WithKeys(protocol.DefaultKeys()), nil},
		"keys that are not set":  {admin.WithKeys(protocol.Keys{}), nil},
		"a moved key":            {admin.WithKeys(moved), []int16{10010}},
		"the default key, named": {admin.WithListKey(93), []int16{93}},
		"another request's key":  {admin.WithListKey(10005), []int16{10005}},
	} {
		t.Run(name, func(t *testing.T) {
			vendor := vendormock.Start(t, func(advertised string) string {
				properties := []string{"listeners=PLAINTEXT://127.0.0.1:0", "advertised.listeners=PLAINTEXT://" + advertised}
				return admintest.Real(t, properties).Addr("PLAINTEXT").String()
			})
			cl, err := kgo.NewClient(kgo.SeedBrokers(vendor.Addr()), admin.Versions(protocol.DefaultKeys(), moved))
			if err != nil {
				t.Fatal(err)
			}
			defer cl.Close()
			client, ctx := admin.New(cl, c.option), t.Context()
			for call, err := range map[string]error{
				"DescribeConnections":        errorOnly(client.DescribeConnections(ctx, admin.DescribeFilter{})),
				"DescribeKernel":             errorOnly(client.DescribeKernel(ctx, admin.KernelFilter{})),
				"DescribeClosedConnections":  errorOnly(client.DescribeClosedConnections(ctx, admin.ClosedFilter{})),
				"DescribeLimits":             errorOnly(client.DescribeLimits(ctx, admin.LimitsFilter{})),
				"CloseConnections":           errorOnly(client.CloseConnections(ctx, admin.CloseFilter{})),
				"DescribeConnectionTimeline": errorOnly(client.DescribeConnectionTimeline(ctx, admin.TimelineFilter{})),
				"DescribeClientConfigs":      errorOnly(client.DescribeClientConfigs(ctx, admin.ClientConfigsFilter{})),
				"DescribeMetadata":           errorOnly(client.DescribeMetadata(ctx, admin.MetadataFilter{})),
			} {
				if !errors.Is(err, admin.ErrNotOffered) {
					t.Errorf("%s() = %v, want ErrNotOffered", call, err)
				}
			}
			_, err = client.ListClientConnections(ctx, admin.ListFilter{})
			if errors.Is(err, admin.ErrNotOffered) != (c.want == nil) {
				t.Errorf("ListClientConnections() = %v, want ErrNotOffered: %t", err, c.want == nil)
			}
			if keys := slices.Compact(vendor.PrivateRequests()); !slices.Equal(keys, c.want) {
				t.Errorf("requests with the vendor's private keys = %v, want %v", keys, c.want)
			}
		})
	}
}

// A brokerlab broker is recognized by a marker in its ApiVersions response or, for releases without the marker, by its
// list of APIs. The current list still matches, so the other tests would pass without the marker. This test removes the
// list.
func TestABrokerIsIdentifiedWithoutItsListOfAPIs(t *testing.T) {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "test", "1"
	resp, err := req.RequestWith(t.Context(), dialBroker(t, startBroker(t)))
	if err != nil {
		t.Fatal(err)
	}
	resp.ApiKeys = nil
	if !identity.IsBrokerlab(resp) {
		t.Errorf("IsBrokerlab(%+v) = false, want true", resp)
	}
}
