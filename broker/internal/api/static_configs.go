package api

import (
	"strings"

	"github.com/brokerlab/brokerlab/broker/internal/dynamicconfig"
)

// isEnabled reports whether a read-only boolean config is true, in the broker's properties or by Kafka's default.
func (s *Server) isEnabled(name string) bool {
	return strings.EqualFold(dynamicconfig.Values(s.opts.Properties.Static).Get(name), "true")
}
