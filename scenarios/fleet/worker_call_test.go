package fleet_test

import (
	"context"
	"net/netip"
	"os"
	"os/exec"
	"testing"

	. "github.com/onsi/gomega"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestCallUsesAnyWorkerThatHasAConnection(t *testing.T) {
	g := NewWithT(t)
	group := fleet.Group{
		Name: "b", Count: 1, Target: startKafka(t), Protocol: fleet.Plaintext, FirstAddress: 4,
		From: &fleet.SourceSpec{Prefix: netip.MustParsePrefix("127.1.0.0/24")},
	}
	w, err := fleet.OpenWorkers(t.Context(), []fleet.Plan{{}, {Groups: []fleet.Group{group}}}, func(ctx context.Context) *exec.Cmd {
		cmd := exec.CommandContext(ctx, os.Args[0])
		cmd.Env = append(os.Environ(), workerEnv+"=1")
		return cmd
	})
	g.Expect(err).NotTo(HaveOccurred())
	metadata, versions := kmsg.NewPtrMetadataRequest(), kmsg.NewPtrApiVersionsRequest()
	metadata.Version, versions.Version = 9, 3
	versions.ClientSoftwareName, versions.ClientSoftwareVersion = "test", "1"
	for field, req := range map[string]kmsg.Request{"Brokers": metadata, "ApiKeys": versions} {
		resp, took, called := w.Call("b", req)
		g.Expect(called).NotTo(HaveOccurred())
		g.Expect(resp).To(HaveField(field, Not(BeEmpty())))
		g.Expect(took).To(BeNumerically(">", 0))
	}
	g.Expect(w.Records()).To(ConsistOf(HaveField("Local.Addr()", netip.MustParseAddr("127.1.0.5"))))
	_, _, err = w.Call("other", metadata)
	g.Expect(err).To(MatchError("no client of other is connected"))
	g.Expect(w.Close()).To(Succeed())
}
