package limits

import (
	"regexp"

	. "github.com/onsi/ginkgo/v2"
)

// logMatches returns the first capture group of each match of pattern in the broker's log.
func (f *fixture) logMatches(pattern string) []string {
	GinkgoHelper()
	var captures []string
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(f.LogText(), -1) {
		captures = append(captures, m[1])
	}
	return captures
}
