package metadata

import (
	"fmt"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Record is one modification of the metadata. Only this package can implement it. To add a kind of record, define its
// type here, add a type number and its encoding in codec.go, and apply it in apply.go. Store its state in [Image], and
// include that in Image.records.
type Record interface {
	// validate checks the record on its own, without regard to the image.
	validate() error
}

// SetScram adds a SCRAM credential or replaces it.
type SetScram struct {
	User string
	ScramCredential
}

// RemoveScram removes a SCRAM credential, which must exist.
type RemoveScram struct {
	User      string
	Mechanism string // SCRAM-SHA-256 or SCRAM-SHA-512
}

// SetConfig sets a dynamic config, or removes it if Value is nil.
type SetConfig struct {
	Resource Resource
	Name     string
	Value    *string
}

// SetQuota sets a client quota, or removes it if Value is nil.
type SetQuota struct {
	Entity Entity
	Name   string // such as producer_byte_rate or connection_creation_rate
	Value  *float64
}

// SetFeature finalizes a feature at a level. Level 0 removes the feature.
type SetFeature struct {
	Name  string // such as metadata.version or group.version
	Level int16
}

// AddACL adds an ACL. Adding an ACL that already exists has no effect.
type AddACL struct {
	acl.Binding
	// Ungated creates the ACL as brokers before 4.4-IV1 did, which did not validate hosts. A host that contains a slash
	// is then accepted at any metadata.version, whether or not it is a valid CIDR range.
	Ungated bool
}

// RemoveACL removes an ACL, which must exist.
type RemoveACL struct {
	acl.Binding
}

// RegisterBroker registers a broker, replacing any earlier registration. It is rejected if the broker does not support
// the finalized metadata.version, or while another incarnation of it is registered and unfenced. The record's Epoch and
// Fenced are ignored: the epoch becomes the entry's offset, and the broker is unfenced.
type RegisterBroker struct {
	Broker
}

// FenceBroker marks a broker as unavailable, so that clients are no longer sent to it. It is rejected unless the broker
// is registered with this epoch and is unfenced.
type FenceBroker struct {
	ID    int32
	Epoch int64
}

// UnregisterBroker removes a broker's registration, which must exist. A broker that is still running registers again.
type UnregisterBroker struct {
	ID int32
}

// setCluster sets the ID of the cluster that the log belongs to. It is the first record of every log, and is accepted
// only once. So if several brokers initialize a log at the same time, only one succeeds.
type setCluster struct {
	ID string
}

// ResourceType is the type of a resource that has dynamic configs. The values are Kafka's.
type ResourceType int8

// The resource types whose configs are stored in the metadata log. Topic configs are stored by the engine.
const (
	ResourceBroker        ResourceType = 4
	ResourceClientMetrics ResourceType = 16
	ResourceGroup         ResourceType = 32
)

// Resource identifies the owner of dynamic configs. A broker's Name is its node ID, and an empty Name means the default
// for all brokers.
type Resource struct {
	Type ResourceType
	Name string
}

func (r Resource) String() string {
	switch r.Type {
	case ResourceBroker:
		if r.Name == "" {
			return "default broker"
		}
		return "broker " + r.Name
	case ResourceClientMetrics:
		return "client metrics " + r.Name
	case ResourceGroup:
		return "group " + r.Name
	}
	return fmt.Sprintf("resource type %d %s", r.Type, r.Name)
}
