package command

import (
	"strings"
	"testing"
)

func TestAReportDirectoryThatIsNamedLikeAPageGetsAWarning(t *testing.T) {
	t.Chdir(t.TempDir())
	// Each command fails after it has read its flags, so that no lab starts.
	for _, command := range []string{"run nosuch", "run missing.yaml", "check missing.yaml"} {
		for dir, want := range map[string]int{"out.html": 1, "OUT.HTML": 1, "html": 0, "out.html/": 0, "a.html/b": 0} {
			got := run(t, strings.Fields("brokerlab "+command+" --report "+dir)...)
			warnings := strings.Count(got.errout, "warning: --report names a directory")
			paths := strings.Count(got.errout, dir+"/report.html")
			if warnings != want || paths != want || got.out != "" {
				t.Errorf("%s --report %s = %+v, want %d warnings with the page's path", command, dir, got, want)
			}
		}
	}
}
