// Package log implements the client config policy "log", which writes each pushed configuration to the broker's log.
//
// An INFO line has the client's identity and the size of the push. The keys and values appear only in a second line at
// DEBUG, because they come from untrusted clients and may be private. The broker redacts values that look like secrets
// before it calls the policy.
package log

import (
	"context"
	"log/slog"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// Policy writes pushes to a log. It has no state; its methods are safe for concurrent use.
type Policy struct{ log *slog.Logger }

var _ configpush.Policy = (*Policy)(nil)

// New returns a policy that writes to log.
func New(log *slog.Logger) *Policy { return &Policy{log} }

// Configure does nothing, because the policy has no properties.
func (*Policy) Configure(map[string]string) error { return nil }

// Reconfigure does nothing.
func (*Policy) Reconfigure(map[string]string) error { return nil }

// Close does nothing.
func (*Policy) Close() error { return nil }

// Process logs a summary of the push at INFO, and the keys and values at DEBUG.
func (p *Policy) Process(ctx context.Context, push *configpush.Push) error {
	nonDefault, redacted := 0, 0
	for i := range push.Entries {
		if !push.Entries[i].Default {
			nonDefault++
		}
		if push.Entries[i].Redacted {
			redacted++
		}
	}
	clientAttrs := []slog.Attr{
		slog.String("principal", configpush.Printable(push.Principal)),
		slog.String("client_id", configpush.Printable(push.ClientID)),
		slog.String("address", push.Address.String()), slog.String("listener", push.Listener),
		slog.String("protocol", push.Protocol),
		slog.String("software", push.Software), slog.String("software_version", push.SoftwareVersion),
		slog.String("connection", push.ConnectionID),
	}
	p.log.LogAttrs(ctx, slog.LevelInfo, "a client pushed its configuration", append(clientAttrs,
		slog.Int("configs", len(push.Entries)),
		slog.Int("not_default", nonDefault),
		slog.Int("redacted", redacted),
		slog.Int("bytes", push.Bytes),
	)...)
	if p.log.Enabled(ctx, slog.LevelDebug) {
		p.log.LogAttrs(ctx, slog.LevelDebug, "pushed client configuration",
			append(clientAttrs, slog.Any("configs", formatEntries(push.Entries)))...)
	}
	return nil
}

// formatEntries formats each entry as key=value, and marks the values that the user did not set.
func formatEntries(entries []configpush.Entry) []string {
	lines := make([]string, len(entries))
	for i := range entries {
		e := &entries[i]
		lines[i] = configpush.Printable(e.Key) + "=" + configpush.Printable(e.Value)
		if e.Default {
			lines[i] += " (default)"
		}
	}
	return lines
}
