package fidelity

import (
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
)

// newTestAllowlist returns an allowlist with the given lines.
func newTestAllowlist(t *testing.T, lines ...string) *allowlist {
	t.Helper()
	name := filepath.Join(t.TempDir(), "differences.txt")
	if err := os.WriteFile(name, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return readAllowlist(name)
}

func TestEachDifferingFieldIsReported(t *testing.T) {
	brokerlab := map[string]any{"Code": 0, "same": []int{1, 2}, "Topics": []any{map[string]any{"Name": "a"}, map[string]any{"Name": "b"}}, "10.0.0.0/8": true, "null": nil}
	kafka := map[string]any{"Code": 42, "same": []int{1, 2}, "Topics": []any{map[string]any{"Name": "a", "More": 1}}, "10.0.0.0/8": "true", "null": 0}
	want := []difference{
		{`["10.0.0.0/8"]`, "true", `"true"`},
		{"Code", "0", "42"},
		{"Topics[0].More", "nothing", "1"},
		{"Topics[1]", `{"Name":"b"}`, "nothing"},
		{"null", "null", "0"},
	}
	if got := newTestAllowlist(t).countAndFindUnlisted("x", brokerlab, kafka); !reflect.DeepEqual(got, want) {
		t.Errorf("differences = %v, want %v", got, want)
	}
}

func TestAllowlistReportsUnlistedDifferencesAndStaleLines(t *testing.T) {
	l := newTestAllowlist(t, "# words", "", "acl/* | Code | why", "acl/one | Text | \"a\" | null | why", "acl/one | Gone | why", "acl/none | * | why")
	got := l.countAndFindUnlisted("acl/one", map[string]any{"Code": 1, "Text": "a", "Gone": 1}, map[string]any{"Code": 2, "Text": nil, "Gone": 1})
	if len(got) > 0 {
		t.Errorf("unlisted = %v, want none", got)
	}
	if got := l.countAndFindUnlisted("acl/two", map[string]any{"Text": "a"}, map[string]any{"Text": nil}); len(got) != 1 {
		t.Errorf("unlisted = %v, want Text, which is listed for another case", got)
	}
	if got := l.countAndFindUnlisted("acl/one", map[string]any{"Text": "a"}, map[string]any{"Text": "b"}); len(got) != 1 {
		t.Errorf("unlisted = %v, want Text, which is listed with other values", got)
	}
	stale := strings.Join(l.staleLines(true), "\n")
	if !strings.Contains(stale, "acl/one | Gone does not differ any more") || !strings.Contains(stale, "acl/none | * is no case's") || strings.Count(stale, "\n") != 1 {
		t.Errorf("gone = %q, want the third line and the fourth", stale)
	}
	if part := l.staleLines(false); len(part) != 1 {
		t.Errorf("gone after a part = %q, want the third line: its case has run", part)
	}
	l.incomplete.Store(true)
	if skipped := l.staleLines(true); len(skipped) > 0 {
		t.Errorf("gone = %q, want nothing: cases were skipped", skipped)
	}
	if problems := newTestAllowlist(t, "acl/one | Code").problems; len(problems) != 1 {
		t.Errorf("problems = %q, want the line without a reason", problems)
	}
}
