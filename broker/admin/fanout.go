package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// fanOut runs the call function concurrently for each broker in nodes, or for all brokers if nodes is empty. It returns
// the rows in order of node ID, including any that a failed call returned. The error joins, in the same order, one
// BrokerError for each failed call and for each selected broker that is fenced or unknown. If the brokers cannot be
// looked up, it returns only that error.
//
// If ctx has a deadline, the calls get half of the remaining time, so that a hanging broker leaves time for the
// caller's next request.
func fanOut[T any](
	ctx context.Context, c *Client, nodes []int32, call func(context.Context, *kgo.Broker, int32) ([]T, error),
) ([]T, error) {
	brokers, missing, err := c.findBrokers(ctx, nodes)
	if err != nil {
		return nil, err
	}
	if deadline, ok := ctx.Deadline(); ok {
		half := time.Until(deadline) / 2
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeoutCause(ctx, half, timeoutError(half))
		defer cancel()
	}
	rows, errs := make([][]T, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() {
			var err error
			to := c.routeTo(b)
			rows[i], err = call(ctx, to.broker, b.NodeID)
			if errors.Is(err, context.DeadlineExceeded) && ctx.Err() != nil {
				err = context.Cause(ctx) // the cause is more specific than DeadlineExceeded
			}
			c.noteResult(to.address, err)
			if err != nil {
				errs[i] = &BrokerError{NodeID: b.NodeID, Addr: hostPort(b.Host, b.Port), Err: err}
			}
		})
	}
	wg.Wait()
	allErrs := slices.Concat(errs, missing)
	failed := BrokerErrors(errors.Join(allErrs...))
	slices.SortStableFunc(failed, func(a, b *BrokerError) int { return cmp.Compare(a.NodeID, b.NodeID) })
	sortedErrs := make([]error, len(failed))
	for i := range failed {
		sortedErrs[i] = failed[i]
	}
	if len(rows) == 1 && len(rows[0]) > 0 {
		return rows[0], errors.Join(sortedErrs...) // with a single broker, avoid the copy that Concat makes
	}
	return slices.Concat(rows...), errors.Join(sortedErrs...)
}

// Each runs the call function concurrently for each broker in nodes, or for all brokers if nodes is empty. It returns
// the results of the successful calls, sorted by node ID. Errors are as for [Client.ListClientConnections].
func Each[T any](
	ctx context.Context, c *Client, nodes []int32, call func(context.Context, kmsg.Requestor, int32) (T, error),
) ([]T, error) {
	return fanOut(ctx, c, nodes, func(ctx context.Context, b *kgo.Broker, node int32) ([]T, error) {
		result, err := call(ctx, b, node)
		if err != nil {
			return nil, err
		}
		return []T{result}, nil
	})
}

// timeoutError reports that a broker did not respond within this duration. It matches [context.DeadlineExceeded].
type timeoutError time.Duration

func (e timeoutError) Error() string {
	return fmt.Sprintf("no response within %v", time.Duration(e).Round(time.Millisecond))
}

func (timeoutError) Unwrap() error { return context.DeadlineExceeded }

// findBrokers looks up the brokers in nodes, or all brokers if nodes is empty, and returns them sorted by ID. The
// missing result has a [BrokerError] for each selected broker that is fenced or that the cluster does not have.
func (c *Client) findBrokers(
	ctx context.Context, nodes []int32,
) (brokers []kmsg.MetadataResponseBroker, missing []error, err error) {
	brokers, responder, err := c.fetchBrokers(ctx)
	if err != nil {
		return nil, nil, fmt.Errorf("find the cluster's brokers: %w", err)
	}
	if len(nodes) > 0 {
		brokers = slices.DeleteFunc(brokers, func(b kmsg.MetadataResponseBroker) bool {
			return !slices.Contains(nodes, b.NodeID)
		})
	}
	slices.SortFunc(brokers, func(a, b kmsg.MetadataResponseBroker) int { return cmp.Compare(a.NodeID, b.NodeID) })
	fenced := c.fencedBrokers(ctx, responder)
	for _, b := range fenced {
		if len(nodes) == 0 || slices.Contains(nodes, b.NodeID) {
			missing = append(missing, &BrokerError{NodeID: b.NodeID, Addr: hostPort(b.Host, b.Port), Err: ErrFenced})
		}
	}
	for _, nodeID := range nodes {
		if slices.ContainsFunc(fenced, func(b kmsg.DescribeClusterResponseBroker) bool { return b.NodeID == nodeID }) {
			continue
		}
		if !slices.ContainsFunc(brokers, func(b kmsg.MetadataResponseBroker) bool { return b.NodeID == nodeID }) {
			missing = append(missing, &BrokerError{NodeID: nodeID, Err: errors.New("the cluster has no such broker")})
		}
	}
	return brokers, missing, nil
}

