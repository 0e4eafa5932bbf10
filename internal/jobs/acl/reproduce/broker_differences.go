package reproduce

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// brokerDifferences records how the checked broker turned out to differ from the lab file.
type brokerDifferences struct {
	notes      []string
	inactive   map[acl.Binding]*Gap // the file's ACLs that cannot decide anything on this broker
	unreadACLs bool
}

// Notes describes how the broker that was seeded or checked differs from the lab file.
func (b *Book) Notes() []string { return b.observed.notes }

// AssumesACLs reports whether the checked cluster's ACLs could not be read, and are taken to be those of the file.
func (b *Book) AssumesACLs() bool { return b.observed.unreadACLs }

func (d *brokerDifferences) addNote(format string, args ...any) {
	d.notes = append(d.notes, fmt.Sprintf(format, args...))
}

// deactivate marks each ACL for which the selected function returns true as inactive, with the gap as the reason. An
// inactive ACL never counts as exercised. deactivate returns the number of ACLs selected.
func (b *Book) deactivate(gap *Gap, selected func(acl.Binding) bool) (n int) {
	if b.observed.inactive == nil {
		b.observed.inactive = map[acl.Binding]*Gap{}
	}
	for _, binding := range b.acls {
		if selected(binding) {
			b.observed.inactive[binding] = gap
			n++
		}
	}
	return n
}

// observeVersion deactivates the ACLs with CIDR hosts, and adds a note, if the Kafka version does not support such
// hosts.
func (b *Book) observeVersion(version kafkaversion.Version) {
	if version.CIDR {
		return
	}
	gap := unmatchable("a CIDR host matches no client on Kafka " + version.Name)
	if n := b.deactivate(gap, acl.Binding.HasRange); n > 0 {
		b.observed.addNote("ACLs with CIDR hosts (%d) match no client on Kafka %s: lab init --kafka-version writes the expectations for such a release", n, version.Name)
	}
}

// observeCluster reads a running cluster's version, and its ACLs if the client may describe them. It deactivates each
// ACL of the lab file that the cluster lacks, or that has a CIDR host which the cluster does not support. It adds notes
// about the differences.
func (b *Book) observeCluster(ctx context.Context, target *clusterTarget, name string) error {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.DisableClientMetrics()}, target.options...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	version, warnings, err := kafkaversion.ForCluster(ctx, client, name, "")
	if err != nil {
		return err
	}
	b.observed.addNote("all requests came from %s as %s. They stand for the file's addresses that its ACLs treat alike",
		target.localAddr, target.principal)
	b.observed.notes = append(b.observed.notes, warnings...)
	b.observeVersion(version)
	stored, err := admin.New(client).DescribeACLs(ctx)
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		b.observed.addNote("the cluster has no authorizer, and allows every request")
	case err != nil:
		b.observed.unreadACLs = true
		b.observed.addNote("the cluster's ACLs could not be read (%v): the deciding ACLs and the coverage assume that it has those of the file", err)
		return nil
	}
	index := acl.NewIndex()
	index.Add(stored...)
	gap := &Gap{Kind: Untested, Reason: "the cluster does not have this ACL"}
	isMissing := func(binding acl.Binding) bool { return !index.Has(binding) }
	if n := b.deactivate(gap, isMissing); n > 0 {
		b.observed.addNote("the cluster lacks %d of the file's ACLs", n)
	}
	return nil
}
