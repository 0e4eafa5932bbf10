package command

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// numberedRows returns n rows of CSV. The format has one verb, for the row's number.
func numberedRows(n int, format string) (rows []string) {
	for i := range n {
		rows = append(rows, fmt.Sprintf(format, i))
	}
	return rows
}

// diffOfRows writes two CSV files of ACLs, and returns the arguments that compare them.
func diffOfRows(t *testing.T, before, after []string) string {
	t.Helper()
	const header = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n"
	dir := directoryWith(t, "old.csv", header+strings.Join(before, "\n"), "new.csv", header+strings.Join(after, "\n"))
	return "diff " + filepath.Join(dir, "old.csv") + " " + filepath.Join(dir, "new.csv")
}

func TestADiffFindsALostGrantAmongManyBlockedAddresses(t *testing.T) {
	t.Parallel()
	acls := slices.Concat(numberedRows(400, "User:app%d,Topic,LITERAL,orders,Write,Allow,*"),
		numberedRows(200, "User:*,Topic,LITERAL,*,All,Deny,10.9.%d.7"))
	got := expectACLs(t, diffOfRows(t, acls, acls[1:])+" --format json", 1)
	var rows []struct {
		Principal, ResourceName string
		From, Denied            []string
	}
	if err := json.Unmarshal([]byte(got.out), &rows); err != nil || len(rows) != 2 {
		t.Fatalf("the diff has %d rows, %v, want one for the topic and one for at least one topic", len(rows), err)
	}
	// 201 ranges of IPv4 addresses lie between the blocked ones, and no IPv6 address is blocked.
	if r := rows[0]; r.Principal != "User:app0" || r.ResourceName != "orders" || len(r.From) != 202 || len(r.Denied) != 2 {
		t.Errorf("the first row is %+v, want that app0 loses WRITE and DESCRIBE on orders from 202 ranges", r)
	}
}

// Each change is harmless under the assumed settings. Under another value, 1,100 principals lose 1,000 topics each.
func TestADiffKeepsItsResultIfTheComparisonForAnAssumedSettingIsTooLarge(t *testing.T) {
	t.Parallel()
	topics := numberedRows(1000, "User:bob,Topic,LITERAL,t%d,Read,Deny,*")
	grant := []string{"User:ann,Group,LITERAL,g,Read,Allow,*"}
	readers := slices.Concat(grant, topics, numberedRows(1100, "User:app%d,Topic,PREFIXED,t,Read,Allow,*"),
		[]string{"User:*,Topic,PREFIXED,t,All,Deny,0.0.0.0/0", "User:*,Topic,PREFIXED,t,All,Deny,::/0"})
	for flag, c := range map[string]struct {
		before, added []string
		settled       string
	}{
		"--allow-everyone": {
			grant, slices.Concat(topics, numberedRows(1100, "User:app%d,Topic,PREFIXED,t,Read,Deny,*")),
			" --set allow.everyone.if.no.acl.found=false",
		},
		"--kafka-version": {readers, []string{"User:*,Topic,PREFIXED,t,All,Deny,*"}, " --kafka-version 4.4"},
	} {
		harmless := slices.Concat(c.before, c.added)
		diff := diffOfRows(t, c.before, harmless)
		expectACLs(t, diff, 2, "INCONCLUSIVE", flag)
		expectACLs(t, diff+c.settled, 0)
		expectACLs(t, diff+" --script", 2, "!kafka-acls.sh")
		expectACLs(t, diffOfRows(t, c.before, harmless[1:]), 1, "User:ann on GROUP g", flag)
	}
}
