package topology

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	labWithSideFiles = "name: x\nnodes: {b: {kind: broker}}\nsubnets: {s: {cidr: 10.1.0.0/24}}\nusers: {ann: {}}\nuser-file: users.jsonl\nexpect-file: expect.jsonl\n"
	userEntry        = `{"name": "etl", "login": "etl/worker1@EXAMPLE.COM"}`
	expectEntry      = `{"principal": "User:ann", "from": "10.1.0.1", "resource": "Topic:t", "operations": {"READ": "deny"}}`
)

// parseWithSideFiles parses labWithSideFiles, with users as the content of its "user-file" and expect as the content of
// its "expect-file".
func parseWithSideFiles(t *testing.T, users, expect string) (*Lab, error) {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{"users.jsonl": users, "expect.jsonl": expect} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Parse(filepath.Join(dir, "lab.yaml"), []byte(labWithSideFiles))
}

func TestSideFilesAreReadAsWindowsSavesThem(t *testing.T) {
	users := savedOnWindows(userEntry + "\n")
	for form, expect := range savedOnWindows(expectEntry + "\n\n" + expectEntry) {
		lab, err := parseWithSideFiles(t, users[form], expect)
		if err != nil {
			t.Fatalf("%s: %v", form, err)
		}
		if len(lab.Users) != 2 || lab.Users[1].SASLName() != "etl/worker1@EXAMPLE.COM" || lab.Users[1].Password != "etl-secret" {
			t.Errorf("%s: users = %+v, want ann and etl with its login", form, lab.Users)
		}
		if len(lab.Expect) != 2 || lab.Expect[1].Line != 3 || filepath.Base(lab.Expect[1].File) != "expect.jsonl" {
			t.Errorf("%s: expect = %+v, want two, the second at expect.jsonl:3", form, lab.Expect)
		}
	}
}

func TestProblemsInSideFilesNameFileAndLine(t *testing.T) {
	for _, test := range []struct{ users, expect, want string }{
		{userEntry + "\n" + userEntry, expectEntry, `users.jsonl:2:1: user "etl" is defined twice`},
		{`{"name": "b", "login": "ann"}`, expectEntry, "users.jsonl:1:1: users ann and b have the same SASL user name"},
		{`{"name": "a/b"}`, expectEntry, "the key login takes"},
		{`{"name": "b", "pasword": "x"}`, expectEntry, `users.jsonl:1:1: unknown field "pasword"`},
		{userEntry, expectEntry + "\n" + expectEntry[:30], "expect.jsonl:2:1: the JSON is cut off"},
		{userEntry, expectEntry + expectEntry, "expect.jsonl:1:1: invalid JSON: unexpected text after the document"},
		{userEntry, strings.Replace(expectEntry, "10.1.", "10.2.", 1), "expect.jsonl:1:1: 10.2.0.1 is in no subnet"},
		{userEntry, strings.Repeat("x", maxLineBytes+1), "expect.jsonl:1:1: the line is longer"},
		{userEntry, "{\xfc", "expect.jsonl:1:1: the line is not UTF-8"},
		{userEntry, "\xff\xfe{", "expect.jsonl:1:1: the line is not valid UTF-16"},
		{userEntry, expectEntry + "\n{\x00", "expect.jsonl:2:1: the line has a zero byte"},
		{userEntry, strings.Replace(expectEntry, `"deny"`, `"deny", "READ": "allow"`, 1), `the key "READ" is repeated`},
		{userEntry, strings.Replace(expectEntry, `"deny"`, `"deny", "read": "allow"`, 1), "the operation READ is repeated"},
		{`{"name": "b", "Name": "c"}`, expectEntry, `users.jsonl:1:1: the key "Name" is repeated`},
		{userEntry, "\n", "expect.jsonl is empty"},
	} {
		if _, err := parseWithSideFiles(t, test.users, test.expect); err == nil || !strings.Contains(err.Error(), test.want) {
			t.Errorf("error = %v, want %q", err, test.want)
		}
	}
}

func TestASideFileThatIsNotUTF8HasOneProblem(t *testing.T) {
	t.Parallel()
	_, err := parseWithSideFiles(t, `{"name": "caf`+"\xe9"+`"}`, expectEntry)
	if err == nil || !strings.Contains(err.Error(), "users.jsonl:1:") || strings.Contains(err.Error(), "is empty") {
		t.Errorf("error = %v, want only the encoding of line 1", err)
	}
}
