package stage

import (
	. "github.com/onsi/ginkgo/v2"

	"github.com/brokerlab/brokerlab/internal/spec/labfeed"
)

// announceLab shows the stage's lab on the web page of `brokerlab run --ui` until the spec ends. Call announceLab after
// registering the clean-up that removes the lab. Clean-ups run in reverse order, so the lab then leaves the page before
// the lab is removed.
func (s *Stage) announceLab() {
	DeferCleanup(labfeed.LabUp(s.lab.Name()))
}
