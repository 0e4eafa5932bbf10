package reproduce

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/kafkaversion"
)

// observed is where the checked broker turned out to differ from the lab file.
type observed struct {
	notes    []string
	inactive map[acl.Binding]*Gap // the file's ACLs that cannot decide there
}

// Notes says where the broker that was seeded or checked differs from the lab file.
func (b *Book) Notes() []string { return b.seen.notes }

func (o *observed) note(format string, args ...any) {
	o.notes = append(o.notes, fmt.Sprintf(format, args...))
}

// deactivate keeps the ACLs that a function selects from counting as exercised, and returns their number.
func (b *Book) deactivate(gap *Gap, selected func(acl.Binding) bool) (n int) {
	if b.seen.inactive == nil {
		b.seen.inactive = map[acl.Binding]*Gap{}
	}
	for _, one := range b.acls {
		if selected(one) {
			b.seen.inactive[one] = gap
			n++
		}
	}
	return n
}

func (b *Book) observeVersion(version kafkaversion.Version) {
	if version.CIDR {
		return
	}
	if n := b.deactivate(unmatchable("a CIDR host matches no client on Kafka "+version.Name), acl.Binding.HasRange); n > 0 {
		b.seen.note("ACLs with CIDR hosts (%d) match no client on Kafka %s: lab init --kafka-version writes the expectations for such a release", n, version.Name)
	}
}

// observeCluster asks a running cluster for its version, and for its ACLs if the client may read them.
func (b *Book) observeCluster(ctx context.Context, p *clusterPlace, name string) error {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.DisableClientMetrics()}, p.options...)...)
	if err != nil {
		return err
	}
	defer client.Close()
	ctx, cancel := context.WithTimeout(ctx, askTime)
	defer cancel()
	version, warnings, err := kafkaversion.ForCluster(ctx, client, name, "")
	if err != nil {
		return err
	}
	b.seen.note("all requests came from %s as %s. They stand for the file's addresses that its ACLs treat alike", p.self, p.principal)
	b.seen.notes = append(b.seen.notes, warnings...)
	b.observeVersion(version)
	stored, err := admin.New(client).DescribeACLs(ctx)
	switch {
	case errors.Is(err, kerr.SecurityDisabled):
		b.seen.note("the cluster has no authorizer, and allows every request")
	case err != nil:
		b.seen.note("the cluster's ACLs could not be read (%v): the deciding ACLs and the coverage assume that it has those of the file", err)
		return nil
	}
	index := acl.NewIndex()
	index.Add(stored...)
	if n := b.deactivate(&Gap{Kind: Untested, Reason: "the cluster does not have this ACL"}, func(one acl.Binding) bool { return !index.Has(one) }); n > 0 {
		b.seen.note("the cluster lacks %d of the file's ACLs", n)
	}
	return nil
}
