package cluster

import (
	"context"
	"fmt"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// expectSameMetadata waits until all brokers have the same metadata image: the same log offset, hash and
// metadata.version.
func expectSameMetadata(ctx context.Context, s *stage.Stage) {
	GinkgoHelper()
	Eventually(func(g Gomega) {
		images := s.Images(ctx)
		g.Expect(images).To(HaveLen(len(s.All())),
			"brokers that respond, are connected to the metadata log and are not fenced")
		for i := range images {
			g.Expect(images[i]).To(Equal(images[0]),
				"metadata log offset, hash and metadata.version level of %s, compared with %s",
				s.All()[i].Name(), s.All()[0].Name())
		}
	}).WithContext(ctx).WithTimeout(timeout).Should(Succeed())
}

// expectNoClientsLeft waits until no broker lists a client connection or holds a connection slot for one. Where the
// kernel's counts are exact, they must drop to zero too. It also reconciles each broker's list with the kernel's count.
func expectNoClientsLeft(ctx context.Context, s *stage.Stage) {
	GinkgoHelper()
	for _, b := range s.All() {
		Eventually(func() []string { return listedClients(ctx, b) }).WithContext(ctx).WithTimeout(timeout).
			Should(BeEmpty(), "clients that %s still lists", b.Name())
		Eventually(func() []string { return b.Held(ctx) }).WithContext(ctx).WithTimeout(timeout).
			Should(BeEmpty(), "slots that %s still holds for disconnected clients", b.Name())
		if b.KernelExact(ctx) {
			Eventually(func() int64 { return sum(b.KernelByClient(ctx)) }).WithContext(ctx).WithTimeout(timeout).
				Should(BeZero(), "clients that the kernel still counts at %s", b.Name())
		}
		Expect(b.Reconcile(ctx)).To(stage.BeExplained(), "at %s", b.Name())
	}
}

// listedClients returns one text for each connection that a broker lists.
func listedClients(ctx context.Context, b *stage.Stage) []string {
	GinkgoHelper()
	connections := b.Connections(ctx)
	texts := make([]string, 0, len(connections))
	for i := range connections {
		c := &connections[i]
		texts = append(texts, fmt.Sprintf("%s from %s port %d on %s (%s)",
			c.Principal, c.ClientAddress, c.ClientPort, c.ListenerName, c.SoftwareName))
	}
	return texts
}
