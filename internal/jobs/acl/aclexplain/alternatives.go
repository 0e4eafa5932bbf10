package aclexplain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// kafkaOf assumes KRaft unless the settings have one of the ZooKeeper authorizers.
func kafkaOf(s *aclsource.Setup) aclneeds.Kafka {
	return aclneeds.Kafka{
		ZooKeeper: s.Config != nil && strings.HasPrefix(s.Config.Authorizer, "kafka.security."),
		Before28:  s.Version.Before(2, 8),
	}
}

// stillSucceeds returns a note for each other permission of the client that passes a request's check for q.
func (e *Explainer) stillSucceeds(q acl.Query) (notes []string) {
	for _, row := range aclneeds.Requests() {
		for _, check := range row.Checks {
			applies := check.Permission == aclneeds.Of(q.Operation, q.Type) && check.Or.In(e.kafka)
			if !applies || !e.holds(q, check.Or) {
				continue
			}
			if note := alternativeNote(row, check); !slices.Contains(notes, note) {
				notes = append(notes, note)
			}
		}
	}
	if check := aclneeds.ReplicaFetch(); check.Permission == aclneeds.Of(q.Operation, q.Type) && e.holds(q, check.Or) {
		notes = append(notes, check.Or.Override)
	}
	return notes
}

// stillFails returns a note if DeleteTopics fails although q, its main check, is allowed.
func (e *Explainer) stillFails(q acl.Query) []string {
	check := aclneeds.MainCheck("DeleteTopics")
	if check.Permission != aclneeds.Of(q.Operation, q.Type) || e.holds(q, check.Or) {
		return nil
	}
	q.Operation = acl.Describe
	if e.own.Authorize(q) {
		return nil
	}
	return []string{"DeleteTopics by name still fails: it also needs DESCRIBE on the topic, which is denied"}
}

// holds reports whether the client of q has an alternative on at least one resource.
func (e *Explainer) holds(q acl.Query, a *aclneeds.Alternative) bool {
	q.Operation = acl.Operation(a.Operation)
	q.Type = acl.ResourceType(a.Resource)
	if q.Type != acl.Cluster {
		return e.own.AuthorizeByType(q.Principal, q.Client, q.Operation, q.Type)
	}
	q.Name = acl.ClusterName
	return e.own.Authorize(q)
}

// alternativeNote names the row's API, unless every request with the check's permission has the same alternative.
func alternativeNote(row aclneeds.Request, check aclneeds.Check) string {
	operation := acl.Operation(check.Or.Operation)
	if acl.ResourceType(check.Or.Resource) == acl.User {
		return fmt.Sprintf("%s still succeeds if the client's %s covers the token's owner", row.API, operation)
	}
	differs := func(other aclneeds.Check) bool { return other.Permission == check.Permission && other.Or != check.Or }
	request := "the request"
	if slices.ContainsFunc(aclneeds.Requests(), func(r aclneeds.Request) bool { return slices.ContainsFunc(r.Checks, differs) }) {
		request = row.API
	}
	return request + " still succeeds: " + cmp.Or(check.Or.Override, operation.String()+" on the cluster is enough for it")
}

// Override describes a permission on the cluster resource that makes Kafka skip the check of a topic's ACLs.
type Override struct {
	Text string
	// Principals lists the principals, other than super users, that have the permission from at least one address. It
	// may include [audit.SomebodyElse].
	Principals []string
}

// Overrides returns those that the selected part of a matrix does not show in its cells for topics.
func Overrides(s *aclsource.Setup, want audit.Want) ([]Override, error) {
	cells, err := audit.Matrix(clusterPolicy(s), audit.Want{Principal: want.Principal, Type: acl.Cluster, Name: acl.ClusterName})
	if err != nil {
		return nil, err
	}
	var all []Override
	for _, check := range append(slices.Clip(aclneeds.Overridden()), aclneeds.ReplicaFetch()) {
		selected := want.Type == acl.UnknownResource || want.Type == acl.ResourceType(check.Resource)
		onCluster := acl.ResourceType(check.Or.Resource) == acl.Cluster
		if !selected || !onCluster || !check.Or.In(kafkaOf(s)) {
			continue
		}
		o := Override{Text: check.Or.Override}
		for _, q := range holders(s, cells, acl.Operation(check.Or.Operation)) {
			o.Principals = append(o.Principals, q.Principal)
		}
		if len(o.Principals) > 0 {
			all = append(all, o)
		}
	}
	return all, nil
}

// GainedOverrides says what the permissions on the cluster that changes allow do to topics.
func GainedOverrides(s *aclsource.Setup, changes []audit.Change) (texts []string) {
	for _, check := range aclneeds.Overridden() {
		gains := func(c audit.Change) bool {
			return c.Resource.Type == acl.Cluster && slices.Contains(c.Allowed, acl.Operation(check.Or.Operation))
		}
		text := check.Or.Override + "."
		if check.Or.In(kafkaOf(s)) && !slices.Contains(texts, text) && slices.ContainsFunc(changes, gains) {
			texts = append(texts, text)
		}
	}
	return texts
}

// clusterPolicy is the policy of a setup with only the ACLs on the cluster.
func clusterPolicy(s *aclsource.Setup) *audit.Policy {
	p := s.Policy()
	p.Rules = slices.DeleteFunc(slices.Clone(p.Rules), func(b acl.Binding) bool { return b.Type != acl.Cluster })
	return p
}

// holders returns one allowed query for each principal, other than a super user, that has an operation in some of the cells.
func holders(s *aclsource.Setup, cells []audit.Cell, operation acl.Operation) (queries []acl.Query) {
	found := map[string]bool{}
	for i := range cells {
		c := &cells[i]
		_, super := s.SuperUsers[c.Principal]
		if super || found[c.Principal] || !slices.Contains(c.Allowed, operation) {
			continue
		}
		found[c.Principal] = true
		queries = append(queries, acl.Query{Principal: c.Principal, Client: c.Witness, Operation: operation, Type: c.Resource.Type, Name: c.Resource.Name})
	}
	return queries
}
