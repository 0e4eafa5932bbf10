package aclfile

import (
	"strings"
	"testing"
)

func TestAFileWithoutACLsGetsAWarning(t *testing.T) {
	t.Parallel()
	for name, text := range map[string]string{"acls.txt": "", "acls.jsonl": "\n", "acls.json": "[]"} {
		file, err := Load(strings.NewReader(text), name, "")
		if err != nil || len(file.Warnings) != 1 || !strings.HasPrefix(file.Warnings[0], name+" has no ACLs") {
			t.Errorf("Load(%s) = %+v, %v, want a warning that it has no ACLs", name, file, err)
		}
	}
}
