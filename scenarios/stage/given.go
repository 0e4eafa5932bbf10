package stage

import (
	"context"
	"encoding/json"
	"errors"
	"os"
	"path/filepath"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/labconfig/templab"
	"github.com/brokerlab/brokerlab/internal/textfmt/outfile"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// FromLab builds a stage from a lab file's lab, under a name of its own, and removes it when the spec ends. It connects no admin
// client, so use only [Stage.Lab], [Stage.NewFleet] and [Stage.StartWorkers]. Unlike [New], it returns an error where the lab
// cannot be built.
func FromLab(ctx context.Context, given *topology.Lab, progress func(string)) (*Stage, error) {
	binary, err := Binary(ctx)
	if err != nil {
		return nil, err
	}
	named := *given
	named.Name = specLabs.Name(os.Getpid(), number.Add(1))
	o := netlab.Options{Binary: binary, Temporary: true, Progress: progress}
	s := &Stage{scene: &scene{}}
	if s.lab, err = templab.Up(ctx, &named, o); err != nil {
		return nil, err
	}
	DeferCleanup(s.takeDown, NodeTimeout(downTime))
	s.announce()
	for _, name := range given.ClientBrokers() {
		b := s
		if len(s.brokers) > 0 {
			b = &Stage{scene: s.scene}
		}
		if b.node, err = s.lab.Node(name); err != nil {
			return nil, err
		}
		s.brokers = append(s.brokers, b)
	}
	if s.node != nil {
		s.record()
	}
	return s, nil
}

// StartWorkers starts n worker processes without clients, in place of a fleet, and ends them with the spec. What they measured goes
// into the report, and their records into the evidence of a failure.
func (s *Stage) StartWorkers(ctx context.Context, n int) (*fleet.Workers, error) {
	binary, err := Binary(ctx)
	if err != nil {
		return nil, err
	}
	w, err := fleet.StartWorkers(ctx, n, workerCommand(binary))
	if err != nil {
		return nil, err
	}
	DeferCleanup(func() { //nolint:contextcheck // evidence is saved after the spec's context has ended
		s.saveRecords(w)
		latencies, _ := w.Latencies() // a worker without clients has none, and a lost one has ended the spec
		attachLatencies("clients", latencies)
		lost := len(w.Lost()) > 0
		if err := w.Close(); !lost {
			Expect(err).NotTo(HaveOccurred())
		}
	})
	return w, nil
}

// saveRecords saves the evidence of a failed spec, with the records of the workers as those of its clients.
func (s *Stage) saveRecords(w *fleet.Workers) {
	s.evidence()
	if s.folder == "" {
		return
	}
	records, missing := w.Records()
	text, err := json.MarshalIndent(records, "", "  ")
	folder := filepath.Join(os.Getenv(ReportVariable), s.folder)
	err = errors.Join(err, outfile.Write(filepath.Join(folder, clientsFile), append(text, '\n'), 0o644))
	if err = errors.Join(missing, err); err != nil {
		GinkgoWriter.Printf("%s is incomplete: %v\n", clientsFile, err)
	}
}

// takeDown saves the evidence of a failed spec, and removes the lab unless it is to be kept.
func (s *Stage) takeDown(ctx SpecContext) {
	if CurrentSpecReport().Failed() {
		s.printLogs()
		s.evidence()
	}
	kept := s.keep()
	if s.folder != "" || kept {
		report.Attach(report.Evidence{Folder: s.folder, Lab: s.keptLab()})
	}
	if kept {
		return
	}
	Expect(s.lab.Down(ctx)).To(Succeed())
	Expect(s.lab.Leaks()).To(BeEmpty(), "the lab leaked resources")
}
