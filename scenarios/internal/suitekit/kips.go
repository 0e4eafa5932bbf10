package suitekit

import (
	"github.com/brokerlab/brokerlab/internal/observe/kip"
	"github.com/brokerlab/brokerlab/scenarios/report"
	"github.com/brokerlab/brokerlab/scenarios/stage"
)

// Implemented returns the KIPs of which the target has its own implementation.
func Implemented() kip.Implemented {
	kips, _ := kip.ParseImplemented(stage.Target().Implements) // stage.Target has validated it
	return kips
}

// ChecksBeyond reports whether a spec checks a part that the KIP with this label does not specify. It does not if the
// target has its own implementation of the KIP, and the report then lists the part as not checked.
func ChecksBeyond(label, part string) bool {
	if !Implemented().Has(label) {
		return true
	}
	report.Attach(report.Unchecked(part + ": " + kip.Unspecified(label)))
	return false
}

// ChecksListExtension reports whether a spec checks a part that needs more of brokerlab's own list than KIP-1329
// specifies. If not, the report lists the part as not checked.
func ChecksListExtension(part string) bool {
	return stage.Checks(part, stage.Listing) && ChecksBeyond(kip.Listing, part)
}
