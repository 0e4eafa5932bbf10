package metadata

import (
	"fmt"
	"maps"
	"slices"
)

// Broker is a broker's registration.
type Broker struct {
	ID          int32
	Epoch       int64  // log offset of the registration, so a later registration has a higher epoch
	Incarnation string // a UUID in Kafka's format, new for each start of the broker
	Rack        string // "" if the broker has no rack
	Listeners   []BrokerListener
	MinLevel    int16 // lowest metadata.version that the broker supports
	MaxLevel    int16 // highest metadata.version that the broker supports
	Fenced      bool  // the broker has left or missed its heartbeats, so clients are not sent to it
}

// BrokerListener is an advertised listener of a broker.
type BrokerListener struct {
	Name     string // such as EXTERNAL
	Protocol string // security protocol: PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL
	Host     string
	Port     int32
}

// supports reports whether the broker supports a level of metadata.version. Every broker supports level 0, which means
// that no level is finalized.
func (b Broker) supports(level int16) bool {
	return level == 0 || b.MinLevel <= level && level <= b.MaxLevel
}

// sameRegistration reports whether two registrations are equal, ignoring Epoch and Fenced.
func (b Broker) sameRegistration(other Broker) bool {
	return b.ID == other.ID && b.Incarnation == other.Incarnation && b.Rack == other.Rack &&
		slices.Equal(b.Listeners, other.Listeners) &&
		b.MinLevel == other.MinLevel && b.MaxLevel == other.MaxLevel
}

// Brokers returns all registrations, including fenced ones, sorted by ID. It is empty if no broker has registered.
func (i *Image) Brokers() []Broker {
	brokers := make([]Broker, 0, len(i.brokers))
	for _, id := range slices.Sorted(maps.Keys(i.brokers)) {
		brokers = append(brokers, i.brokers[id])
	}
	return brokers
}

// Broker returns the registration of a broker, which may be fenced.
func (i *Image) Broker(id int32) (Broker, bool) {
	b, ok := i.brokers[id]
	return b, ok
}

// liveBroker returns the registration of a broker, and reports whether it exists and is not fenced.
func (i *Image) liveBroker(id int32) (Broker, bool) {
	b, ok := i.brokers[id]
	return b, ok && !b.Fenced
}

// checkRegister rejects a registration if another incarnation of the broker is registered and unfenced, or if the
// broker does not support the finalized metadata.version. Otherwise it returns nil.
func (b *imageBuilder) checkRegister(r RegisterBroker) *RejectedError {
	old, ok := b.brokers[r.ID]
	if ok && !old.Fenced && old.Incarnation != r.Incarnation {
		return &RejectedError{
			Record: r, Detail: fmt.Sprintf("broker %d is %s", r.ID, old.Incarnation), Err: ErrDuplicateBroker,
		}
	}
	if level := b.features[MetadataVersion]; !r.supports(level) {
		return levelRejection(r, level, r.Broker)
	}
	return nil
}

// checkLevel rejects a metadata.version that any unfenced broker does not support. The error names the lowest such
// broker ID.
func (b *imageBuilder) checkLevel(r SetFeature) *RejectedError {
	if r.Name != MetadataVersion {
		return nil
	}
	for _, id := range slices.Sorted(maps.Keys(b.brokers)) {
		if broker := b.brokers[id]; !broker.Fenced && !broker.supports(r.Level) {
			return levelRejection(r, r.Level, broker)
		}
	}
	return nil
}

// levelRejection returns the rejection of record r because broker b does not support the given metadata.version level.
func levelRejection(r Record, level int16, b Broker) *RejectedError {
	err := &LevelError{Feature: MetadataVersion, Level: level, Broker: b.ID, Min: b.MinLevel, Max: b.MaxLevel}
	return &RejectedError{Record: r, Detail: err.Error(), Err: err}
}

func (b *imageBuilder) putBroker(r Broker) { b.setOrRemoveBroker(r.ID, &r) }

// setOrRemoveBroker sets the registration of a broker, or removes the registration if next is nil. It first copies the
// map of brokers if an image may share the map.
func (b *imageBuilder) setOrRemoveBroker(id int32, next *Broker) {
	if !b.ownsBrokers {
		b.brokers = maps.Clone(b.brokers)
		b.ownsBrokers = true
	}
	if b.keepUndo {
		old, ok := b.brokers[id]
		b.undo = append(b.undo, func() {
			if ok {
				b.brokers[id] = old
			} else {
				delete(b.brokers, id)
			}
		})
	}
	if next == nil {
		delete(b.brokers, id)
	} else {
		b.brokers[id] = *next
	}
}
