package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/metadata"
)

// unregisterBroker removes a broker's registration, so it is neither listed as fenced nor checked in feature updates.
//
// Versions: 0.
// Needs: ALTER on CLUSTER.
// Differs from Kafka: a live broker registers again immediately, where a Kafka broker stays out until it restarts. A
// broker with a private metadata log has no registrations, not even its own.
func unregisterBroker(
	ctx context.Context, c *call, req *kmsg.UnregisterBrokerRequest,
) (*kmsg.UnregisterBrokerResponse, error) {
	resp := kmsg.NewPtrUnregisterBrokerResponse()
	resp.ErrorMessage = new(string)
	err := c.server.opts.Metadata.Append(ctx, metadata.UnregisterBroker{ID: req.BrokerID})
	var rejected *metadata.RejectedError
	switch {
	case errors.As(err, &rejected) && errors.Is(err, metadata.ErrNotFound):
		resp.ErrorCode = kerr.BrokerIDNotRegistered.Code
		resp.ErrorMessage = new(fmt.Sprintf("Broker ID %d is not currently registered", req.BrokerID))
	case err != nil:
		return nil, err
	default:
		c.server.opts.Log.Info("unregistered a broker",
			slog.Int("broker", int(req.BrokerID)), slog.String("principal", formatPrincipal(c.conn.Identity())))
	}
	return resp, nil
}
