package limits

import (
	"regexp"

	. "github.com/onsi/ginkgo/v2"
)

// logMatches returns the first capture group of each match of pattern in the broker's log.
func (f *fixture) logMatches(pattern string) []string {
	GinkgoHelper()
	var all []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(f.LogText(), -1) {
		all = append(all, m[1])
	}
	return all
}
