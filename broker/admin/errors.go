package admin

import (
	"context"
	"slices"
)

// BrokerErrors extracts the per-broker errors, in order, from an error that a method of [Client] returned. The result
// is empty if err is nil or contains no [BrokerError], such as when the cluster's brokers could not be discovered.
func BrokerErrors(err error) []*BrokerError {
	switch err := err.(type) { //nolint:errorlint // errors.As would find only the first of the joined errors
	case *BrokerError:
		return []*BrokerError{err}
	case interface{ Unwrap() []error }:
		var brokerErrs []*BrokerError
		for _, part := range err.Unwrap() {
			brokerErrs = append(brokerErrs, BrokerErrors(part)...)
		}
		return brokerErrs
	case interface{ Unwrap() error }:
		return BrokerErrors(err.Unwrap())
	}
	return nil
}

// Answering returns the IDs of the brokers that did not fail in a previous call of c, for use as Nodes in the next
// call. Pass that call's Nodes (empty for all brokers) and its error. If err contains no [BrokerError], Answering
// returns nodes and err unchanged. Otherwise it looks up the cluster's brokers again and omits the failed ones.
//
// The result is empty if all brokers failed. Check for that case, because an empty Nodes selects all brokers.
func (c *Client) Answering(ctx context.Context, nodes []int32, err error) ([]int32, error) {
	failed := BrokerErrors(err)
	if len(failed) == 0 {
		return nodes, err
	}
	brokers, _, err := c.findBrokers(ctx, nodes)
	if err != nil {
		return nil, err
	}
	responding := []int32{}
	for _, b := range brokers {
		if !slices.ContainsFunc(failed, func(f *BrokerError) bool { return f.NodeID == b.NodeID }) {
			responding = append(responding, b.NodeID)
		}
	}
	return responding, nil
}
