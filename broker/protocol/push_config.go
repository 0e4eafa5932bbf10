package protocol

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// CodeConfigTooLarge is CONFIG_TOO_LARGE, the error code for a push that exceeds client.config.max.bytes. It is not
// retriable. KIP-1324 assigns no number to the error; 137 is the first that Kafka 4.4 does not use.
const CodeConfigTooLarge int16 = 137

// The types of config values, numbered as in DescribeConfigs. KIP-1324 refers to ConfigDef.Type but specifies no
// numbers, so other clients may number the types differently. A broker therefore accepts any value.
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
	Version int16 // request version; only 0 exists

	Configs []PushConfigRequestConfig // the configs; a client that has none sends no request

	UnknownTags kmsg.Tags

	key int16
}

// PushConfigRequestConfig is one client config.
type PushConfigRequestConfig struct {
	Key       string // Kafka client config name
	Value     string // the value as text; a null value cannot be pushed
	Type      int8   // config type, see [ConfigTypeUnknown] and the constants after it; any value is accepted
	IsDefault bool   // the user did not set this config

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

// minPushedConfigSize is the encoded size of a config whose fields are all empty.
const minPushedConfigSize = 1 + 1 + 1 + 1 + 1

func (v *PushConfigRequest) fields(c *codec) {
	array(c, &v.Configs, minPushedConfigSize, (*PushConfigRequestConfig).fields)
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

// NewPtrPushConfigRequest returns an empty request with the default API key.
func NewPtrPushConfigRequest() *PushConfigRequest { return new(PushConfigRequest) }
