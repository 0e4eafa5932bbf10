// Package aclneeds is the table of the permissions that Apache Kafka checks for each request of a client. The ACL tools read it,
// and internal/jobs/acl/authorization checks each row against Kafka and against brokerlab's broker.
//
// It evaluates no ACLs. Package acl imports it, so operations and resource types are Kafka's codes, which convert to that
// package's types.
package aclneeds

import "slices"

// Permission is an operation on a resource of a type.
type Permission struct{ Operation, Resource int8 }

// Of returns the permission for an acl.Operation and an acl.ResourceType.
func Of[O, R ~int8](operation O, resource R) Permission {
	return Permission{int8(operation), int8(resource)}
}

// Request describes one way to use an API, and the ACL checks that Kafka makes for it. Kafka serves the request in full
// if all checks pass.
type Request struct {
	Key        int16
	API        string // the API's name in Kafka's authorizer log
	Variant    string // distinguishes this row from the API's other rows; may be ""
	Controller bool   // with KRaft, the active controller makes and logs some or all of the checks
	Checks     []Check
}

// String is the API and the variant, which identify a row.
func (r Request) String() string {
	if r.Variant == "" {
		return r.API
	}
	return r.API + " " + r.Variant
}

// Check is a permission that a request needs on each resource of that type that it concerns.
type Check struct {
	Permission

	Denial Denial
	Or     *Alternative // nil if there is none
	NotIn3 bool         // Kafka 3.9, where the API is a preview, does not make the check
}

// Denial is what Kafka does if a check fails.
type Denial uint8

// The kinds of denial.
const (
	Refuses        Denial = iota // the request fails for that resource
	Filters                      // the response lacks what the check was about
	FiltersQuietly               // the same, and Kafka logs the denial only at TRACE
)

// Alternative is a permission that passes a check whatever the ACLs say about the check's own, even against a DENY. One on
// topics is needed on at least one topic, whichever that is.
type Alternative struct {
	Permission

	KRaftOnly bool
	Since28   bool // Kafka before 2.8 lacks it

	// Override says that the alternative does what the check's own permission is meant to control. It is "" if it only
	// concerns a minor request.
	Override string
}

// Kafka is what the alternatives depend on. The zero value is a current release.
type Kafka struct{ ZooKeeper, Before28 bool }

// In reports whether a cluster has the alternative. A nil alternative is in none.
func (a *Alternative) In(k Kafka) bool {
	switch {
	case a == nil:
		return false
	case a.KRaftOnly:
		return !k.ZooKeeper && !k.Before28
	case a.Since28:
		return !k.Before28
	}
	return true
}

// Requests returns the rows in the order of their keys. Callers must not modify them.
func Requests() []Request { return table }

// MainCheck returns the first check of an API's first row. It panics if there is none.
func MainCheck(api string) Check {
	return table[slices.IndexFunc(table, func(r Request) bool { return r.API == api })].Checks[0]
}

// ReplicaFetch is the check of a consumer's Fetch, with the permission of a follower's as its alternative. They are two rows, but a
// client can choose between them.
func ReplicaFetch() Check {
	const override = "CLUSTER_ACTION on the cluster is enough to read every topic as a replica"
	return MainCheck("Fetch").or(&Alternative{Permission: Permission{clusterAction, cluster}, Override: override})
}

// Overridden returns the checks whose alternative has an Override, each once. Callers must not modify them.
func Overridden() []Check { return overridden }

// Operations returns the operations that some request checks on a resource type, in order. Callers must not modify them.
func Operations(resource int8) []int8 { return operations[resource] }

//nolint:gochecknoglobals // constant indexes of the table
var (
	overridden = indexOverridden()
	operations = indexOperations()
)

func indexOverridden() (checks []Check) {
	for _, r := range table {
		for _, c := range r.Checks {
			hasOverride := c.Or != nil && c.Or.Override != ""
			if hasOverride && !slices.Contains(checks, c) {
				checks = append(checks, c)
			}
		}
	}
	return checks
}

func indexOperations() map[int8][]int8 {
	index := map[int8][]int8{}
	for _, r := range table {
		for _, p := range r.Permissions() {
			index[p.Resource] = append(index[p.Resource], p.Operation)
		}
	}
	for resource, all := range index {
		slices.Sort(all)
		index[resource] = slices.Compact(all)
	}
	return index
}

// Permissions returns those of the checks and of their alternatives. They may repeat.
func (r Request) Permissions() (all []Permission) {
	for _, c := range r.Checks {
		all = append(all, c.Permission)
		if c.Or != nil {
			all = append(all, c.Or.Permission)
		}
	}
	return all
}
