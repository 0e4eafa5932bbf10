package kafkahome

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// ParseVersion returns the release that text names, with all three numbers. A minor release such as 3.9 means its
// newest patch in [Dir]. If none is installed, it means the newest patch that brokerlab knows, or patch 0 of a minor
// release that it does not know.
func ParseVersion(text string) (string, error) {
	dir, _ := Dir() // on error, no release counts as installed; Find reports the error
	return parseVersionIn(dir, text)
}

// parseVersionIn is like [ParseVersion], but looks for installed releases in dir. Only a version of the form
// MAJOR.MINOR needs completing.
func parseVersionIn(dir, text string) (string, error) {
	if !regexp.MustCompile(`^[1-9]\d{0,3}\.(0|[1-9]\d{0,3})$`).MatchString(text) {
		return text, CheckVersion(text)
	}
	installed, _ := listIn(dir) // on error, no release counts as installed
	for _, h := range slices.Backward(installed) {
		if strings.HasPrefix(h.Version, text+".") && !strings.Contains(h.Version, "-") {
			return h.Version, nil
		}
	}
	newestPatch := map[string]string{"3.7": "2", "3.8": "1", "3.9": "2", "4.0": "2", "4.1": "2", "4.2": "2", "4.3": "2"}
	version := text + "." + cmp.Or(newestPatch[text], "0")
	return version, CheckVersion(version)
}
