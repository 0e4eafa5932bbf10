package shortage

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/base/machine"
	"github.com/brokerlab/brokerlab/scenarios/fleet"
)

func TestOnBusyCPUsAViolatedLimitStaysAFailure(t *testing.T) {
	const limit = 100
	for _, c := range []struct {
		outcomes     map[fleet.Outcome]int
		inconclusive bool
	}{
		{map[fleet.Outcome]int{fleet.Up: limit + 1, fleet.TimedOut: 50}, false},
		{map[fleet.Outcome]int{fleet.Up: limit - 1, fleet.TimedOut: 50, fleet.Refused: 1}, false},
		{map[fleet.Outcome]int{fleet.Up: limit - 1, fleet.TimedOut: 50}, true},
		{map[fleet.Outcome]int{fleet.Up: limit - 1, fleet.TimedOut: 50, fleet.Reset: 1}, true},
		{map[fleet.Outcome]int{fleet.Up: limit - 1, fleet.Reset: 51}, false},
		{map[fleet.Outcome]int{fleet.TimedOut: 150}, true},
	} {
		f := Failure{CPU: machine.Load{Processors: 1, BusyCores: 0.99}}
		g := gomega.NewGomega(func(message string, _ ...int) { f.Message = message })
		g.Expect(c.outcomes[fleet.Up]).To(gomega.Equal(limit), fmt.Sprint(c.outcomes))
		if message, got := f.Explain(); got != c.inconclusive {
			t.Errorf("Explain() = %q, %v, want %v", message, got, c.inconclusive)
		}
	}
}

func TestOnlyAShortageWithItsSymptomIsInconclusive(t *testing.T) {
	const (
		timeout = "A spec timeout occurred"
		fence   = "this broker is fenced: no heartbeat was acknowledged fenced=true"
		noFiles = "accept: too many open files"
	)
	busy := machine.Load{Processors: 1, BusyCores: 0.99}
	tooMany := fleet.CheckMemory(1 << 40)
	refusal, _ := errors.AsType[*machine.Shortage](tooMany)
	refusals := []*machine.Shortage{refusal}
	few := errors.New("limited to 1024")
	wrong := gomega.Equal(fleet.TimedOut).FailureMessage(fleet.Up)
	tooLong := gomega.BeNumerically("<", time.Second).FailureMessage(time.Minute)
	tooSoon := gomega.BeNumerically(">", time.Minute).FailureMessage(time.Second)
	for want, failures := range map[bool]map[string]Failure{
		true: {
			"too many clients":       {Message: gomega.Succeed().FailureMessage(tooMany), Refusals: refusals},
			"timeout, busy":          {Message: timeout, CPU: busy},
			"timeout, throttled":     {Message: timeout, CPU: machine.Load{Processors: 1, BusyCores: 0.1, Throttled: 0.8}},
			"too long, busy":         {Message: tooLong, CPU: busy},
			"fenced, busy":           {Message: "EOF", Logs: fence, CPU: busy},
			"broker at a low limit":  {Message: timeout, Logs: noFiles, FewFiles: few},
			"clients at a low limit": {Message: noFiles, FewFiles: few},
		},
		false: {
			"an expected refusal":          {Message: wrong, Refusals: refusals},
			"recovered panic, busy":        {Message: timeout, Logs: `level=ERROR msg=x panic="nil map"`, CPU: busy},
			"timeout, idle":                {Message: timeout, CPU: machine.Load{Processors: 1, BusyCores: 0.6, Throttled: 0.1}},
			"timeout, not measured":        {Message: timeout},
			"wrong answer, all short":      {Message: wrong, Logs: fence + noFiles, CPU: busy, FewFiles: few},
			"too soon, busy":               {Message: tooSoon, CPU: busy},
			"closed without a cause, busy": {Message: "EOF", CPU: busy},
			"fenced, idle":                 {Message: "EOF", Logs: fence},
			"panic, busy":                  {Message: timeout, Logs: "started\npanic: nil map", CPU: busy},
			"full heap, busy":              {Message: timeout, Logs: "java.lang.OutOfMemoryError", CPU: busy},
			"broker at a high limit, busy": {Message: timeout, Logs: noFiles, CPU: busy},
			"low limit, not reached":       {Message: timeout, FewFiles: few},
		},
	} {
		for name, f := range failures {
			if message, got := f.Explain(); got != want {
				t.Errorf("%s: Explain() = %q, %v, want %v", name, message, got, want)
			}
		}
	}
}
