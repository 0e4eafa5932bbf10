package broker_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// A missing or undecodable response would break any client that uses exactly that version.
func TestEverySupportedAPIVersionRespondsToAnEmptyRequest(t *testing.T) {
	t.Parallel()
	b := start(t, plainConfig())
	r := dial(t, b.Addr("PLAINTEXT"))
	apiKeys := roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(4)).ApiKeys
	if len(apiKeys) < 60 {
		t.Errorf("%d APIs are served, want more than 60", len(apiKeys))
	}
	for _, k := range apiKeys {
		for version := k.MinVersion; version <= k.MaxVersion; version++ {
			req := requestFor(k.ApiKey)
			if produce, ok := req.(*kmsg.ProduceRequest); ok {
				produce.Acks = 1
				if version < 3 { // as in Kafka, these versions are advertised but not supported
					continue
				}
			}
			req.SetVersion(version)
			roundTrip[kmsg.Response](r, req)
		}
	}
}
