package growth

import (
	"context"
	"fmt"
	"os"
	"strconv"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// senderName is the name under which the test binary sends admin requests one by one. A command for each request would
// cost far more than the broker's work.
const senderName = "send-singly"

// sendSingly sends N requests of each named kind to the broker at BROKER.
func sendSingly(requests []string) error {
	n, err := strconv.Atoi(os.Getenv("N"))
	if err != nil {
		return fmt.Errorf("N is not a number: %w", err)
	}
	client, err := kgo.NewClient(kgo.SeedBrokers(os.Getenv("BROKER")))
	if err != nil {
		return err
	}
	defer client.Close()
	for _, request := range requests {
		if err := admintest.SendSingly(context.Background(), client.SeedBrokers()[0], request, n); err != nil {
			return err
		}
	}
	return nil
}

// singleRequests has no files: the sender gets the size from N.
var singleRequests = shape{name: "requests", unit: "topics and users, with one request for each change", generate: func(int) files { return nil }}
