package stage

import (
	"context"
	"os"

	. "github.com/onsi/ginkgo/v2"
	. "github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// FromLab builds a stage from a lab file's lab, under a name of its own, and removes it when the spec ends. It connects no admin
// client, so use only [Stage.Lab] and [Stage.NewFleet]. Unlike [New], it returns an error where the lab cannot be built.
func FromLab(ctx context.Context, given *topology.Lab, progress func(string)) (*Stage, error) {
	binary, err := Binary(ctx)
	if err != nil {
		return nil, err
	}
	named := *given
	named.Name = labName(os.Getpid(), number.Add(1))
	o := netlab.Options{Binary: binary, Progress: progress}
	s := &Stage{scene: &scene{}}
	if s.lab, err = netlab.Up(ctx, &named, o); err != nil {
		return nil, err
	}
	DeferCleanup(s.takeDown, o, NodeTimeout(downTime))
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

// takeDown saves the evidence of a failed spec, and removes the lab unless it is to be kept.
func (s *Stage) takeDown(ctx SpecContext, o netlab.Options) {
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
	Expect(netlab.Leaks(s.lab.Name(), o)).To(BeEmpty(), "the lab leaked resources")
}
