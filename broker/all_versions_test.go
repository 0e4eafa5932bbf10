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
	served := roundTrip[*kmsg.ApiVersionsResponse](r, versionsRequest(4)).ApiKeys
	if len(served) < 60 {
		t.Errorf("%d APIs are served, want more than 60", len(served))
	}
	for _, k := range served {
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
