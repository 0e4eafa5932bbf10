package aclcommand

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// Batch is the ACLs of one command: every combination of its principals, hosts, operations and resources. No list is
// empty, and all resources have the same pattern type.
type Batch struct {
	Permission        acl.Permission
	Principals, Hosts []string
	Operations        []acl.Operation
	Resources         []acl.Pattern
}

const (
	// maxPerResource bounds a request, of which the tool sends one for each resource. The controller compares each
	// filter of a removal with all stored ACLs, and does nothing else meanwhile.
	maxPerResource = 256
	// maxArgumentBytes keeps a command well below the operating system's limit for arguments.
	maxArgumentBytes = 64 << 10
)

func batchOf(b acl.Binding) Batch {
	return Batch{b.Permission, []string{b.Principal}, []string{b.Host}, []acl.Operation{b.Operation}, []acl.Pattern{b.Pattern}}
}

// Batches groups ACLs into few commands, because each command starts a JVM. Every ACL is in exactly one batch, and the
// batches have no other ACL. The result does not depend on the order of the ACLs.
func Batches(acls []acl.Binding) []Batch {
	var batches []Batch
	for _, b := range slices.Compact(slices.SortedFunc(slices.Values(acls), compareBindings)) {
		batches = append(batches, batchOf(b))
	}
	batches = merge(batches, func(b *Batch) *[]string { return &b.Hosts })
	batches = merge(batches, func(b *Batch) *[]acl.Operation { return &b.Operations })
	batches = merge(batches, func(b *Batch) *[]acl.Pattern { return &b.Resources })
	return merge(batches, func(b *Batch) *[]string { return &b.Principals })
}

func compareBindings(a, b acl.Binding) int {
	return cmp.Or(cmp.Compare(a.Type, b.Type), cmp.Compare(a.Name, b.Name), cmp.Compare(a.Kind, b.Kind),
		cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Operation, b.Operation),
		cmp.Compare(len(a.Host), len(b.Host)), cmp.Compare(a.Host, b.Host), // 10.0.0.9 before 10.0.0.10
		cmp.Compare(a.Permission, b.Permission))
}

// merge joins the batches that differ only in one list, as far as the result fits into a command.
func merge[T any](batches []Batch, list func(*Batch) *[]T) (merged []Batch) {
	latest := map[string]int{} // an index of merged, by all but the list
	for _, b := range batches {
		rest := b
		*list(&rest) = nil
		key := fmt.Sprintf("%d %#v", b.Resources[0].Kind, rest)
		if i, found := latest[key]; found {
			joined := merged[i]
			*list(&joined) = append(*list(&joined), *list(&b)...)
			if joined.fits() {
				merged[i] = joined
				continue
			}
		}
		latest[key] = len(merged)
		merged = append(merged, b)
	}
	return merged
}

func (b Batch) fits() bool {
	const optionBytes = 32 // for an option's name, and the pointers to it and its value
	size := 0
	for _, values := range [][]string{b.Principals, b.Hosts} {
		for _, value := range values {
			size += optionBytes + len(value)
		}
	}
	for _, r := range b.Resources {
		size += optionBytes + len(r.Name)
	}
	return size <= maxArgumentBytes && len(b.Principals)*len(b.Hosts)*len(b.Operations) <= maxPerResource
}
