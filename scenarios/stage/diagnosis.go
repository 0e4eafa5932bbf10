package stage

import (
	"context"
	"errors"
	"fmt"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/internal/observe/kernel"
	"github.com/brokerlab/brokerlab/internal/spec/failure"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/scenarios/internal/refusal"
	"github.com/brokerlab/brokerlab/scenarios/internal/shortage"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// diagnosis determines whether the machine caused a spec's failure. It needs no lock, because Ginkgo runs a spec's body
// and clean-ups one after another.
type diagnosis struct {
	noLab bool            // true if this machine could not build the lab
	logs  strings.Builder // logs of the lab's nodes, collected if the spec failed
}

// start samples the CPU load until the spec ends. If the spec failed, a [report.Diagnosis] is then attached that says
// whether the machine was the cause. Call start before other clean-ups are registered. Clean-ups run in reverse order,
// so the diagnosis then covers their failures too.
func (d *diagnosis) start() {
	watch := machine.StartWatch()
	refused := refusal.Collect()
	DeferCleanup(func(ctx context.Context) {
		watch.Stop()
		refusals := refused.Close()
		spec := CurrentSpecReport()
		if !spec.State.Is(types.SpecStateFailed | types.SpecStateTimedout) {
			return
		}
		if d.noLab && spec.State == types.SpecStateFailed {
			report.Attach(report.Diagnosis{Message: spec.Failure.Message, Inconclusive: true})
			return
		}
		message, shortOfResources := shortage.Failure{
			Message:  failureMessage(&spec),
			Refusals: refusals,
			Logs:     d.logs.String(),
			CPU:      watch.Before(spec.Failure.TimelineLocation.Time),
			FewFiles: kernel.Require(ctx, kernel.Descriptors, nil),
		}.Explain()
		report.Attach(report.Diagnosis{Message: message, Inconclusive: shortOfResources || d.noLab})
	})
}

// failStart fails a spec whose lab did not start. The failure is an ordinary one if a node exited or the spec ran out
// of time, provided that err points to no problem of the machine. In all other cases the spec is inconclusive.
func (d *diagnosis) failStart(ctx context.Context, err error) {
	GinkgoHelper()
	machineShortage := templab.Shortage(err)
	hung := ctx.Err() != nil
	if machineShortage == nil && (errors.Is(err, netlab.ErrNodeExited) || hung) {
		d.logs.WriteString(err.Error()) // the error's text includes the nodes' logs
		Fail(err.Error())
	}
	d.noLab = true
	advice := "check this machine with brokerlab doctor"
	if machineShortage != nil {
		advice = machineShortage.Remedy
	}
	Fail(fmt.Sprintf("the lab cannot start: %s\n%v", advice, err))
}

// failureMessage returns the message of a failed spec. If the whole spec timed out, it adds the assertion that the
// spec was waiting for.
func failureMessage(spec *SpecReport) string {
	message := spec.Failure.Message
	if spec.State != types.SpecStateTimedout {
		return message
	}
	if pending := spec.Failure.AdditionalFailure; pending != nil {
		_, detail, _ := strings.Cut(pending.Failure.Message, "\n") // the first line repeats the timeout
		message += "\nwhile waiting: " + failure.Restate(detail)
	}
	return message
}
