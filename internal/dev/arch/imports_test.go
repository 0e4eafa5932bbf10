package arch

import (
	"slices"
	"strings"
	"testing"
)

// below returns the folders of internal that broker and netlab may import. They import only each other.
func below() []string {
	return prefixed("aclneeds", "condition", "javaprops", "kafkaagent", "kafkaconfig", "nonblock", "principal", "rootless", "serverconfig",
		"testenv", "textfmt", "texttable", "tlsparams")
}

// above returns the folders of internal that build on broker, bpf and netlab.
func above() []string {
	return prefixed("acltools", "benchgate", "dev", "kafkaversion", "kernel", "kernelsource", "labclient", "labconfig", "observe", "reconcile",
		"scenariofile", "snapshot", "webui")
}

func prefixed(folders ...string) []string {
	for i := range folders {
		folders[i] = "internal/" + folders[i]
	}
	return folders
}

// parts says what each part may import of this module besides itself. A part is the longest prefix that matches a folder.
func parts() map[string][]string {
	product := []string{"broker", "bpf", "netlab", "kernelcount", "scenarios", "internal"}
	all := map[string][]string{
		"cmd":         {"*"},
		"scenarios":   product,
		"broker":      below(),
		"netlab":      below(),
		"bpf":         {},
		"kernelcount": {"broker", "internal/kernelsource"},
		"e2e":         {},
		"examples":    {"scenarios"}, // as a module of somebody else has it
	}
	for _, dir := range below() {
		all[dir] = below()
	}
	for _, dir := range above() {
		all[dir] = product
	}
	// A program that embeds the broker links these two.
	all["internal/kernel"] = append(below(), "bpf")
	all["internal/kernelsource"] = append(below(), "broker", "bpf", "netlab", "internal/kernel")
	return all
}

// Packages that are arithmetic, or that programs of others build upon: they import the standard library and what is named here.
func pure() map[string][]string {
	return map[string][]string{
		"broker/acl":     {"github.com/gaissmai/bart", module + "/internal/aclneeds"},
		"broker/quota":   {},
		"broker/feature": {},

		"internal/aclneeds": {},

		"broker/configpush":       {module + "/broker/protocol"},
		"broker/configpush/log":   {module + "/broker/configpush"},
		"broker/configpush/store": {module + "/broker/configpush", "modernc.org/sqlite", "modernc.org/sqlite/lib"},
		"broker/configpush/fault": {module + "/broker/configpush"},
	}
}

func TestPartsImportOnlyWhatTheyMayKnow(t *testing.T) {
	for _, f := range tree(t) {
		part, allowed := partOf(f.dir)
		if part == "" {
			if f.dir != "." {
				t.Errorf("%s/%s belongs to no part: name it in below(), above() or parts()", f.dir, f.name)
			}
			continue
		}
		if slices.Contains(allowed, "*") {
			continue
		}
		for _, dir := range f.imports() {
			ok := under(dir, part)
			for _, a := range allowed {
				ok = ok || under(dir, a)
			}
			// A test may use the helpers for tests, and probe the kernel.
			ok = ok || f.test && !under(f.dir, "e2e") && (dir == "internal/testenv" || dir == "internal/kernel")
			ok = ok || f.test && dir == "internal/dev/browsertest"
			if !ok {
				t.Errorf("%s/%s imports %s, which %s must not know", f.dir, f.name, dir, part)
			}
		}
	}
}

func partOf(dir string) (part string, allowed []string) {
	for p, a := range parts() {
		if under(dir, p) && len(p) > len(part) {
			part, allowed = p, a
		}
	}
	return part, allowed
}

func TestPurePackagesImportOnlyTheStandardLibrary(t *testing.T) {
	for _, f := range tree(t) {
		allowed, isPure := pure()[f.dir]
		if !isPure || f.test {
			continue
		}
		for _, spec := range f.ast.Imports {
			path := importPath(spec)
			if strings.Contains(path, ".") && !slices.Contains(allowed, path) {
				t.Errorf("%s/%s imports %s, which %s must do without", f.dir, f.name, path, f.dir)
			}
		}
	}
}

// A database is big, and one thing that a broker keeps is in one.
func TestOnlyTheStoreOfPushesHasADatabase(t *testing.T) {
	for _, f := range tree(t) {
		for _, spec := range f.ast.Imports {
			path := importPath(spec)
			if f.dir != "broker/configpush/store" && (strings.HasPrefix(path, "modernc.org/") || path == "database/sql" && !f.test) {
				t.Errorf("%s/%s imports %s: only broker/configpush/store does", f.dir, f.name, path)
			}
		}
	}
}

func TestOnlyNetnsLocksThreads(t *testing.T) {
	for _, f := range tree(t) {
		if f.test || under(f.dir, "netlab/netns") {
			continue
		}
		if calls(f.ast, "runtime", "LockOSThread") {
			t.Errorf("%s/%s locks a thread: only netlab/netns does", f.dir, f.name)
		}
	}
}

// Logic that two commands need belongs below internal.
func TestCommandPackagesShareOnlyWhatIsMeantForIt(t *testing.T) {
	const commands = "cmd/brokerlab/internal/"
	for _, f := range tree(t) {
		for _, dir := range f.imports() {
			name, isCommand := strings.CutPrefix(dir, commands)
			shared := slices.Contains([]string{"cli", "examples", "memory"}, name) || f.dir == commands+"acls" && name == "kafkatools"
			if isCommand && !shared && strings.HasPrefix(f.dir, commands) && f.dir != commands+"command" {
				t.Errorf("%s/%s imports %s", f.dir, f.name, dir)
			}
		}
		for _, spec := range f.ast.Imports {
			if strings.HasPrefix(importPath(spec), "github.com/spf13/") && !under(f.dir, "cmd") {
				t.Errorf("%s/%s imports %s: only cmd knows flags", f.dir, f.name, importPath(spec))
			}
		}
	}
}
