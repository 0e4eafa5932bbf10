package limits

import (
	"fmt"
	"regexp"

	. "github.com/onsi/ginkgo/v2"
)

// formatMillis formats a number of microseconds as milliseconds with one decimal place.
func formatMillis(micros int64) string { return fmt.Sprintf("%.1f", float64(micros)/1000) }

// logMatches returns the first capture group of each match of pattern in the broker's log.
func (f *fixture) logMatches(pattern string) []string {
	GinkgoHelper()
	var all []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(f.LogText(), -1) {
		all = append(all, m[1])
	}
	return all
}
