package aclfile

import (
	"bytes"
	"testing"
)

// fuzzFormat fuzzes the reader of a format. Any ACLs that it reads must be unchanged after they are written as JSON
// lines and read again. The same must hold for the format itself, unless it cannot express them.
func fuzzFormat(f *testing.F, format Format, seeds ...string) {
	f.Helper()
	var sample bytes.Buffer
	if err := Write(&sample, format, samples()); err != nil {
		f.Fatal(err)
	}
	f.Add(sample.Bytes())
	for _, s := range seeds {
		f.Add([]byte(s))
	}
	f.Fuzz(func(t *testing.T, text []byte) {
		entries, err := Read(bytes.NewReader(text), "f", format)
		if err != nil {
			return
		}
		for _, target := range []Format{JSONLines, format} {
			var out bytes.Buffer
			if err := Write(&out, target, bindings(entries)); err != nil {
				if target == JSONLines {
					t.Fatalf("Write(jsonl) of what was read = %v", err)
				}
				continue
			}
			reread, err := Read(&out, "f", target)
			if err != nil || !sameACLs(bindings(reread), bindings(entries)) {
				t.Fatalf("Read(Write(%s)) = %v, %v, want %v", target, reread, err, entries)
			}
		}
	})
}

func FuzzKafkaACLs(f *testing.F) { fuzzFormat(f, KafkaACLs, "ACLs for principal `User:a`\n") }

func FuzzStrimzi(f *testing.F) {
	fuzzFormat(f, Strimzi, "kind: KafkaUser\nmetadata: {name: a}\nspec: {authorization: {type: simple, acls: [{resource: {type: topic, name: x}, operation: Read}]}}\n", "a: &x [*x]")
}

func FuzzKSM(f *testing.F) {
	fuzzFormat(f, KSM, "KafkaPrincipal;ResourceType;ResourceName;Operation;PermissionType;Host\nUser:a;Topic;x;Read;Allow;*\n")
}

func FuzzKSMYAML(f *testing.F) {
	fuzzFormat(f, KSMYAML, "users:\n  a: &a\n    topics: {x*: [Produce, 'Read,Deny,::1']}\n  b: {<<: *a}\n")
}

func FuzzTerraform(f *testing.F) {
	fuzzFormat(f, Terraform, `{"version":4,"resources":[{"type":"kafka_acl","instances":[{"attributes":{"id":"User:a|*|Read|Allow|Topic|x|Literal"}}]}]}`)
}

func FuzzJSONLines(f *testing.F) { fuzzFormat(f, JSONLines, `[{"resourceType":"TOPIC"}]`) }

func FuzzTable(f *testing.F) { fuzzFormat(f, KSM, alignedTable, boxedTable, barredTable) }

func FuzzList(f *testing.F) { fuzzFormat(f, JSONLines, groupedYAML, restResponse("null")) }
