package kafkalimits

import (
	"math"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
)

// FromProperties describes a broker from its effective configs and a listing of its process, which may be nil, without a connection
// to it. It has no quotas and no addresses.
func FromProperties(properties map[string]string, process *kafkalist.Result) *protocol.DescribeLimitsResponse {
	resp, _ := describe(properties, process)
	return resp
}

// WithAddresses is [FromProperties] with a row for every client address.
func WithAddresses(properties map[string]string, process *kafkalist.Result) *protocol.DescribeLimitsResponse {
	resp, d := describe(properties, process)
	resp.Addresses, resp.AddressCount = d.addresses()
	return resp
}

// NumberIn returns the value of a property, or unset if that is not an integer.
func NumberIn(properties map[string]string, key string, unset int64) int64 {
	if n, err := strconv.ParseInt(strings.TrimSpace(properties[key]), 10, 64); err == nil {
		return n
	}
	return unset
}

func describe(properties map[string]string, process *kafkalist.Result) (*protocol.DescribeLimitsResponse, *description) {
	d := description{configs: Configs{}, filter: admin.LimitsFilter{Addresses: math.MaxInt32}}
	for name, value := range properties {
		d.configs[name] = kmsg.DescribeConfigsResponseResourceConfig{Name: name, Value: &value, Source: kmsg.ConfigSourceStaticBrokerConfig}
	}
	if process != nil {
		d.usage = count(d.configs.Endpoints("listeners"), process)
	}
	resp := protocol.NewPtrDescribeLimitsResponse()
	resp.Listeners = d.listeners()
	resp.Limits = d.limits(resp.Listeners)
	return resp, &d
}
