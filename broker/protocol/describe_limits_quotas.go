package protocol

import "github.com/twmb/franz-go/pkg/kmsg"

// The client quotas that a brokerlab broker enforces.
const (
	ProducerByteRate = "producer_byte_rate"
	ConsumerByteRate = "consumer_byte_rate"
)

// KafkaOnlyQuotas returns the client quotas that Kafka enforces and a brokerlab broker does not.
func KafkaOnlyQuotas() []string { return []string{"request_percentage", "controller_mutation_rate"} }

// ThrottledByUpstream is the cause of a throttle time that the Kafka cluster behind a proxy has set.
const ThrottledByUpstream = "upstream"

// DescribeLimitsResponseClientQuotas holds the quotas of users and client IDs, with their usage on one broker. Names
// are truncated after 256 bytes.
type DescribeLimitsResponseClientQuotas struct {
	QuotaCount     int32 // total number of quotas; Quotas lists up to 1,000, choosing the most used
	Quotas         []DescribeLimitsResponseQuota
	ThrottledCount int32 // number of matching throttled clients; Throttled lists up to 1,000, longest wait first
	Throttled      []DescribeLimitsResponseThrottled

	UnknownTags kmsg.Tags
}

// DescribeLimitsResponseQuota is one quota of one entity. Clients whose traffic is measured together against the quota
// form a group. An entity with the default user or the default client ID has one group for each user or client ID, and
// each group gets the whole quota.
type DescribeLimitsResponseQuota struct {
	Name            string  // producer_byte_rate, consumer_byte_rate, request_percentage or controller_mutation_rate
	User            string  // the entity's user; "" if it has no user or the default user
	DefaultUser     bool    // the entity has the default user
	ClientID        string  // the entity's client ID; "" if it has no client ID or the default one
	DefaultClientID bool    // the entity has the default client ID
	Value           float64 // the quota; bytes per second for a byte rate
	Enforced        bool    // false: the quota is only stored, and the following fields are empty
	Groups          int32   // groups with traffic in the quota window
	InUse           float64 // bytes per second of the busiest group over the quota window; counted by the broker
	BusiestUser     string  // user of the busiest group; "" if the group covers all users
	BusiestClientID string  // client ID of the busiest group; "" if the group covers all client IDs
	Overflow        bool    // the broker tracks too many groups, so some share one rate and count as one group

	UnknownTags kmsg.Tags
}

// DescribeLimitsResponseThrottled describes the connections of one user and client ID that are muted for a throttle
// time.
type DescribeLimitsResponseThrottled struct {
	User            string // name of the principal
	ClientID        string // the client ID that the connections sent last
	Cause           string // producer_byte_rate, consumer_byte_rate, or "upstream" if the proxied cluster throttles
	Connections     int32  // muted connections; counted by the broker, exact
	RemainingMillis int64  // the longest remaining throttle time

	UnknownTags kmsg.Tags
}

// The encoded sizes of structs whose fields are all empty.
const (
	minQuotaSize     = 5 + 4 + 2*8 + 4 + 1
	minThrottledSize = 3 + 4 + 8 + 1
)

func (v *DescribeLimitsResponseClientQuotas) fields(c *codec) {
	c.int32(&v.QuotaCount)
	array(c, &v.Quotas, minQuotaSize, (*DescribeLimitsResponseQuota).fields)
	c.int32(&v.ThrottledCount)
	array(c, &v.Throttled, minThrottledSize, (*DescribeLimitsResponseThrottled).fields)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseQuota) fields(c *codec) {
	c.string(&v.Name)
	c.string(&v.User)
	c.bool(&v.DefaultUser)
	c.string(&v.ClientID)
	c.bool(&v.DefaultClientID)
	c.float64(&v.Value)
	c.bool(&v.Enforced)
	c.int32(&v.Groups)
	c.float64(&v.InUse)
	c.string(&v.BusiestUser)
	c.string(&v.BusiestClientID)
	c.bool(&v.Overflow)
	c.tags(&v.UnknownTags)
}

func (v *DescribeLimitsResponseThrottled) fields(c *codec) {
	c.string(&v.User)
	c.string(&v.ClientID)
	c.string(&v.Cause)
	c.int32(&v.Connections)
	c.int64(&v.RemainingMillis)
	c.tags(&v.UnknownTags)
}
