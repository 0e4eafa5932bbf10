package command

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// writeReadACLs writes a file of READ ACLs on topics, each given as "PERMISSION principal topic host".
func writeReadACLs(t *testing.T, acls ...string) string {
	t.Helper()
	var b strings.Builder
	for _, text := range acls {
		fields := strings.Fields(text)
		permission, principal, topic, host := fields[0], fields[1], fields[2], fields[3]
		fmt.Fprintf(&b, `{"resourceType":"TOPIC","name":%q,"patternType":"LITERAL","principal":%q,"host":%q,"operation":"READ","permissionType":%q}`+"\n",
			topic, principal, host, permission)
	}
	path := filepath.Join(t.TempDir(), "acls.jsonl")
	if err := os.WriteFile(path, []byte(b.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// containsWrapped reports whether output contains text, wherever its lines break. A long path breaks within the word.
func containsWrapped(output, text string) bool {
	var pattern strings.Builder
	for _, r := range text {
		if r == ' ' {
			pattern.WriteString(`\s+`)
		} else {
			pattern.WriteString(regexp.QuoteMeta(string(r)) + `(?:\n *)?`)
		}
	}
	return regexp.MustCompile(pattern.String()).MatchString(output)
}

// expectACLs runs an acls command and checks its exit status. Its standard output and standard error together must
// contain each of the texts, ignoring line breaks. A text with the prefix "!" must be absent instead.
func expectACLs(t *testing.T, line string, code int, texts ...string) commandResult {
	t.Helper()
	return expectResult(t, line, run(t, append([]string{"brokerlab", "acls"}, strings.Fields(line)...)...), code, texts)
}

// expectPage is like expectACLs, with the page of --report in place of the output.
func expectPage(t *testing.T, line string, code int, texts ...string) commandResult {
	t.Helper()
	path := filepath.Join(t.TempDir(), "page.html")
	got := run(t, append([]string{"brokerlab", "acls"}, strings.Fields(line+" --report "+path)...)...)
	page, err := os.ReadFile(path)
	if err != nil {
		t.Fatalf("acls %s = %+v, and no page: %v", line, got, err)
	}
	got.out = string(page)
	return expectResult(t, line, got, code, texts)
}

func expectResult(t *testing.T, line string, got commandResult, code int, texts []string) commandResult {
	t.Helper()
	if got.code != code {
		t.Errorf("acls %s = exit %d, want %d:\n%s%s", line, got.code, code, got.out, got.errout)
	}
	for _, want := range texts {
		text, mustBeAbsent := strings.CutPrefix(want, "!")
		found := containsWrapped(got.out+got.errout, text)
		if found == mustBeAbsent {
			t.Errorf("acls %s: want %q in:\n%s%s", line, want, got.out, got.errout)
		}
	}
	return got
}

// mirroredTopics are 200 topics with a reader each, and a mirror that may read all but t7. The mirror's ALLOW comes first.
func mirroredTopics() []string {
	acls := []string{"ALLOW User:mirror * *", "DENY User:mirror t7 *"}
	for i := range 200 {
		acls = append(acls, fmt.Sprintf("ALLOW User:u%d t%d *", i%100, i))
	}
	return acls
}

func TestAMatrixListsTheGrantsAndOneLineForTheRest(t *testing.T) {
	testenv.SkipUnderRace(t, "it computes much")
	t.Parallel()
	matrix := "matrix " + writeReadACLs(t, mirroredTopics()...)
	want := "User:u5 on TOPIC t105, t5\n  READ, DESCRIBE\n      from every IPv4 address, every IPv6 address\nEverything else is denied to User:u5.\n"
	if got := expectACLs(t, matrix+" --principal User:u5 --set allow.everyone.if.no.acl.found=false", 0); got.out != want {
		t.Errorf("the matrix of one principal is\n%s\nwant\n%s", got.out, want)
	}
	expectACLs(t, matrix, 0, "allow.everyone.if.no.acl.found=false is assumed")
	expectACLs(t, matrix+" --principal User:mirror", 0, "on TOPIC * READ, DESCRIBE", "on TOPIC t7 DESCRIBE", "most specific", "!t8")
	expectACLs(t, matrix+" --principal User:x --topic t1", 0, "User:x may do nothing on TOPIC t1.")
	expectACLs(t, matrix+" --principal User:x --super-users User:x", 0, "User:x is a super user", "!denied", "!nothing")
	if n := strings.Count(expectPage(t, matrix, 0).out, "<tr data-name="); n != 208 {
		t.Errorf("the page has %d rows, want one for each of 202 ACLs and 6 for anybody else", n)
	}
	var rows []struct{ Allowed []string }
	if err := json.Unmarshal([]byte(expectACLs(t, matrix+" --principal User:u5 --format json", 0).out), &rows); err != nil || len(rows) != 206 {
		t.Errorf("JSON has %d rows (%v), want one for each of 200 topics and 6 resource types", len(rows), err)
	}
}

func TestMatrixQuotesAndEscapesNames(t *testing.T) {
	t.Parallel()
	matrix := "matrix " + writeReadACLs(t, "ALLOW User:<b> <img> *", "ALLOW User:<b> a* *", "ALLOW User:<b> c,d *")
	expectACLs(t, matrix, 0, `TOPIC <img>, "a*", "c,d"`)
	expectPage(t, matrix, 0, "&lt;img&gt;", "!<img>", "!User:<b>")
}

func TestAMatrixPageHasAColumnForARange(t *testing.T) {
	t.Parallel()
	expectPage(t, "matrix --kafka-version 4.4 "+writeReadACLs(t, "ALLOW User:a t 10.0.0.0/30"), 0, ">10.0.0.0/30</th>")
}

func TestDiffGroupsChangesByDecidingACL(t *testing.T) {
	t.Parallel()
	diff := "diff " + writeReadACLs(t, mirroredTopics()...) + " " + writeReadACLs(t, mirroredTopics()[1:]...)
	expectACLs(t, diff, 1, "User:mirror on TOPIC * (any other, and 199 that ACLs name) denied now READ, DESCRIBE", "TOPIC t7 denied now DESCRIBE", "Changes: 201, in 2 groups", "!t8", "!4.4")
	expectACLs(t, diff+" --all", 1, "on TOPIC t8 ", "Changes: 201.")
	if n := strings.Count(expectACLs(t, diff+" --format json", 1, `"group": 2`, `!"group": 3`).out, `"principal"`); n != 201 {
		t.Errorf("JSON has %d changes, want 201", n)
	}
}

func TestEmptyFilesAreNotReportedAsEqual(t *testing.T) {
	t.Parallel()
	empty := writeReadACLs(t)
	expectACLs(t, "diff "+empty+" "+empty, 2, "nothing was compared", "!is the same")
	expectACLs(t, "diff --upgrade "+empty, 2, "nothing was compared")
	expectACLs(t, "diff - -", 2, "only one of the two")
	expectACLs(t, "diff "+writeReadACLs(t, "DENY User:a t *")+" "+empty+" --set allow.everyone.if.no.acl.found=false", 0, "has no ACLs")
	expectACLs(t, "export --to jsonl "+empty, 0, "has no ACLs")
}

func TestAnInputWithoutACLsDoesNotEraseAnExport(t *testing.T) {
	t.Parallel()
	backup := filepath.Join(t.TempDir(), "backup.jsonl")
	expectACLs(t, "export "+writeReadACLs(t)+" -o "+backup, 0)
	expectACLs(t, "export "+writeReadACLs(t, "DENY User:a t *")+" -o "+backup, 0)
	expectACLs(t, "export "+writeReadACLs(t)+" -o "+backup, 2)
	expectACLs(t, "export - -o "+backup, 2)
	expectACLs(t, "export "+backup+" --to jsonl", 0, "User:a")
}

func TestAMatrixHonoursTheKafkaVersion(t *testing.T) {
	t.Parallel()
	matrix := "matrix --allow-everyone --topic t " + writeReadACLs(t, "ALLOW User:a t 10.0.0.0/8", "ALLOW User:b t 10.0.0.1")
	expectACLs(t, matrix, 2, "from 10.0.0.0/8 before Kafka 4.4: nothing User:b", "--kafka-version")
	expectPage(t, matrix, 2, "DESCRIBE (#1)</i><small>allowed before Kafka 4.4: nothing", "DESCRIBE (#2)</i></button>", "Kafka 4.4 is assumed")
	expectACLs(t, matrix+" --format json", 2, `"known": false`, `"before44": [ { "from": [ "10.0.0.0/8" ], "allowed": [] } ]`)
	expectACLs(t, matrix+" --principal User:b", 0, "!4.4")
	expectACLs(t, matrix+" --kafka-version 4.4", 0, "from 10.0.0.0/8", "Kafka 4.4 (from --kafka-version)", "!before")
	expectACLs(t, matrix+" --kafka-version 3.9 --principal User:a", 0, "User:a may do nothing", "Kafka 3.9 (from --kafka-version): CIDR hosts match nobody")
}

func TestADiffHonoursTheKafkaVersion(t *testing.T) {
	t.Parallel()
	hosts, folded := writeReadACLs(t, "ALLOW User:a t 10.0.0.0", "ALLOW User:a t 10.0.0.1"), writeReadACLs(t, "ALLOW User:a t 10.0.0.0/31")
	diff := "diff " + hosts + " " + folded
	expectACLs(t, diff, 2, "!is the same.", "Kafka 4.4 is assumed", "Before Kafka 4.4 the decisions are not the same: 1 change. User:a on TOPIC t denied now")
	expectACLs(t, diff+" --format json", 2, "[]", "Before Kafka 4.4 the decisions are not the same")
	expectACLs(t, diff+" --kafka-version 4.4", 0, "Kafka 4.4 (from --kafka-version)", "!Before")
	expectACLs(t, diff+" --kafka-version 4.3", 1, "denied now READ, DESCRIBE from 10.0.0.0/31", "Kafka 4.3")
	expectACLs(t, "diff "+folded+" "+folded, 0, "!4.4")

	open, denied := writeReadACLs(t, "ALLOW User:a t *"), writeReadACLs(t, "ALLOW User:a t *", "DENY User:a t 10.0.0.0/8")
	expectACLs(t, "diff "+open+" "+denied, 1, "before 4.4 not this change", "Before Kafka 4.4 no decision changes.")
	expectACLs(t, "diff --format json "+open+" "+denied, 1, `"notBefore44": true`)
	for _, source := range []string{denied, "--acls " + denied, denied + " --kafka-version 3.9"} {
		expectACLs(t, "diff --upgrade "+source, 1, "User:a on TOPIC t denied now READ from 10.0.0.0/8", "ACLs with a CIDR host: 1 of 2.")
	}
	expectACLs(t, "diff --upgrade "+open, 0, "The upgrade changes no decision.")
	expectACLs(t, "diff --upgrade "+open+" "+denied, 2, "one set of ACLs")
}

func TestExportPrintsAdviceForStrimziAndSpreadsheets(t *testing.T) {
	t.Parallel()
	export := "export " + writeReadACLs(t, "ALLOW User:ann =1+1 *") + " " + noKafkaUsers(t)
	expectACLs(t, export+" --to strimzi", 0, "kafka.strimzi.io/v1 kind", "!--strimzi-api-version", "--strimzi-cluster NAME")
	expectACLs(t, export+" --to strimzi --strimzi-api-version v1beta2 --strimzi-cluster main", 0, "kafka.strimzi.io/v1beta2 kind", `strimzi.io/cluster: "main"`, "!--strimzi-cluster NAME")
	expectACLs(t, export+" --to strimzi --strimzi-api-version v2", 2, "one of v1, v1beta2")
	expectACLs(t, export+" --to jsonl --strimzi-cluster main", 2, "need --to strimzi")
	expectACLs(t, export+" --to ksm-csv", 1, "jsonl", "!KafkaPrincipal")
	expectACLs(t, "export --to strimzi "+writeReadACLs(t, "ALLOW User:ann t *", "ALLOW User:CN=ann t *"), 1, "cannot keep both", "!apiVersion")
}
