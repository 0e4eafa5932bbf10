package stage

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	. "github.com/onsi/ginkgo/v2"
	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/internal/kernel"
	"github.com/brokerlab/brokerlab/internal/labconfig/templab"
	"github.com/brokerlab/brokerlab/scenarios/internal/shortage"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// diagnosis finds out whether the machine is the cause of a spec's failure. The spec's nodes use it one after another.
type diagnosis struct {
	noLab bool            // the machine could not build the lab
	logs  strings.Builder // of the nodes of a failed spec
}

// start watches the machine until the spec ends. Call it before other clean-ups are registered, so that it sees their failures.
func (d *diagnosis) start() {
	watch := shortage.StartWatch()
	DeferCleanup(func(ctx context.Context) {
		watch.Stop()
		spec := CurrentSpecReport()
		if !spec.State.Is(types.SpecStateFailed | types.SpecStateTimedout) {
			return
		}
		if d.noLab && spec.State == types.SpecStateFailed {
			report.Attach(report.Diagnosis{Message: spec.Failure.Message, Inconclusive: true})
			return
		}
		message, short := shortage.Failure{
			Message:  failureMessage(&spec),
			Logs:     d.logs.String(),
			CPU:      watch.Before(spec.Failure.TimelineLocation.Time),
			FewFiles: kernel.Require(ctx, kernel.Files, nil),
		}.Explain()
		report.Attach(report.Diagnosis{Message: message, Inconclusive: short || d.noLab})
	})
}

// failStart ends a spec whose lab did not start. A broker that exits or hangs is a failure like any other, unless the error names a
// fault of the machine.
func (d *diagnosis) failStart(ctx context.Context, err error) {
	GinkgoHelper()
	step := templab.NextStep(err)
	exited := strings.Contains(err.Error(), "exited before it was ready") // the lab's owner hands over only text
	hung := ctx.Err() != nil
	if step == "" && (exited || hung) {
		d.logs.WriteString(err.Error()) // it ends with the nodes' logs
		Fail(err.Error())
	}
	d.noLab = true
	Fail(fmt.Sprintf("the lab cannot start: %s\n%v", cmp.Or(step, "check this machine with brokerlab doctor"), err))
}

// failureMessage adds to a timeout of the whole spec its step, and what the spec was waiting for.
func failureMessage(spec *SpecReport) string {
	message := spec.Failure.Message
	if spec.State != types.SpecStateTimedout {
		return message
	}
	if step := spec.Failure.ProgressReport.CurrentStepText; step != "" {
		message += " in the step: " + step
	}
	if pending := spec.Failure.AdditionalFailure; pending != nil {
		_, what, _ := strings.Cut(pending.Failure.Message, "\n") // the first line repeats the timeout
		message += "\nat " + pending.Failure.Location.String() + "\n" + what
	}
	return message
}
