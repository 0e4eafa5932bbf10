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
// Differs from Kafka: Kafka has no such API yet. Where the KIP is silent: the size is measured before redaction, types
// are stored as sent, likely secrets are redacted before the policy sees them, an empty push is valid, and a connection
// that pushes too often is refused for a while.
func pushConfig(c *call, req *protocol.PushConfigRequest) {
	processor := c.server.pushes
	if processor == nil {
		c.respondError(req, kerr.UnsupportedVersion,
			"This broker has no client config policy (client.config.policy.class.name).")
		return
	}
	entries := make([]configpush.Entry, len(req.Configs))
	for i := range req.Configs {
		config := &req.Configs[i]
		entries[i] = configpush.Entry{
			Key: config.Key, Value: config.Value, Type: config.Type, Default: config.IsDefault,
		}
	}
	size := configpush.Size(entries)
	limit := int(processor.maxBytes.Load())
	processor.metrics.bytes.Add(float64(size))
	if size > limit {
		processor.recordTooLarge(c, entries, size, limit)
		c.respond(errorResponse(req, protocol.CodeConfigTooLarge, fmt.Sprintf(
			"The client configuration has %d bytes of keys and values, which is more than client.config.max.bytes, %d.",
			size, limit)))
		return
	}
	if errMsg := validatePushKeys(entries); errMsg != "" {
		processor.metrics.countResult(pushInvalid)
		c.respondError(req, kerr.InvalidRequest, errMsg)
		return
	}
	configpush.Redact(entries)
	processor.submit(c, req, &configpush.Push{
		Context: c.pushContext(), Entries: entries, Bytes: size, Received: c.received,
	})
}

// validatePushKeys returns an error message if a pushed key is empty or a duplicate, and "" otherwise.
func validatePushKeys(entries []configpush.Entry) string {
	seen := make(map[string]bool, len(entries))
	for i := range entries {
		key := entries[i].Key
		switch {
		case key == "":
			return fmt.Sprintf("The key of configuration %d is empty.", i+1)
		case seen[key]:
			const maxQuotedBytes = 200
			return "The client configuration has a duplicate key: " +
				configpush.Printable(key[:min(len(key), maxQuotedBytes)])
		}
		seen[key] = true
	}
	return ""
}

// pushContext describes the connection and the request of a push for the policy.
func (c *call) pushContext() configpush.Context {
	info := connectionContext(c.conn)
	info.CorrelationID, info.Version = c.header.CorrelationID, c.header.Version
	return info
}

// connectionContext describes a connection and its client for the policy.
func connectionContext(conn *network.Conn) configpush.Context {
	info := configpush.Context{
		Listener: conn.Listener().Name, Protocol: conn.Listener().Protocol.String(), Address: conn.Remote().Addr(),
		ConnectionID: conn.ID(), Connected: conn.Since(),
	}
	info.Principal, _ = connectionPrincipal(conn)
	if id := conn.Identity(); id != nil {
		info.ClientID = id.ClientID
		info.Software = id.Software
		info.SoftwareVersion = id.SoftwareVersion
	}
	return info
}