// fencedBrokers requests the cluster's fenced brokers (KIP-1073) from b. Clients cannot reach a fenced broker by its
// ID. The result is nil if the request is not supported or fails. Pass a broker that has just responded, because any
// other broker might hang.
func (c *Client) fencedBrokers(ctx context.Context, b *kgo.Broker) []kmsg.DescribeClusterResponseBroker {
	const minVersion = 2
	req := kmsg.NewPtrDescribeClusterRequest()
	req.IncludeFencedBrokers = true
	if maxVersion, err := c.maxAPIVersion(ctx, b, req.Key()); err != nil || maxVersion < minVersion {
		return nil
	}
	rawResp, err := sendWithRetry(ctx, b, req)
	resp, ok := rawResp.(*kmsg.DescribeClusterResponse)
	if err != nil || !ok || resp.ErrorCode != 0 {
		return nil
	}
	return slices.DeleteFunc(resp.Brokers, func(b kmsg.DescribeClusterResponseBroker) bool { return !b.IsFenced })
}

// sendIfOffered checks with ApiVersions that b offers the API of req, sends req, and returns the response as an R. Use
// it for every request that Apache Kafka lacks.
func sendIfOffered[R kmsg.Response](ctx context.Context, c *Client, b *kgo.Broker, req kmsg.Request) (R, error) {
	var zero R
	versions, err := c.fetchAPIVersions(ctx, b)
	if err != nil {
		return zero, err
	}
	err = c.checkOffered(versions, req)
	if err != nil {
		return zero, err
	}
	resp, err := sendWithRetry(ctx, b, req)
	if err != nil {
		return zero, err
	}
	typed, ok := resp.(R)
	if !ok {
		return zero, fmt.Errorf("unexpected %T in response to %s", resp, c.keys.Names()[req.Key()])
	}
	return typed, nil
}

// maxAPIVersion returns the highest version of an API that b supports, or -1 if b does not list the key.
func (c *Client) maxAPIVersion(ctx context.Context, b kmsg.Requestor, key int16) (int16, error) {
	resp, err := c.fetchAPIVersions(ctx, b)
	if err != nil {
		return -1, err
	}
	for _, k := range resp.ApiKeys {
		if k.ApiKey == key {
			return k.MaxVersion, nil
		}
	}
	return -1, nil
}

// fetchAPIVersions sends ApiVersions to b and returns the response. If the response has an error code, it returns both
// the response and the error.
func (c *Client) fetchAPIVersions(ctx context.Context, b kmsg.Requestor) (*kmsg.ApiVersionsResponse, error) {
	req := kmsg.NewPtrApiVersionsRequest()
	// kgo has already sent the software name and version on this connection, but every ApiVersions request must have
	// valid values for them.
	req.ClientSoftwareName, req.ClientSoftwareVersion = c.softwareNameAndVersion()
	rawResp, err := sendWithRetry(ctx, b, req)
	if err != nil {
		return nil, err
	}
	resp, ok := rawResp.(*kmsg.ApiVersionsResponse)
	if !ok {
		return nil, fmt.Errorf("unexpected %T in response to ApiVersions", rawResp)
	}
	return resp, responseError(resp.ErrorCode, nil)
}

// responseError converts a response's error code and message to an error. It returns nil for code 0.
func responseError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err != nil && message != nil && *message != "" {
		return fmt.Errorf("%w (%s)", err, *message)
	}
	return err
}

// softwareNameAndVersion returns the software name and version that the kgo client sends. The broker keeps the values
// of a connection's latest ApiVersions request, so this package must send the same ones.
func (c *Client) softwareNameAndVersion() (name, version string) {
	values := c.cl.OptValues(kgo.SoftwareNameAndVersion)
	if len(values) == 2 { // the option's two arguments
		name, _ = values[0].(string)
		version, _ = values[1].(string)
	}
	return name, version
}
