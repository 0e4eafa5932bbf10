package stage

import (
	"cmp"
	"context"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/labclient"
	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// Set alters configs of the broker while it runs, as key=value, and has to succeed.
func (s *Stage) Set(ctx context.Context, properties ...string) {
	GinkgoHelper()
	Expect(s.TrySet(ctx, properties...)).To(Equal(Refusal{}), "alter %s", strings.Join(properties, ", "))
}

// TrySet is [Stage.Set] where a refusal is one of the answers.
func (s *Stage) TrySet(ctx context.Context, properties ...string) Refusal {
	GinkgoHelper()
	var all []labclient.Config
	for _, property := range properties {
		key, value, ok := strings.Cut(property, "=")
		Expect(ok).To(BeTrue(), "%q is not key=value", property)
		all = append(all, labclient.Config{Key: key, Value: &value})
	}
	return s.alter(ctx, all)
}

// Unset takes back what [Stage.Set] has set.
func (s *Stage) Unset(ctx context.Context, keys ...string) {
	GinkgoHelper()
	var all []labclient.Config
	for _, key := range keys {
		all = append(all, labclient.Config{Key: key})
	}
	Expect(s.alter(ctx, all)).To(Equal(Refusal{}), "delete %s", strings.Join(keys, ", "))
}

func (s *Stage) alter(ctx context.Context, changes []labclient.Config) Refusal {
	GinkgoHelper()
	refusal, err := labclient.AlterConfigs(ctx, s.self(), &s.node.Node, changes)
	Expect(err).NotTo(HaveOccurred())
	if refusal.Code == 0 {
		for i := range changes {
			s.timeline.Configure(s.node.Name, changes[i].Key, changes[i].Value)
		}
		s.settle(ctx, "the altered configs", func() bool { return s.hasConfigs(ctx, changes) })
		for i := range changes {
			labfeed.SetConfig(s.lab.Name(), s.node.Name, changes[i].Key, changes[i].Value)
		}
	}
	return Refusal(refusal)
}

// EachIP is what [Stage.SetIPRate] takes for all addresses that have no rate of their own.
const EachIP = ""

// SetIPRate lets an address make so many connections a second (connection_creation_rate of an ip entity); a negative rate takes the
// quota away.
func (s *Stage) SetIPRate(ctx context.Context, address string, rate float64) {
	GinkgoHelper()
	quota := labclient.Quota("ip", cmp.Or(address, topology.DefaultEntity), "connection_creation_rate", rate)
	Expect(labclient.AlterQuota(ctx, s.self(), quota)).To(HaveField("Code", BeZero()))
	s.settleQuotas(ctx, func() bool {
		has, err := labclient.HasQuota(ctx, s.self(), quota)
		Expect(err).NotTo(HaveOccurred())
		return has
	})
}
