package quota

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

// byteLimits holds quotas in bytes per second. It is not modified after it is published.
type byteLimits struct {
	byEntity map[ClientEntity]float64
	// allUsers is true if every entity has a user, and allClientIDs if every entity has a client ID. anyClientID is
	// true if at least one entity has a client ID.
	allUsers, allClientIDs, anyClientID bool
}

// newByteLimits wraps the given quotas, and records which parts (user, client ID) their entities have.
func newByteLimits(byEntity map[ClientEntity]float64) *byteLimits {
	l := &byteLimits{byEntity: byEntity, allUsers: true, allClientIDs: true}
	for e := range byEntity {
		l.allUsers = l.allUsers && e.User != Name{}
		l.allClientIDs = l.allClientIDs && e.ClientID != Name{}
		l.anyClientID = l.anyClientID || e.ClientID != Name{}
	}
	return l
}

// group returns the group of a client. The most specific matching entity with a quota decides: the group has the same
// parts (user, client ID or both), with the client's own names in place of defaults. If all entities have the same
// parts, Kafka groups every client by those parts, even a client without a quota.
func (l *byteLimits) group(user, clientID string) Group {
	switch {
	case l.allUsers && l.allClientIDs:
		return Group{user, clientID}
	case !l.anyClientID:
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
// there is none. As in Kafka, a default does not match an empty name.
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
