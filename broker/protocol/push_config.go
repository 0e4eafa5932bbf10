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

// PushConfigRequest tells a broker what a client is configured with (KIP-1324): once in the client's life, before its
// first other request.
type PushConfigRequest struct {
	Version int16 // 0 only

	Configs []PushConfigRequestConfig // a client that has none to tell sends no request

	UnknownTags kmsg.Tags

	key int16
}

// PushConfigRequestConfig is one configuration of a client.
type PushConfigRequestConfig struct {
	Key       string // its name, as Kafka's clients call it
	Value     string // as text; a null cannot be pushed
	Type      int8   // see [ConfigTypeUnknown] and those after it; any byte may come
	IsDefault bool   // the user has not set it

	UnknownTags kmsg.Tags
}

// PushConfigResponse says whether the broker took what it was told.
type PushConfigResponse struct {
	Version int16

	ThrottleMillis int32   // for how long the broker throttles the client, in milliseconds; always 0 today
	ErrorCode      int16   // Kafka's error code; 0: none
	ErrorMessage   *string // what is wrong, in words; nil without an error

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
