package plan

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/kafka/serverconfig"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

// Access returns the ACLs and the settings by which a broker decides requests in a state.
func (p *Plan) Access(s *State, broker string) (*aclsource.Setup, error) {
	n := s.Node(broker).inEffect()
	config, err := serverconfig.FromMap(netlab.BrokerProperties(p.File, n))
	if err != nil {
		return nil, err
	}
	setup := &aclsource.Setup{Config: config, AllowEveryone: config.AllowEveryone, Version: kafkaversion.ForNode(n.Version)}
	setup.Version.CIDR = setup.Version.CIDR || p.Implemented.CIDRACLs
	if setup.SuperUsers, err = acl.ParseSuperUsers(config.SuperUsers); err != nil {
		return nil, err
	}
	if config.Authorizer == "" {
		setup.AllowEveryone = true
		return setup, nil
	}
	if setup.Entries, _, err = aclsource.LabEntries(p.File); err != nil {
		return nil, err
	}
	for i := range s.steps {
		setup.Entries = aclsource.AfterStep(setup.Entries, p.Steps[i].Step)
	}
	setup.ACLs = aclsource.Bindings(setup.Entries)
	return setup, nil
}

// entriesOf converts the ACLs of a step.
func entriesOf(acls []topology.ACL) []aclsource.Entry {
	entries, _, _ := aclsource.LabEntries(&topology.Lab{ACLs: acls}) // the step itself reports an invalid ACL
	return entries
}

// Revocations returns the ALLOWs that a step removes, and the DENYs that it adds.
func (s *Step) Revocations() []acl.Binding {
	only := func(acls []topology.ACL, permission acl.Permission) []acl.Binding {
		return slices.DeleteFunc(aclsource.Bindings(entriesOf(acls)), func(b acl.Binding) bool { return b.Permission != permission })
	}
	return slices.Concat(only(s.RemoveACLs, acl.Allow), only(s.AddACLs, acl.Deny))
}

// Permissions returns what a group's clients must be allowed, without a principal and an address.
func Permissions(c *topology.Clients) []acl.Query {
	if c.Topic == "" {
		return nil
	}
	onTopic := func(op acl.Operation) acl.Query { return acl.Query{Operation: op, Type: acl.Topic, Name: c.Topic} }
	needed := []acl.Query{onTopic(acl.Describe)}
	if behaviour := fleet.Behaviour(c.Behaviour); behaviour == fleet.Produce {
		needed = append(needed, onTopic(acl.Write))
	} else if behaviour == fleet.Consume {
		needed = append(needed, onTopic(acl.Read))
	}
	if c.App != nil && c.App.Consumer() {
		for _, op := range []acl.Operation{acl.Describe, acl.Read} {
			needed = append(needed, acl.Query{Operation: op, Type: acl.Group, Name: c.App.GroupID})
		}
	}
	return needed
}
