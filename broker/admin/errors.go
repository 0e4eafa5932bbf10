package admin

import (
	"context"
	"slices"
)

// BrokerErrors extracts the per-broker errors, in order, from an error that a method of [Client] returned. The result
// is empty if err is nil or contains no [BrokerError]. The latter means that no broker could be queried.
func BrokerErrors(err error) []*BrokerError {
	switch err := err.(type) { //nolint:errorlint // joined errors are taken apart
	case *BrokerError:
		return []*BrokerError{err}
	case interface{ Unwrap() []error }:
		var all []*BrokerError
		for _, part := range err.Unwrap() {
			all = append(all, BrokerErrors(part)...)
		}
		return all
	case interface{ Unwrap() error }:
		return BrokerErrors(err.Unwrap())
	}
	return nil
}

// Answering returns the IDs of the brokers that did not fail in a previous call of c, for use as Nodes in the next
// call. nodes and err are that call's Nodes and its error; empty nodes means all brokers of the cluster. If err
// contains no [BrokerError], Answering returns nodes and err unchanged.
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
