package connbench

import (
	"strings"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestATargetThatEndsIsReportedWithTheMostConnectionsThatItHeld(t *testing.T) {
	t.Parallel()
	for name, warmUp := range map[string]int{"in a step": 0, "in the warm-up": 200} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			o := fragile{Limit: 2000, ExitAt: 82}.options(t) // the first connection is the probe
			o.WarmUp = warmUp
			o.Parallel = 1
			if v := ran(t, o).Verdict; v.Kind != EndGone || v.Connections != 80 || !v.Certain {
				t.Errorf("verdict = %+v, want %s after 80 connections", v, EndGone)
			}
		})
	}
}

func TestATargetThatEndsIsReportedWithoutItsPID(t *testing.T) {
	t.Parallel()
	o := fragile{Limit: 2000, ExitAt: 42}.options(t) // the first connection is the probe
	o.Targets[0].PID = 0
	o.Parallel = 1
	if v := ran(t, o).Verdict; v.Kind != EndGone || v.Connections != 40 {
		t.Errorf("verdict = %+v, want %s after 40 connections", v, EndGone)
	}
}

// killWhile kills the target when the run does this with so many connections.
func killWhile(o *Options, doing string, connections int) {
	held := false
	o.Watch = func(l Live) {
		held = held || l.Want == connections
		if held && l.Doing == doing {
			_ = unix.Kill(o.Targets[0].PID, unix.SIGKILL) // a child that is not yet collected
		}
	}
}

func TestATargetThatEndsAfterTheLastStepIsReported(t *testing.T) {
	t.Parallel()
	for _, doing := range []string{phaseSettling, phaseClosed} {
		t.Run(doing, func(t *testing.T) {
			t.Parallel()
			o := fragile{Limit: 2000}.options(t)
			o.Steps = []int{30}
			o.Settle = time.Millisecond
			killWhile(o, doing, 30)
			if v := ran(t, o).Verdict; v.Kind != EndGone || v.Connections != 30 {
				t.Errorf("verdict = %+v, want %s after 30 connections", v, EndGone)
			}
		})
	}
}

func TestSizingReportsATargetThatEnds(t *testing.T) {
	t.Parallel()
	o := fragile{Limit: 2000}.sizeOptions(t, 30)
	killWhile(&o.Options, "idle, settling", 30)
	if _, err := MeasureSize(t.Context(), o); err == nil || !strings.Contains(err.Error(), "30 connections") {
		t.Errorf("MeasureSize() = %v, want an error with the connections that the broker held", err)
	}
}
