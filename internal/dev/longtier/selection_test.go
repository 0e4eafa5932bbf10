package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// longTestsOf returns the long tests of a package with one file and one test file.
func longTestsOf(t *testing.T, code, tests string) []*check {
	t.Helper()
	p := &goPackage{Name: "p", Dir: t.TempDir(), GoFiles: []string{"p.go"}, TestGoFiles: []string{"p_test.go"}}
	for name, text := range map[string]string{"p.go": code, "p_test.go": tests} {
		if err := os.WriteFile(filepath.Join(p.Dir, name), []byte("package p\n"+text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	found, err := p.longTests([]string{longVariable, "kit.Long"})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestOnlyTestsWithLongCasesAreSelected(t *testing.T) {
	const (
		suite    = "func TestA(t *T) { stage.RunSuite(t) }; func TestB(t *T) {}"
		longSpec = `var _ = It("", Label(stage.Long))`
	)
	for _, c := range []struct{ code, tests, want string }{
		{"", "func TestA(t *T) { f(t) }; func f(t *T) { kit.Long(t) }; func TestB() {}", "TestA"},
		{"", "func TestA() { new(k).f() }; type k[V any] int; func (*k[V]) f() { kit.Long() }", "TestA"},
		{"", "func TestA() { x.f() }; func f() { kit.Long() }", ""},
		{"", `func TestA() { os.Getenv("BROKERLAB_LONG") }`, "TestA"},
		{"", "func TestA(t *T) { kit.Long(t); stage.RunSuite(t) }", "TestA"},
		{`var _ = It("")`, suite, ""},
		{longSpec, suite, "TestA -ginkgo.label-filter=long"},
		{longSpec + `; var _ = It("", os.Getenv("BROKERLAB_LONG"))`, suite, "TestA"},
	} {
		var got []string
		for _, test := range longTestsOf(t, c.code, c.tests) {
			got = append(append(got, test.name), test.flags...)
		}
		if !slices.Equal(got, strings.Fields(c.want)) {
			t.Errorf("long tests of %q and %q = %v, want [%s]", c.code, c.tests, got, c.want)
		}
	}
}

func TestATestsCodeChangesOnlyWithWhatItReaches(t *testing.T) {
	const tests = `import ("math/rand"; "unrelated"; _ "driver")
		const (first = iota; second)
		var _ = registered
		func TestA() { kit.Long(p.Exported, second, rand.Int()) }
		func TestB() { unrelated.F(other) }
		var Exported = inner
		func (product) String() string { return method }`
	before := longTestsOf(t, "", tests)[0].testCode
	for word, want := range map[string]bool{
		"math": true, "driver": true, "first": true, "registered": true, "inner": true, "method": true,
		"unrelated": false, "other": false,
	} {
		after := longTestsOf(t, "", strings.ReplaceAll(tests, word, word+"2"))[0].testCode
		if got := !slices.Equal(before, after); got != want {
			t.Errorf("a change of %q changes the code of TestA = %t, want %t", word, got, want)
		}
	}
}
