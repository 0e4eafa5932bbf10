package stage_test

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"io"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/broker/admin"
	"github.com/brokerlab/brokerlab/internal/base/outcome"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/jobs/suites"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

var _ = Describe("A promise", Label("broken"), func() {
	It("that breaks", func(ctx SpecContext) {
		s := stage.New(ctx, stage.Subnet("10.1.0.0/24"))
		stage.AllUp(s.Fleet(ctx, s.Group("10.1.0.0/24", "SSL", "alice", 5)))
		Fail("on purpose")
	}, SpecTimeout(time.Minute))
})

var _ = Describe("A spec with its own clients", Label("broken"), func() {
	// One source address does not have this many ports.
	tooMany := fleet.Plan{Groups: []fleet.Group{
		{Count: 70_000, Target: netip.MustParseAddrPort("127.0.0.1:1"), Protocol: fleet.Plaintext},
	}}
	BeforeEach(stage.Alone)

	It("opens too many", func(ctx SpecContext) {
		_, err := fleet.Open(ctx, tooMany)
		Expect(err).NotTo(HaveOccurred())
	})

	It("adds too many to a worker", func(ctx SpecContext) {
		program, err := stage.Binary(ctx)
		Expect(err).NotTo(HaveOccurred())
		workers, err := fleet.StartWorkers(ctx, 1, func(ctx context.Context) *exec.Cmd {
			return exec.CommandContext(context.WithoutCancel(ctx), program, "fleet-worker")
		})
		Expect(err).NotTo(HaveOccurred())
		DeferCleanup(workers.Close)
		Expect(workers.Add(ctx, []fleet.Plan{tooMany}, nil)).To(Succeed())
	})
})

// Ginkgo can run only once per process, so this one test checks everything about a failed spec.
func TestFailedSpecSavesEvidenceAndKeepsItsLab(t *testing.T) {
	testenv.NeedRoot(t)
	g := NewWithT(t)
	release, err := stage.Prepare(t.Context(), nil)
	g.Expect(err).NotTo(HaveOccurred())
	defer release() //nolint:errcheck // the process is about to exit
	dir := t.TempDir()
	for _, name := range []string{stage.ReportVariable, stage.KeepVariable, stage.CaptureVariable} {
		t.Setenv(name, "") // Run sets these; Setenv restores them after the test
	}
	r, err := suites.Run(suites.Options{Suites: []string{"broken"}, Folder: dir, Keep: true, Capture: true, Out: io.Discard})
	RegisterTestingT(t) // Run replaced Gomega's fail handler
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(r.Specs).To(HaveLen(3))
	var spec report.Spec
	for i := range r.Specs {
		if strings.HasSuffix(r.Specs[i].Name, "that breaks") {
			spec = r.Specs[i]
		} else if r.Specs[i].Outcome != outcome.Inconclusive {
			t.Errorf("a spec whose clients do not fit = %+v, want it inconclusive", r.Specs[i])
		}
	}
	if spec.Outcome == outcome.Skipped {
		t.Skip(spec.Message)
	}
	g.Expect(spec.Lab).NotTo(BeEmpty(), "%+v", spec)
	t.Cleanup(func() {
		if downErr := netlab.Down(context.Background(), spec.Lab, netlab.Options{}); downErr != nil { //nolint:usetesting // t.Context is already canceled when clean-ups run
			t.Errorf("take down the lab that was kept: %v", downErr)
		}
	})
	g.Expect(spec.Message).To(Equal("on purpose"), "nothing else may be wrong")

	read := func(name string) []byte {
		t.Helper()
		text, readErr := os.ReadFile(filepath.Join(dir, spec.Folder, name))
		g.Expect(readErr).NotTo(HaveOccurred())
		return text
	}
	var rows []admin.Connection
	g.Expect(json.Unmarshal(read("connections.json"), &rows)).To(Succeed())
	principals := 0
	for i := range rows {
		if rows[i].Principal == "User:alice" {
			principals++
		}
	}
	g.Expect(principals).To(Equal(5), "the list was taken while the clients were there")
	var clients []fleet.Record
	g.Expect(json.Unmarshal(read("clients.json"), &clients)).To(Succeed())
	g.Expect(clients).To(HaveEach(HaveField("Outcome", fleet.Up)))
	g.Expect(strings.Count(string(read("sockets.txt")), "\nSSL ESTAB ")).To(Equal(5))
	g.Expect(string(read("server.properties"))).To(And(ContainSubstring("sasl.jaas.config=[hidden]"), Not(ContainSubstring("LoginModule"))))
	g.Expect(read("broker.log")).NotTo(BeEmpty())
	g.Expect(string(read("kernel.json"))).To(ContainSubstring("SSL"))
	g.Expect(string(read("spec.txt"))).To(ContainSubstring("on purpose"))
	g.Expect(binary.LittleEndian.Uint32(read("broker.pcap"))).To(BeEquivalentTo(0xa1b23c4d))
	_, err = os.Stat(filepath.Join(dir, spec.Folder, "missing.txt"))
	g.Expect(err).To(MatchError(os.ErrNotExist))

	g.Expect(stage.Sweep(t.Context())).To(Succeed())
	lab, err := netlab.Open(spec.Lab, netlab.Options{})
	g.Expect(err).NotTo(HaveOccurred())
	status, err := lab.Inspect(t.Context())
	g.Expect(err).NotTo(HaveOccurred())
	g.Expect(status.Nodes).To(ContainElement(HaveField("State", "running")))
	g.Expect(lab.Close()).To(Succeed())
}
