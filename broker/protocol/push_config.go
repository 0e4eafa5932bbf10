package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CodeConfigTooLarge is CONFIG_TOO_LARGE, the answer to a push of more bytes than client.config.max.bytes. KIP-1324 gives
// the error no number; 137 is the first that Kafka 4.4 has not given to another. Not retriable.
const CodeConfigTooLarge int16 = 137

// The types of configuration values, with the numbers of DescribeConfigs. KIP-1324 says "ConfigDef.Type" and gives no
// numbers, so that another client's may mean something else: a broker keeps whatever byte it is sent.
const (
	ConfigTypeUnknown int8 = iota
	ConfigTypeBoolean
	ConfigTypeString
	ConfigTypeInt
	ConfigTypeShort
	ConfigTypeLong
	ConfigTypeDouble
	ConfigTypeList
	ConfigTypeClass
	ConfigTypePassword
)

// PushConfigRequest sends a client's configuration to a broker (KIP-1324). A client sends it once, before its first
// regular request.
type PushConfigRequest struct {
	Version int16 // 0 only

	Configs []PushConfigRequestConfig // a client with no configs to push sends no request

	UnknownTags kmsg.Tags

	key int16
}

// PushConfigRequestConfig is one client config.
type PushConfigRequestConfig struct {
	Key       string // Kafka client config name
	Value     string // the value as text; a null value cannot be pushed
	Type      int8   // config type, see [ConfigTypeUnknown] and the constants after it; any value is accepted
	IsDefault bool   // the user did not set it

	UnknownTags kmsg.Tags
}

// PushConfigResponse reports whether the broker accepted the configuration.
type PushConfigResponse struct {
	Version int16

	ThrottleMillis int32   // throttle time in milliseconds; always 0
	ErrorCode      int16   // Kafka error code; 0: no error
	ErrorMessage   *string // description of the error; nil without one

	UnknownTags kmsg.Tags

	key int16
}

// leastPushedConfig is the size of a configuration whose fields are all empty.
const leastPushedConfig = 1 + 1 + 1 + 1 + 1

func (v *PushConfigRequest) fields(c *codec) {
	array(c, &v.Configs, leastPushedConfig, (*PushConfigRequestConfig).fields)
	c.tags(&v.UnknownTags)
}

func (v *PushConfigRequestConfig) fields(c *codec) {
	c.string(&v.Key)
	c.string(&v.Value)
	c.int8(&v.Type)
	c.bool(&v.IsDefault)
	c.tags(&v.UnknownTags)
}

func (v *PushConfigResponse) fields(c *codec) {
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.nullableString(&v.ErrorMessage)
	c.tags(&v.UnknownTags)
}

// NewPtrPushConfigRequest returns an empty request under the standard key.
func NewPtrPushConfigRequest() *PushConfigRequest { return new(PushConfigRequest) }
