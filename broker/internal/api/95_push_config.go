package api

import (
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/network"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// pushConfig passes a client's configuration to the policy (KIP-1324). Only that client waits for the policy; no I/O
// thread does.
//
// Versions: 0.
// Needs: authentication only.
// Errors: CONFIG_TOO_LARGE (137) if keys and values exceed client.config.max.bytes, checked before the policy runs;
// INVALID_REQUEST for an empty or duplicate key; UNKNOWN_SERVER_ERROR if the policy fails, panics, is overloaded or
// exceeds client.config.policy.timeout.ms; UNSUPPORTED_VERSION if there is no policy, in which case the API is not
// advertised. ErrorMessage gives the cause.
// Differs from Kafka: Kafka has no such API yet. Where the KIP is silent: the size is measured before redaction, types are
// stored as sent, likely secrets are redacted before the policy sees them, an empty push is valid, and a connection that
// pushes too often is refused for a while.
func pushConfig(q *call, req *protocol.PushConfigRequest) {
	p := q.server.pushes
	if p == nil {
		q.refuse(req, kerr.UnsupportedVersion, "This broker has no client config policy (client.config.policy.class.name).")
		return
	}
	entries := make([]configpush.Entry, len(req.Configs))
	for i := range req.Configs {
		c := &req.Configs[i]
		entries[i] = configpush.Entry{Key: c.Key, Value: c.Value, Type: c.Type, Default: c.IsDefault}
	}
	size, most := configpush.Size(entries), int(p.maxBytes.Load())
	p.metrics.bytes.Add(float64(size))
	if size > most {
		p.refused(q, entries, size, most)
		q.answer(errorResponse(req, protocol.CodeConfigTooLarge, fmt.Sprintf(
			"The client configuration has %d bytes of keys and values, which is more than client.config.max.bytes, %d.", size, most)))
		return
	}
	if why := strangeKey(entries); why != "" {
		p.metrics.result(pushInvalid)
		q.refuse(req, kerr.InvalidRequest, why)
		return
	}
	configpush.Redact(entries)
	p.submit(q, req, &configpush.Push{Context: q.pushContext(), Entries: entries, Bytes: size, Received: q.received})
}

// strangeKey says what is wrong with the keys of a push.
func strangeKey(entries []configpush.Entry) string {
	seen := make(map[string]bool, len(entries))
	for i := range entries {
		key := entries[i].Key
		switch {
		case key == "":
			return fmt.Sprintf("The key of configuration %d is empty.", i+1)
		case seen[key]:
			const most = 200
			return "The client configuration has a duplicate key: " + configpush.Printable(key[:min(len(key), most)])
		}
		seen[key] = true
	}
	return ""
}

// pushContext is what the broker knows of who pushes.
func (q *call) pushContext() configpush.Context {
	c := contextOf(q.conn)
	c.CorrelationID, c.Version = q.header.CorrelationID, q.header.Version
	return c
}

// contextOf is what the broker knows of a connection.
func contextOf(conn *network.Conn) configpush.Context {
	c := configpush.Context{
		Listener: conn.Listener().Name, Protocol: conn.Listener().Protocol.String(), Address: conn.Remote().Addr(),
		ConnectionID: conn.ID(), Connected: conn.Since(),
	}
	c.Principal, _ = who(conn)
	if id := conn.Identity(); id != nil {
		c.ClientID, c.Software, c.SoftwareVersion = id.ClientID, id.Software, id.SoftwareVersion
	}
	return c
}
