//go:build linux

package main

import (
	"strings"
	"testing"
)

func TestEachInputOfAPackageIsNoticed(t *testing.T) {
	skipIfShort(t)
	c := newCheckout(t)
	t.Chdir(c.dir)
	for _, entry := range append(c.env, "BROKERLAB_SEED=") {
		name, value, _ := strings.Cut(entry, "=")
		t.Setenv(name, value)
	}
	read := func() inputs {
		t.Helper()
		in, err := readInputs(t.Context(), job{pkg: "./one/a"})
		c.must(err)
		return in
	}
	before := read()
	expectChange := func(what, want string) {
		t.Helper()
		after := read()
		if got := strings.Join(after.changed(before), ", "); got != want {
			t.Errorf("changed inputs after %s = %q, want %q", what, got, want)
		}
		before = after
	}
	for _, change := range []struct{ file, text, want string }{
		{"bin/brokerlab", "binary", ""},
		{"bin/brokerlab", "BINARY", "the binary"},
		{"build/kafka/4.4.0/libs/kafka.jar", "jar", "Kafka"},
		{"build/kafka/4.4.0/jvm.aot", "cache", ""},
		{"build/jdk/lib/modules", "classes", "Java"},
		{"build/clients/venv/lib/kafka/client.py", "code", "a client library"},
		{"build/clients/venv/lib/kafka/__pycache__/client.pyc", "code", ""},
		{"build/clients/results.json", "{}", ""},
		{"two/c/testdata/lab.yaml", "name: lab", "the tree"},
		{"examples/suite/suite_test.go", "package suite", "the tree"},
		{"one/b/more_test.go", "package sample", ""},
		{"one/a/more_test.go", "package sample\n\n// See docs/guide.md.", "its code"},
		{"docs/guide.md", "text", ""},
		{"one/a/more_test.go", "package sample\n\nconst page = \"../../docs/guide.md\"", "its code, the tree"},
		{"docs/guide.md", "TEXT", "the tree"},
	} {
		c.write(change.file, change.text)
		expectChange("a write of "+change.file, change.want)
	}
	t.Setenv("BROKERLAB_SEED", "77")
	expectChange("a new seed", "a variable")
}
