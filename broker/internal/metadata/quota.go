package metadata

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// EntityType is the type of one part of a quota entity.
type EntityType string

// Kafka's entity types. A user and a client ID may be combined, but an IP address must stand alone.
const (
	EntityUser     EntityType = "user"
	EntityClientID EntityType = "client-id"
	EntityIP       EntityType = "ip"
)

// ConnectionCreationRate is the name of the only quota for IP addresses, in connections per second.
const ConnectionCreationRate = "connection_creation_rate"

// EntityPart is a user, a client ID or an IP address. A nil Name means the default entity of that type.
type EntityPart struct {
	Type EntityType
	Name *string
}

// Entity identifies the clients that a quota applies to. It has at most one part of each type, in any order.
type Entity []EntityPart

// Identity returns a map key for the entity. The key does not depend on the order of the entity's parts. NUL bytes
// separate the fields, "-" marks a default part, and "+" precedes a name.
func (e Entity) Identity() string {
	var b strings.Builder
	for _, p := range e.sorted() {
		b.WriteString(string(p.Type))
		if p.Name == nil {
			b.WriteString("\x00-")
			continue
		}
		b.WriteString("\x00+")
		b.WriteString(*p.Name)
		b.WriteString("\x00")
	}
	return b.String()
}

// sorted returns a copy of e with its parts sorted by type.
func (e Entity) sorted() Entity {
	return slices.SortedFunc(slices.Values(e), func(a, b EntityPart) int {
		return strings.Compare(string(a.Type), string(b.Type))
	})
}

// String formats the entity for messages, for example "user 'alice', default client-id".
func (e Entity) String() string {
	parts := make([]string, 0, len(e))
	for _, p := range e {
		if p.Name == nil {
			parts = append(parts, "default "+string(p.Type))
		} else {
			parts = append(parts, string(p.Type)+" '"+*p.Name+"'")
		}
	}
	return strings.Join(parts, ", ")
}

// Quota holds an entity and its quota values, keyed by name.
type Quota struct {
	Entity Entity
	Values map[string]float64
}

func (e Entity) validate() error {
	if len(e) == 0 {
		return errors.New("quota entity must not be empty")
	}
	hasType := make(map[EntityType]bool, len(e))
	for _, p := range e {
		switch p.Type {
		case EntityUser, EntityClientID, EntityIP:
		default:
			return fmt.Errorf("unknown quota entity type %q", p.Type)
		}
		if hasType[p.Type] {
			return fmt.Errorf("quota entity has two parts of type %s", p.Type)
		}
		hasType[p.Type] = true
		if p.Name != nil && *p.Name == "" {
			return fmt.Errorf("quota entity has an empty %s", p.Type)
		}
	}
	if hasType[EntityIP] && len(e) > 1 {
		return errors.New("an ip cannot be combined with another quota entity")
	}
	return nil
}
