package stage

import (
	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
)

// announce names the stage's lab to the page of run --ui. Call it after the lab's removal has been deferred.
func (s *Stage) announce() {
	DeferCleanup(labfeed.LabUp(s.lab.Name()))
}
