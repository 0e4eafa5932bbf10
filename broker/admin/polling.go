package admin

import (
	"context"
	"errors"
	"net"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

var errNoDial = errors.New("a metadata refresh may not open a connection")

type noDialKey struct{}

// withoutDial returns a context whose requests use only open connections, if the kgo client has a [Dialer].
func withoutDial(ctx context.Context) context.Context {
	return context.WithValue(ctx, noDialKey{}, true)
}

// Dialer is [kgo.Dialer] for a client that may have the options of [Polling].
func Dialer(dial func(ctx context.Context, network, address string) (net.Conn, error)) kgo.Opt {
	return kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
		if ctx.Value(noDialKey{}) != nil {
			return nil, errNoDial
		}
		return dial(ctx, network, address)
	})
}

// Polling returns the kgo options of a client that sends requests at an interval, for a long time. With a [Dialer] and
// [WithSeedReuse], the client opens one connection to each broker and keeps it. That matters on the inter-broker
// listener of a full broker, where each new connection evicts a client.
//
// Without these options, kgo closes a connection that is idle for 30 seconds, and its periodic metadata refresh, which
// cannot be turned off, connects to each broker and bootstrap server in turn. With them, kgo's own requests use only
// open connections, so the kgo client is not suitable for producing, consuming or kadm.
//
//nolint:contextcheck,nolintlint // the context belongs to the client, which outlives any call
func Polling(interval time.Duration) []kgo.Opt {
	const margin, longestAllowed = 30 * time.Second, 15 * time.Minute
	return []kgo.Opt{
		kgo.WithContext(withoutDial(context.Background())), // the context of kgo's own requests
		kgo.ConnIdleTimeout(min(interval, longestAllowed-margin) + margin),
	}
}
