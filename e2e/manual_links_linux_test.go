package e2e

import (
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// checkLinks follows each relative link of the Markdown pages below root to its file and its heading.
func checkLinks(t *testing.T, root string) {
	t.Helper()
	relativeLink := regexp.MustCompile(`\]\(([^:#)\s]*)#?([^:)\s]*)\)`)
	links := 0
	for line := range strings.Lines(harness.MustRun(t, "", "find", root, "-name", "*.md")) {
		page := strings.TrimSuffix(line, "\n")
		for _, link := range relativeLink.FindAllStringSubmatch(proseOf(t, page), -1) {
			links++
			target := page
			if link[1] != "" {
				target = filepath.Join(filepath.Dir(page), link[1])
			}
			if _, err := os.Stat(target); err != nil {
				t.Errorf("%s: %v", page, err)
			} else if link[2] != "" && !slices.Contains(anchorsOf(t, target), link[2]) {
				t.Errorf("%s: %s has no heading #%s", page, target, link[2])
			}
		}
	}
	if links < 100 {
		t.Errorf("%s has %d links, want those of the whole manual", root, links)
	}
}

// proseOf returns a page without its fenced code blocks.
func proseOf(t *testing.T, page string) string {
	t.Helper()
	return regexp.MustCompile("(?ms)^```.*?\n```$").ReplaceAllString(harness.ReadFile(t, page), "")
}

// anchorsOf returns the names that GitHub gives to the headings of a page.
func anchorsOf(t *testing.T, page string) []string {
	t.Helper()
	punctuation := regexp.MustCompile(`[^\w -]`)
	headings := regexp.MustCompile(`(?m)^#+ (.*)$`).FindAllStringSubmatch(proseOf(t, page), -1)
	anchors := make([]string, len(headings))
	for i, heading := range headings {
		words := punctuation.ReplaceAllString(strings.ToLower(heading[1]), "")
		anchors[i] = strings.ReplaceAll(words, " ", "-")
	}
	return anchors
}
