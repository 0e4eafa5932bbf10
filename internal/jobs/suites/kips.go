package suites

import (
	"slices"
	"strings"

	"github.com/onsi/ginkgo/v2/types"

	"github.com/brokerlab/brokerlab/internal/observe/kip"
)

// linkedKIPs returns the sorted labels of the KIPs that have specs in this program.
func linkedKIPs() []string {
	specs := previewAll()
	var labels []string
	for i := range specs {
		labels = append(labels, specs[i].Labels()...)
	}
	return slices.DeleteFunc(kip.Labels(), func(label string) bool { return !slices.Contains(labels, label) })
}

// removeKIPLabels removes the labels of KIPs from the results of a run. Ginkgo appends a spec's labels to its name in
// junit.xml, and CI systems track a test by that name. It must not change when docs/kips.md cites the spec.
func removeKIPLabels(specs types.SpecReports) {
	isAboutKIP := func(label string) bool { return kip.IsLabel(strings.TrimPrefix(label, kip.BeyondPrefix)) }
	for i := range specs {
		specs[i].LeafNodeLabels = slices.DeleteFunc(slices.Clone(specs[i].LeafNodeLabels), isAboutKIP)
	}
}
