package stage

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"
	"time"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/outfile"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// FromLab builds a stage from the topology of a lab file, under a generated lab name, and removes it when the spec
// ends. It connects no admin client, so use only [Stage.Lab], [Stage.NewFleet] and [Stage.StartWorkers]. Unlike [New],
// it returns an error if the lab cannot be built.
func FromLab(ctx context.Context, lab *topology.Lab, cached netlab.CachedStarts, progress func(string)) (*Stage, error) {
	binary, err := Binary(ctx)
	if err != nil {
		return nil, err
	}
	watchInputs(lab)
	renamed := *lab
	renamed.Name = specLabs.Name(os.Getpid(), labCounter.Add(1))
	options := netlab.Options{Binary: binary, Temporary: true, Progress: progress, CachedStarts: cached}
	s := &Stage{sharedState: &sharedState{}}
	if s.lab, err = templab.Up(ctx, &renamed, options); err != nil {
		return nil, err
	}
	DeferCleanup(s.tearDown, NodeTimeout(teardownTimeout))
	s.announceLab()
	for _, name := range lab.ClientBrokers() {
		b := s // s itself addresses the first broker
		if len(s.brokers) > 0 {
			b = &Stage{sharedState: s.sharedState}
		}
		if b.node, err = s.lab.Node(name); err != nil {
			return nil, err
		}
		s.brokers = append(s.brokers, b)
	}
	if s.node != nil {
		s.startCapture()
	}
	return s, nil
}

// StartWorkers starts n worker processes that have no clients yet, as an alternative to a fleet in this process. They
// stop when the spec ends. Their latencies go into the report, and their client records into the evidence if the spec
// fails.
func (s *Stage) StartWorkers(ctx context.Context, n int) (*fleet.Workers, error) {
	binary, err := Binary(ctx)
	if err != nil {
		return nil, err
	}
	w, err := fleet.StartWorkers(ctx, n, workerCommand(binary))
	if err != nil {
		return nil, err
	}
	//nolint:contextcheck // evidence is saved after the spec's context has ended
	DeferCleanup(func(SpecContext) { s.closeWorkers(w) }, NodeTimeout(workersExitTimeout))
	return w, nil
}

// workersExitTimeout replaces the 30 seconds that Ginkgo gives a clean-up after an interrupt. The workers of a large
// lab take longer to close their sockets.
const workersExitTimeout = 30 * time.Minute

// closeWorkers collects the workers' results, and waits until they have exited. After an interrupt it collects nothing,
// and the spec saves no evidence: that would visit every connection while the user waits.
func (s *Stage) closeWorkers(w *fleet.Workers) {
	if CurrentSpecReport().State.Is(types.SpecStateInterrupted) {
		s.evidenceOnce.Do(func() {})
		_ = w.Close() // the run has no result that an error could change
		return
	}
	s.saveWorkerRecords(w)
	// The error is ignored: a worker without clients has no latencies, and a lost worker has already failed the spec.
	latencies, _ := w.Latencies()
	attachLatencies("clients", latencies)
	lost := len(w.Lost()) > 0
	err := w.Close()
	if !lost {
		Expect(err).NotTo(HaveOccurred())
	}
}

// saveWorkerRecords saves the evidence of a failed spec, and then overwrites the evidence's clientsFile with the
// workers' client records. It does nothing if no evidence is saved.
func (s *Stage) saveWorkerRecords(w *fleet.Workers) {
	s.saveEvidence()
	if s.evidenceDir == "" {
		return
	}
	records, recordsErr := w.Records()
	text, err := json.MarshalIndent(records, "", "  ")
	dir := filepath.Join(os.Getenv(ReportVariable), s.evidenceDir)
	writeErr := outfile.Write(filepath.Join(dir, clientsFile), append(text, '\n'), 0o644)
	if err = errors.Join(recordsErr, err, writeErr); err != nil {
		GinkgoWriter.Printf("%s is incomplete: %v\n", clientsFile, err)
	}
}

// tearDown prints the logs and saves the evidence if the spec failed. Unless the lab is to be kept, it then removes the
// lab, and fails the spec if any of the lab's resources remain.
func (s *Stage) tearDown(ctx SpecContext) {
	if CurrentSpecReport().Failed() {
		s.printLogs()
		s.saveEvidence()
	}
	kept := s.keepLabIfFailed()
	if s.evidenceDir != "" || kept {
		report.Attach(report.Evidence{Folder: s.evidenceDir, Lab: s.keptLabName()})
	}
	if kept {
		if s.leakCheck != nil {
			s.leakCheck.off = true // the lab's handles stay open
		}
		return
	}
	Expect(s.lab.Down(ctx)).To(Succeed())
	Expect(s.lab.Leaks()).To(BeEmpty(), "resources that the lab leaked")
}
