package aclfile_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// yamlList returns the head text followed by a YAML list of n ACLs. Each ACL takes two lines, which start with the
// given indentation.
func yamlList(head, indent string, n int) string {
	var text strings.Builder
	text.WriteString(head)
	for i := range n {
		fmt.Fprintf(&text, "%s- {principal: \"User:u%d\", host: \"*\", resource_type: TOPIC, resource_name: t,\n%[1]s  pattern_type: LITERAL, operation: READ, permission: ALLOW}\n", indent, i)
	}
	return text.String()
}

func TestLongYAMLListKeepsEveryACLAndItsLine(t *testing.T) {
	const n = 8000 // more than one piece
	for _, text := range []string{yamlList("# all\n", "", n), yamlList("acls:\n", "  ", n), yamlList("acls:\n", "", n) + "total: 8000\n"} {
		file, err := aclfile.Load(strings.NewReader(text), "a.yaml", aclfile.List)
		if err != nil || len(file.Entries) != n || file.Entries[n-1].Line != 2*n {
			t.Errorf("Load(%.20q…) = %v, want %d ACLs, the last on line %d", text, err, n, 2*n)
		}
	}
}

func TestTopicsBesideAFlatListAreLeftOutUnlessTheyMayGrantAccess(t *testing.T) {
	file, err := aclfile.Load(strings.NewReader(yamlList("topics: [{name: t, partitions: 3}]\nacls:\n", "", 1)), "a.yaml", "")
	if err != nil || len(file.Entries) != 1 {
		t.Errorf("Load = %v, %v, want one ACL", file, err)
	}
	_, err = aclfile.Load(strings.NewReader(yamlList("topics: [{name: t, consumers: [bob]}]\nacls:\n", "", 1)), "a.yaml", "")
	if want := `"topics" is not part of a flat list of ACLs: if it grants no access, delete it`; !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("Load = %v, want an error with %q", err, want)
	}
}
