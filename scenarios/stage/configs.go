package stage

import (
	"cmp"
	"context"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/lab/labclient"
	"github.com/brokerlab/brokerlab/internal/spec/labfeed"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Set changes dynamic configs of the running broker, each given as key=value, and returns once the broker has applied
// them. It fails the spec if the broker rejects the change.
func (s *Stage) Set(ctx context.Context, properties ...string) {
	GinkgoHelper()
	Expect(s.TrySet(ctx, properties...)).To(Equal(Refusal{}),
		"error of IncrementalAlterConfigs for %s", strings.Join(properties, ", "))
}

// TrySet is like [Stage.Set], but returns the broker's error instead of failing the spec. The zero [Refusal] means
// success.
func (s *Stage) TrySet(ctx context.Context, properties ...string) Refusal {
	GinkgoHelper()
	var changes []labclient.Config
	for _, property := range properties {
		key, value, ok := strings.Cut(property, "=")
		Expect(ok).To(BeTrue(), "whether the config %q has the form key=value", property)
		changes = append(changes, labclient.Config{Key: key, Value: &value})
	}
	return s.alterConfigs(ctx, changes)
}

// Unset deletes dynamic configs of the broker, and so undoes [Stage.Set].
func (s *Stage) Unset(ctx context.Context, keys ...string) {
	GinkgoHelper()
	var changes []labclient.Config
	for _, key := range keys {
		changes = append(changes, labclient.Config{Key: key})
	}
	Expect(s.alterConfigs(ctx, changes)).To(Equal(Refusal{}),
		"error of IncrementalAlterConfigs for the deletion of %s", strings.Join(keys, ", "))
}

// alterConfigs sends config changes to the broker. If the broker accepts them, alterConfigs waits until they are
// applied, and records them for the report's timeline and for the web page of `brokerlab run --ui`.
func (s *Stage) alterConfigs(ctx context.Context, changes []labclient.Config) Refusal {
	GinkgoHelper()
	refusal, err := labclient.AlterConfigs(ctx, s.requestor(), &s.node.Node, changes)
	Expect(err).NotTo(HaveOccurred())
	if refusal.Code == 0 {
		keys := make([]string, len(changes))
		for i := range changes {
			keys[i] = changes[i].Key
			s.timeline.Configure(s.node.Name, changes[i].Key, changes[i].Value)
		}
		change := "the change of " + strings.Join(keys, ", ")
		s.awaitApplied(ctx, change, func() bool { return s.hasConfigs(ctx, changes) })
		for i := range changes {
			labfeed.SetConfig(s.lab.Name(), s.node.Name, changes[i].Key, changes[i].Value)
		}
	}
	return Refusal(refusal)
}

// EachIP is passed to [Stage.SetIPRate] in place of an address to set the default rate, which applies to each address
// that has no rate of its own.
const EachIP = ""

// SetIPRate limits the number of new connections per second from an address, by setting the connection_creation_rate
// quota of its "ip" entity. A negative rate removes the quota. SetIPRate returns once the broker enforces the change.
func (s *Stage) SetIPRate(ctx context.Context, address string, rate float64) {
	GinkgoHelper()
	entity := cmp.Or(address, topology.DefaultEntity)
	quota := labclient.Quota("ip", entity, "connection_creation_rate", rate)
	refusal, alterErr := labclient.AlterQuota(ctx, s.requestor(), quota)
	Expect(alterErr).NotTo(HaveOccurred())
	Expect(refusal.Code).To(BeZero(),
		"error code of AlterClientQuotas for the connection_creation_rate of ip %s (message %q)", entity, refusal.Text)
	s.awaitQuotas(ctx, "the connection_creation_rate of ip "+entity, func() bool {
		has, err := labclient.HasQuota(ctx, s.requestor(), quota)
		Expect(err).NotTo(HaveOccurred())
		return has
	})
}
