// Package configpush defines how a broker handles the configurations that clients push to it (KIP-1324).
//
// A client pushes its configuration once, after authentication and before its first regular request. The broker checks
// the size, redacts values that look like secrets, and passes the push to the [Policy] that
// client.config.policy.class.name names. It responds after the policy has returned. A broker without a policy does not
// offer the PushConfig API.
//
// The broker has three built-in policies:
//
//   - log (package configpush/log) writes each push to the broker's log.
//   - store (package configpush/store) keeps the latest configuration of each client.
//   - fault (package configpush/fault) injects failures for testing clients.
//
// A program that embeds a broker can add policies with [Register], and their properties with [DeclareKeys].
//
// A pushed configuration is only the client's claim. This package does not verify it, interpret it or act on it.
package configpush

import (
	"context"
	"iter"
	"net/netip"
	"time"
)

// DefaultMaxBytes is the default of client.config.max.bytes, which KIP-1324 specifies as 10 KB. The broker refuses a
// push whose [Size] exceeds the limit.
const DefaultMaxBytes = 10240

// Entry is one config, as the client sent it. Key and Value may contain anything, including control characters and
// invalid UTF-8. Escape them with [Printable] before displaying them.
type Entry struct {
	Key      string
	Value    string // the constant [Redacted] if the value was removed
	Type     int8   // config type as sent; see the ConfigType constants of package protocol
	Default  bool   // the user did not set this config, so it has its default value
	Redacted bool   // the value was removed because it looked like a secret
}

// Push is the configuration from one PushConfig request. The broker does not modify it after passing it to a policy, so
// the policy may keep it.
type Push struct {
	Context
	Entries  []Entry // in the order of the request
	Bytes    int     // [Size] of the entries before redaction
	Received time.Time
	Deadline time.Time // when the broker stops waiting for the policy and responds with an error; zero: never
}

// Context describes the client and the connection of a push. The client supplies the client ID, the correlation ID, the
// request version, and the software name and version. The broker determines the other fields itself.
type Context struct {
	Listener        string // listener name in upper case
	Protocol        string // PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Principal       string // Type:name, such as User:alice
	Address         netip.Addr
	ClientID        string // the latest client ID on the connection; "" if the client sent none
	CorrelationID   int32
	Version         int16  // version of the PushConfig request
	Software        string // software name from ApiVersions; "" if the client sent none
	SoftwareVersion string
	ConnectionID    string    // unique until the broker restarts
	Connected       time.Time // when the broker accepted the connection
}

// Identity holds the fields by which a broker tells clients apart, since a push carries no ID of its sender. Two
// clients with equal identities are indistinguishable.
type Identity struct {
	Principal       string
	ClientID        string
	Address         netip.Addr
	Listener        string
	Software        string
	SoftwareVersion string
}

// Identity returns the fields of c that all connections of the same client share.
func (c *Context) Identity() Identity {
	return Identity{
		Principal: c.Principal, ClientID: c.ClientID, Address: c.Address, Listener: c.Listener,
		Software: c.Software, SoftwareVersion: c.SoftwareVersion,
	}
}

// Policy processes pushed configurations. The broker creates one at startup and calls Configure once, before any other
// method. It calls Process from several goroutines, and may call Reconfigure at the same time.
//
// At shutdown, the broker cancels the context of Process, and calls Close once after the last Process call has
// returned. If the shutdown's deadline passes first, Close is never called and the shutdown returns an error. That
// deadline comes from the shutdown's context, or is 10 s if the context has none.
type Policy interface {
	// Configure receives the broker's properties. They always include log.dirs, client.config.max.bytes,
	// client.config.policy.timeout.ms and client.config.store.max.instances. If it returns an error, the broker does
	// not start.
	Configure(properties map[string]string) error
	// Reconfigure receives the effective properties after a dynamic config change. An error is logged, but does not
	// undo the change.
	Reconfigure(properties map[string]string) error
	// Process handles one push, while the client waits for the response. The deadline of ctx is
	// client.config.policy.timeout.ms after the push was received. The client gets an error response if the deadline
	// passes, or if Process returns an error or panics.
	Process(ctx context.Context, p *Push) error
	Close() error
}

// Batcher is a policy that handles several pushes together more cheaply than one by one. The broker calls its
// ProcessAll instead of Process, with all queued pushes up to a limit.
type Batcher interface {
	Policy
	// ProcessAll handles pushes, which are in order of arrival, and returns one error per push: nil if it was accepted.
	// A push that fails must not fail the others. ctx ends at shutdown or at the latest of the pushes' deadlines. A
	// push whose own deadline has passed may be skipped, because its client already has a response. A panic fails all
	// pushes.
	ProcessAll(ctx context.Context, pushes []*Push) []error
}

// Observer is a policy that needs to know the open connections. The broker calls Observe once, after Configure. The
// open function iterates over the authenticated connections of one identity, or of all identities if the identity is
// nil. The policy may call open at any time until Close. The yielded contexts have no CorrelationID or Version.
type Observer interface {
	Policy
	Observe(open func(of *Identity) iter.Seq[Context])
}

// Size returns the size that client.config.max.bytes limits: the total bytes of all keys and values. A duplicate key
// counts each time. The request's framing does not count.
func Size(entries []Entry) int {
	n := 0
	for i := range entries {
		n += len(entries[i].Key) + len(entries[i].Value)
	}
	return n
}
