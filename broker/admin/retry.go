package admin

import (
	"context"
	"errors"
	"io"
	"net"
	"syscall"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
)

// sendWithRetry sends req to b, and retries on a new connection if the connection was closed, because brokers close idle
// connections. It sends a request only once if that is not idempotent: the broker may have executed it before the
// connection closed.
func sendWithRetry(ctx context.Context, b kmsg.Requestor, req kmsg.Request) (kmsg.Response, error) {
	resp, err := b.Request(ctx, req)
	if !isIdempotent(req) {
		return resp, err
	}
	if isConnectionClosed(err) {
		resp, err = b.Request(ctx, req)
	}
	// kgo reports a closed connection before it discards it, so even the retry can have been queued on that connection.
	if isConnectionDiscarded(err) {
		resp, err = b.Request(ctx, req)
	}
	return resp, err
}

// isIdempotent reports whether a request of this package can safely be sent twice. A second CloseConnections could
// close further connections: as many as its maximum again, or those of clients that match its filter and have reconnected.
func isIdempotent(req kmsg.Request) bool {
	closing, ok := req.(*protocol.CloseConnectionsRequest)
	if !ok || closing.ValidateOnly {
		return true
	}
	return len(closing.ConnectionIDs) > 0 && closing.Most == 0
}

func isConnectionClosed(err error) bool {
	isEOF := errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF)
	isReset := errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE)
	return isEOF || isReset || errors.Is(err, net.ErrClosed)
}

// isConnectionDiscarded reports whether kgo dropped a request because an earlier one on its connection had failed. kgo
// does not export that error, so this matches the retryable errors that do not come from the network or a timeout.
// Those include a failed callback for credentials and a wrong correlation ID, but not a login that the broker refused.
func isConnectionDiscarded(err error) bool {
	_, isNetworkError := errors.AsType[net.Error](err)
	return kgo.IsRetryableBrokerErr(err) && !isNetworkError && !isConnectionClosed(err)
}
