package command

import (
	"os"
	"strings"
	"testing"
)

func TestACommandThatCouldNotRunExitsWithTwoUnlessItsHelpSaysOne(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]int{ // without root or without the lab
		"lab inspect absent":                             2,
		"lab cut absent office node":                     2,
		"lab link absent office":                         2,
		"lab restart absent node --kafka-version 4":      2,
		"lab restart absent node --version 4.4 --home x": 2,
		"limits show --lab absent":                       2,
		"limits size --memory 1GiB --lab absent":         2,
		"bench connections --lab absent":                 1,
		"lab exec absent office -- true":                 126,
	} {
		if got := run(t, strings.Fields("brokerlab "+line)...); got.code != want || got.errout == "" {
			t.Errorf("brokerlab %s = exit %d %q, want %d and a reason", line, got.code, got.errout, want)
		}
	}
}

func TestACLFilesAreArgumentsAndAreNamedByLine(t *testing.T) {
	t.Chdir(t.TempDir())
	const bob = "acls.txt:7: ALLOW User:bob from 2001:db8:20::17: READ on TOPIC orders"
	for _, step := range []struct {
		line string
		code int
		want string
	}{
		{"lab init --example acls", 0, "acls lint acls.txt"},
		{"acls lint acls.txt", 1, bob},
		{"acls lint --acls acls.txt", 1, bob},
		{"acls lint acls.txt absent.txt", 2, "absent.txt"},
		{"lab init --acls acls.txt", 2, "--properties FILE is missing"},
		{"lab init --acls acls.txt --properties server.properties", 0, bob},
		{"acls matrix acls.txt --report acls.txt", 2, "is an input"},
		{"acls matrix acls.txt --report matrix.html --format json", 2, "cannot be combined"},
		{"acls matrix acls.txt --report matrix.html", 0, "report: matrix.html"},
	} {
		if got := run(t, strings.Fields("brokerlab "+step.line)...); got.code != step.code || !strings.Contains(got.out+got.errout, step.want) {
			t.Errorf("brokerlab %s = %+v, want exit %d and %q", step.line, got, step.code, step.want)
		}
	}
	if page, err := os.ReadFile("matrix.html"); err != nil || !strings.Contains(string(page), "ACL matrix") {
		t.Errorf("the page = %.100q, %v, want the matrix", page, err)
	}
}
