package aclfile

import (
	"errors"
	"strings"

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

// binding is [row.binding] with the four keywords parsed once per combination.
func (p *reading) binding(r row) (acl.Binding, []error) {
	words := row{resourceType: r.resourceType, patternType: r.patternType, operation: r.operation, permission: r.permission}
	if b, ok := p.parsed[words]; ok {
		b.Name, b.Principal, b.Host = r.name, r.principal, r.host
		return b, valid(b)
	}
	b, problems := r.binding()
	if problems == nil {
		if p.parsed == nil {
			p.parsed = map[row]acl.Binding{}
		}
		p.parsed[words] = b
	}
	return b, problems
}

func (p *reading) add(line int, r row) {
	if len(p.entries) == MaxACLs && p.fatal == nil {
		p.fatal = errors.New(p.at(line, "the file has more than the limit of %d ACLs: %s", MaxACLs, splitFile))
	}
	if p.stopped() {
		return
	}
	b, problems := p.binding(r)
	for _, err := range problems {
		p.problem(line, "%s", shortenTo(err.Error(), 3*longestQuote))
	}
	if problems != nil {
		return
	}
	p.entries = append(p.entries, Entry{b, line})
	for _, text := range []string{b.Name, b.Principal, b.Host} {
		if (strings.Contains(text, "{{") || strings.Contains(text, "${")) && p.once("placeholder") {
			p.warn(line, "%q looks like a placeholder and is read literally: render the template first", shorten(text))
		}
	}
}
