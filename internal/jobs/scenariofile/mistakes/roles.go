package mistakes

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/kafkaconfig"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
)

// checkRoles finds contradictions between the keys of a file for KRaft.
func (c *checker) checkRoles() {
	if c.values[rolesKey] == "" {
		return
	}
	if serverconfig.IsZooKeeperAuthorizer(c.values[authorizerKey]) {
		c.refuse(authorizerKey, "this authorizer needs ZooKeeper, but process.roles selects KRaft",
			map[string]string{authorizerKey: serverconfig.StandardAuthorizer})
	}
	if roles, _ := kafkaconfig.Lookup(rolesKey); roles.Check(c.values[rolesKey]) != nil {
		return // checkValues reports that, and the rest would only follow from it
	}
	c.checkVoters()
	c.checkControllerListeners()
	c.checkEarlyListeners()
	c.checkAdvertisedController()
}

func (c *checker) isController() bool { return slices.Contains(c.list(rolesKey), "CONTROLLER") }

func (c *checker) listenerNames() []string { return c.namesIn(listenersKey) }

// namesIn returns the names in a list of listeners.
func (c *checker) namesIn(key string) []string {
	var names []string
	for _, entry := range c.list(key) {
		name, _, _ := strings.Cut(entry, "://")
		names = append(names, name)
	}
	return names
}

// nodeID returns the node's ID, if the file has a valid one.
func (c *checker) nodeID() (id int, isKnown bool) {
	id, err := strconv.Atoi(cmp.Or(c.values["node.id"], c.values["broker.id"]))
	return id, err == nil && id >= 0 && !c.isUnknown["node.id"]
}

// voterIDs returns the IDs of the voters. isValid is false if a voter has none.
func (c *checker) voterIDs() (ids []int, isValid bool) {
	for _, voter := range c.list(votersKey) {
		text, _, _ := strings.Cut(voter, "@")
		id, err := strconv.Atoi(text)
		if err != nil {
			return nil, false
		}
		ids = append(ids, id)
	}
	return ids, true
}

func (c *checker) checkVoters() {
	voters, isValid := c.voterIDs()
	id, hasID := c.nodeID()
	node := "node " + strconv.Itoa(id)
	switch isVoter := slices.Contains(voters, id); {
	case !isValid:
		c.refuse(votersKey, "a voter has no ID (expected: ID@HOST:PORT)", emptied(votersKey))
	case !hasID, len(voters) == 0:
	case c.isController() && !isVoter:
		c.refuse(votersKey, node+" has the controller role, but is not a voter", emptied(votersKey))
	case !c.isController() && isVoter:
		c.refuse(votersKey, node+" is a voter, but lacks the controller role", emptied(votersKey))
	}
}

func (c *checker) checkControllerListeners() {
	listeners := c.listenerNames()
	protocols, _ := serverconfig.ParseProtocolMap(c.values[protocolsKey])
	for _, name := range c.list(controllersKey) {
		switch isOpen := slices.Contains(listeners, name); {
		case len(listeners) == 0:
		case c.isController() && !isOpen:
			c.refuse(listenersKey, "the node has the controller role, but lacks the controller listener "+name, emptied(rolesKey))
		case !c.isController() && isOpen:
			c.refuse(listenersKey, name+" is a controller listener, but the node lacks the controller role", emptied(rolesKey))
		}
		if len(protocols) > 0 && protocols[name] == "" {
			c.refuse(protocolsKey, "it lacks the controller listener "+name, c.completeProtocolMap())
		}
	}
}

func (c *checker) checkEarlyListeners() {
	const key = "early.start.listeners"
	known := slices.Concat(c.listenerNames(), c.list(controllersKey))
	for _, name := range c.list(key) {
		if c.values[listenersKey] != "" && !slices.Contains(known, name) {
			c.refuse(key, "there is no listener "+name, emptied(key))
		}
	}
}

// completeProtocolMap returns the override that gives each listener a protocol.
func (c *checker) completeProtocolMap() map[string]string {
	protocols, _ := serverconfig.ParseProtocolMap(c.values[protocolsKey])
	for _, l := range c.node.Listeners {
		protocols[l.Name] = l.Protocol
	}
	for _, name := range c.list(controllersKey) {
		protocols[name] = cmp.Or(protocols[name], "PLAINTEXT")
	}
	var entries []string
	for _, name := range slices.Sorted(maps.Keys(protocols)) {
		entries = append(entries, name+":"+protocols[name])
	}
	return map[string]string{protocolsKey: strings.Join(entries, ",")}
}
