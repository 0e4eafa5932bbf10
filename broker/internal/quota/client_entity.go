package quota

import "sync"

// Name is the user or the client ID of a [ClientEntity]. The zero value means that the entity has no such part.
type Name struct {
	Value   string // the user name or client ID; "" if Default is set
	Default bool
}

// ClientEntity is the entity on which a byte-rate quota is set: a user, a client ID, or both.
type ClientEntity struct{ User, ClientID Name }

// Group identifies the clients that share one measured rate, as Kafka's metric tags do. An empty field stands for any
// user, or for any client ID.
type Group struct{ User, ClientID string }

// byteLimits holds quotas in bytes per second. The zero value has none. It is safe for concurrent use.
type byteLimits struct {
	mu       sync.RWMutex // guards the fields below
	byEntity map[ClientEntity]float64
	// the numbers of entities that have a user, and that have a client ID
	withUser, withClientID int
}

// set changes the quotas of the given entities in one step. A quota of 0 is removed.
func (l *byteLimits) set(limits map[ClientEntity]float64) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.byEntity == nil {
		l.byEntity = map[ClientEntity]float64{}
	}
	for entity, limit := range limits {
		before := len(l.byEntity)
		if limit == 0 {
			delete(l.byEntity, entity)
		} else {
			l.byEntity[entity] = limit
		}
		added := len(l.byEntity) - before // -1 for a removal
		if entity.User != (Name{}) {
			l.withUser += added
		}
		if entity.ClientID != (Name{}) {
			l.withClientID += added
		}
	}
}

// clientLimit is the group of a client, and its quota.
type clientLimit struct {
	group   Group
	entity  ClientEntity // the entity whose quota applies; the zero value unless limited
	limit   float64
	limited bool
}

// ofClient returns the group and the quota of a client. measured is false while no entity has a quota.
func (l *byteLimits) ofClient(user, clientID string) (c clientLimit, measured bool) {
	l.mu.RLock()
	defer l.mu.RUnlock()
	if len(l.byEntity) == 0 {
		return c, false
	}
	c.group = l.group(user, clientID)
	c.entity, c.limit, c.limited = l.quota(c.group)
	return c, true
}

// entityOf returns the entity whose quota applies to a group, or the zero value.
func (l *byteLimits) entityOf(g Group) ClientEntity {
	l.mu.RLock()
	defer l.mu.RUnlock()
	entity, _, _ := l.quota(g)
	return entity
}

// group returns the group of a client. The most specific matching entity with a quota decides: the group has the same
// parts (user, client ID or both), with the client's own names in place of defaults. If all entities have the same
// parts, Kafka groups every client by those parts, even a client without a quota. The caller must hold l.mu.
func (l *byteLimits) group(user, clientID string) Group {
	switch {
	case l.withUser == len(l.byEntity) && l.withClientID == len(l.byEntity):
		return Group{user, clientID}
	case l.withClientID == 0:
		return Group{User: user}
	}
	for _, userPart := range [...]Name{{Value: user}, {Default: true}} {
		for _, clientPart := range [...]Name{{Value: clientID}, {Default: true}} {
			_, set := l.byEntity[ClientEntity{userPart, clientPart}]
			hasBothParts := userPart != Name{} && clientPart != Name{}
			if set && hasBothParts {
				return Group{user, clientID}
			}
		}
		if _, set := l.byEntity[ClientEntity{User: userPart}]; set {
			return Group{User: user}
		}
	}
	return Group{ClientID: clientID}
}

// quota returns the most specific entity with a quota that matches a group, and that quota. The last result is false if
// there is none. As in Kafka, a default does not match an empty name. The caller must hold l.mu.
func (l *byteLimits) quota(g Group) (entity ClientEntity, limit float64, limited bool) {
	for _, userPart := range [...]Name{{Value: g.User}, {Default: g.User != ""}} {
		for _, clientPart := range [...]Name{{Value: g.ClientID}, {Default: g.ClientID != ""}} {
			if limit, limited = l.byEntity[ClientEntity{userPart, clientPart}]; limited {
				return ClientEntity{userPart, clientPart}, limit, true
			}
		}
	}
	return ClientEntity{}, 0, false
}
