package audit

import (
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// evaluator finds what principals may do to resources from every address.
type evaluator struct {
	MatrixOptions

	book       *book
	authorizer *acl.Authorizer
	before44   *acl.Authorizer // nil unless it is wanted and can differ
	work       int
}

func newEvaluator(p *Policy, o MatrixOptions) *evaluator {
	e := &evaluator{MatrixOptions: o, book: newBook(p), authorizer: p.Authorizer()}
	if o.Before44 && slices.ContainsFunc(p.Rules, acl.Binding.HasRange) {
		e.before44 = p.before44().Authorizer()
	}
	return e
}

// before44 is the policy as Kafka before 4.4 evaluates it.
func (p *Policy) before44() *Policy {
	earlier := *p
	earlier.Rules = acl.WithoutCIDRMatching(p.Rules)
	return &earlier
}

// resources lists the selected resources.
func (e *evaluator) resources() []Resource {
	if e.Name != "" {
		return []Resource{{Type: e.Type, Name: e.Name}}
	}
	return slices.DeleteFunc(e.book.resources(), func(r Resource) bool { return e.Type != acl.UnknownResource && e.Type != r.Type })
}

// pairs is a lower bound of the pairs of a resource and a principal with ACLs for it.
func (e *evaluator) pairs(resources []Resource) (n int) {
	for _, r := range resources {
		most := 0
		for _, p := range e.book.covering(r.Type, r.Name) {
			most = max(most, len(e.book.rules[p])-1) // one may be User:*
		}
		n += most
	}
	return n
}

func (e *evaluator) progress(done, of int) {
	if e.Progress != nil && done%progressStep == 0 {
		e.Progress(done, of)
	}
}

// answer is the operations allowed from one class of addresses, as bit fields.
type answer struct {
	class

	allowed, before44 int32
}

func (a answer) now() int32     { return a.allowed }
func (a answer) earlier() int32 { return a.before44 }
func (a answer) differs() bool  { return a.allowed != a.before44 }

// answers evaluates a principal on a resource from all addresses; patterns are those that cover the resource.
func (e *evaluator) answers(r Resource, patterns []acl.Pattern, who string) ([]answer, error) {
	all := classes(e.book.hosts(patterns, who))
	if e.work += len(all); e.work > mostDecisions {
		return nil, ErrTooMany
	}
	answers := make([]answer, len(all))
	for i, c := range all {
		bits := allowedBits(e.authorizer, who, c.client, r)
		answers[i] = answer{c, bits, bits}
		if e.before44 != nil {
			answers[i].before44 = allowedBits(e.before44, who, c.client, r)
		}
	}
	return answers, nil
}

// grants groups addresses by the operations that allowed gives for them.
func grants(t acl.ResourceType, answers []answer, allowed func(answer) int32) []Grant {
	var all []Grant
	for _, same := range groupBy(answers, allowed) {
		all = append(all, Grant{rangesOf(same), operations(t, allowed(same[0]))})
	}
	return all
}

func rangesOf(answers []answer) []Range {
	ranges := make([]Range, len(answers))
	for i, a := range answers {
		ranges[i] = a.Range
	}
	return clients(ranges)
}

// groupBy puts items with equal keys together, in the order in which the keys first appear.
func groupBy[T any, K comparable](items []T, key func(T) K) [][]T {
	var groups [][]T
	index := map[K]int{}
	for _, item := range items {
		k := key(item)
		i, ok := index[k]
		if !ok {
			i, index[k] = len(groups), len(groups)
			groups = append(groups, nil)
		}
		groups[i] = append(groups[i], item)
	}
	return groups
}

// appendKey appends bytes that are equal exactly for equal ranges and operations.
func appendKey(key []byte, ranges []Range, ops []acl.Operation) []byte {
	for _, r := range ranges {
		key = append(r.Last.AppendTo(append(r.First.AppendTo(key), '-')), ',')
	}
	for _, op := range ops {
		key = append(key, byte(op))
	}
	return append(key, ';')
}
