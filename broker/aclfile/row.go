package aclfile

import (
	"errors"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// row is a rule as the formats have it: seven texts.
type row struct {
	resourceType, name, patternType, principal, host, operation, permission string
}

// binding makes a rule of texts, or all the reasons why they are none.
func (r row) binding() (acl.Binding, []error) {
	b := acl.Binding{Pattern: acl.Pattern{Name: r.name}, Principal: r.principal, Host: r.host}
	var problems []error
	note := func(err error) {
		if err != nil {
			problems = append(problems, err)
		}
	}
	var err error
	b.Type, err = acl.ParseResourceType(r.resourceType)
	note(err)
	b.Kind, err = acl.ParsePatternType(r.patternType)
	note(err)
	b.Operation, err = acl.ParseOperation(r.operation)
	note(err)
	b.Permission, err = acl.ParsePermission(r.permission)
	note(err)
	if len(problems) > 0 {
		return b, problems
	}
	return b, valid(b)
}

// valid says what no cluster would have taken. A range that does not parse may be in a cluster: older ones took any host.
func valid(b acl.Binding) []error {
	if acl.IsCIDR(b.Host) {
		b.Host = acl.AnyHost
	}
	if refused := acl.Validate(b, newest); refused != nil {
		return []error{errors.New(refused.Message)}
	}
	return nil
}

// newest is a level of metadata.version at which hosts may be ranges.
const newest = 33

func (p *reading) add(line int, r row) {
	b, problems := r.binding()
	for _, err := range problems {
		p.problem(line, "%v", err)
	}
	if problems == nil {
		p.entries = append(p.entries, Entry{b, line})
	}
}
