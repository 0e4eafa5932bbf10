// Package aclmigration plans the kafka-acls.sh commands that turn one set of ACLs into another while clients are running.
// It does no I/O.
//
// The order is: add DENY, add ALLOW, remove ALLOW, remove DENY. A request that both sides allow matches no DENY of either
// side, and all ALLOWs of one side are stored at any time. For a request that both sides deny, ALLOWs change only while
// the DENYs of both are stored. So no decision that both sides share changes, after any single ACL, and a script that stops
// halfway can be run again. Only "at least one topic" (audit.AtLeastOne) can change, since it is about no single resource.
//
// [New] refuses a change for which that argument does not hold.
package aclmigration

import (
	"errors"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclcommand"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclimpact"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/audit"
)

// Comparison is two setups, and what comparing them has found.
type Comparison struct {
	aclimpact.Sides

	Changes          []audit.Change // the decisions that differ
	DependsOnVersion bool           // the Kafka version is assumed, and others may have other Changes
}

// Migration is the commands from one set of ACLs to another.
type Migration struct {
	phases         []phase
	added, removed []acl.Binding
	changes        int
}

// phase is the commands that add, or remove, the ACLs of one permission type. Their order does not matter.
type phase struct {
	title, action string
	batches       []aclcommand.Batch
}

// New plans a migration. The error has a line for each reason why it would not be safe.
func New(c Comparison) (*Migration, error) {
	if err := checkInput(c); err != nil {
		return nil, err
	}
	added, removed := without(c.After.ACLs, c.Before.ACLs), without(c.Before.ACLs, c.After.ACLs)
	if len(c.After.ACLs) == 0 && len(removed) > 0 {
		return nil, errors.New("AFTER has no ACLs, so the script would remove all: check the command that wrote it")
	}
	if err := checkSettings(c); err != nil {
		return nil, err
	}
	if err := errors.Join(checkCommands(added, removed), checkOpenResources(c), checkLockout(c.Changes)); err != nil {
		return nil, err
	}
	const add, remove = "--add", "--remove --force"
	return &Migration{added: added, removed: removed, changes: len(c.Changes), phases: []phase{
		{"Add DENY ACLs", add, batches(added, acl.Deny)},
		{"Add ALLOW ACLs", add, batches(added, acl.Allow)},
		{"Remove ALLOW ACLs", remove, batches(removed, acl.Allow)},
		{"Remove DENY ACLs", remove, batches(removed, acl.Deny)},
	}}, nil
}

// without returns each ACL that others lacks, once. Like Kafka, it compares them byte for byte.
func without(acls, others []acl.Binding) (rest []acl.Binding) {
	isSeen := make(map[acl.Binding]bool, len(others))
	for _, b := range others {
		isSeen[b] = true
	}
	for _, b := range acls {
		if !isSeen[b] {
			isSeen[b] = true
			rest = append(rest, b)
		}
	}
	return rest
}

func batches(acls []acl.Binding, permission acl.Permission) []aclcommand.Batch {
	return aclcommand.Batches(slices.DeleteFunc(slices.Clone(acls), func(b acl.Binding) bool { return b.Permission != permission }))
}
