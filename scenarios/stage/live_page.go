package stage

import (
	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/observe/labfeed"
)

// announceLab shows the stage's lab on the live page of `brokerlab run --ui` until the spec ends. Call it after
// deferring the lab's removal, so that the page drops the lab first.
func (s *Stage) announceLab() {
	DeferCleanup(labfeed.LabUp(s.lab.Name()))
}
