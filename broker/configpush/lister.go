package configpush

import (
	"context"
	"net/netip"
	"time"
)

// Lister is a policy that can list the configurations that it stores.
type Lister interface {
	Policy
	// List returns up to f.Most clients that match f, sorted by ID. An error means that the policy itself failed.
	List(ctx context.Context, f Filter) ([]Client, error)
}

// Filter selects clients. A nil field or a zero Address matches every client. A string field must equal the stored text
// exactly, and the stored text is escaped with [Printable].
type Filter struct {
	After     int64 // only clients with a greater ID: 0 for the first page, then the last ID of the previous page
	Most      int   // maximum number of clients; 0: no limit
	Principal *string
	ClientID  *string
	Listener  *string
	Software  *string // software name, with any version
	Address   netip.Prefix
	Ambiguous bool // only clients with more than one configuration
	Entries   bool // include the keys and values
}

// Client holds the configurations that are stored under one [Identity]. Its strings are escaped with [Printable].
type Client struct {
	ID int64 // ID in this store; never reused
	Identity
	Protocol string
	// Open is the number of open connections with this identity, or -1 if unknown.
	Open int
	// Configurations are the pushed configurations, newest first. There are several if indistinguishable clients pushed
	// different ones. It is then unknown which connection uses which configuration.
	Configurations []Configuration
	// More is the number of configurations that were dropped because the policy limits how many it keeps per identity.
	More int
}

// Ambiguous reports whether indistinguishable clients have pushed different configurations.
func (c *Client) Ambiguous() bool { return len(c.Configurations) > 1 }

// Configuration is one pushed configuration. Its strings are escaped with [Printable].
type Configuration struct {
	Entries      []Entry // in the order of the push; nil unless [Filter.Entries] is set
	Bytes        int     // [Size] of the push
	First, Last  time.Time
	Pushes       int64  // how often this configuration was pushed
	ConnectionID string // connection of the latest push
	Open         bool   // the connection of the latest push is still open
}
