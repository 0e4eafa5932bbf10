package arch

import (
	"slices"
	"strings"
	"testing"
)

// lowerPackages returns the directories below internal that broker and netlab may import. Within this module, they may
// import only each other.
func lowerPackages() []string {
	return underInternal("aclneeds", "condition", "javaprops", "kafkaagent", "kafkaconfig", "nonblock", "principal", "rootless", "serverconfig",
		"testenv", "textfmt", "texttable", "tlsparams")
}

// upperPackages returns the directories below internal that build on broker, bpf and netlab.
func upperPackages() []string {
	return underInternal("acltools", "benchgate", "dev", "kafkaversion", "kernel", "kernelsource", "labclient", "labconfig", "observe", "reconcile",
		"scenariofile", "snapshot", "webui")
}

// underInternal prefixes each directory with "internal/", in place, and returns the slice.
func underInternal(dirs ...string) []string {
	for i := range dirs {
		dirs[i] = "internal/" + dirs[i]
	}
	return dirs
}

// allowedImports maps each part of the module to the other parts that it may import. A directory belongs to the part
// that is its longest matching prefix.
func allowedImports() map[string][]string {
	product := []string{"broker", "bpf", "netlab", "kernelcount", "scenarios", "internal"}
	allowed := map[string][]string{
		"cmd":         {"*"},
		"scenarios":   product,
		"broker":      lowerPackages(),
		"netlab":      lowerPackages(),
		"bpf":         {},
		"kernelcount": {"broker", "internal/kernelsource"},
		"e2e":         {},
		"examples":    {"scenarios"}, // the examples show how another module would use brokerlab
	}
	for _, dir := range lowerPackages() {
		allowed[dir] = lowerPackages()
	}
	for _, dir := range upperPackages() {
		allowed[dir] = product
	}
	// These two packages may import less than the other upper packages, because programs that embed the broker link
	// them.
	allowed["internal/kernel"] = append(lowerPackages(), "bpf")
	allowed["internal/kernelsource"] = append(lowerPackages(), "broker", "bpf", "netlab", "internal/kernel")
	// Tests of any part start Apache Kafka with the code that labs use for it.
	allowed["internal/testenv/testkafka"] = []string{"netlab/kafkahome"}
	return allowed
}

// purePackages returns the packages that only compute, or that other programs build on. Each may import only the
// standard library and the packages listed for it.
func purePackages() map[string][]string {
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

func TestPackagesFollowTheImportRules(t *testing.T) {
	for _, f := range parseModule(t) {
		part, allowed := findPart(f.dir)
		if part == "" {
			if f.dir != "." {
				t.Errorf("%s/%s belongs to no part: name it in below(), above() or parts()", f.dir, f.name)
			}
			continue
		}
		if slices.Contains(allowed, "*") {
			continue
		}
		for _, dir := range f.moduleImports() {
			ok := isUnder(dir, part)
			for _, a := range allowed {
				ok = ok || isUnder(dir, a)
			}
			// A test may use the helpers for tests, and probe the kernel.
			ok = ok || f.isTest && !isUnder(f.dir, "e2e") && (dir == "internal/testenv" || dir == "internal/kernel")
			ok = ok || f.isTest && dir == "internal/dev/browsertest"
			if !ok {
				t.Errorf("%s/%s imports %s, which %s must not know", f.dir, f.name, dir, part)
			}
		}
	}
}

// findPart returns the longest key of allowedImports that contains dir, and the parts that dir may therefore import.
func findPart(dir string) (part string, allowed []string) {
	for candidate, imports := range allowedImports() {
		if isUnder(dir, candidate) && len(candidate) > len(part) {
			part, allowed = candidate, imports
		}
	}
	return part, allowed
}

func TestPurePackagesImportOnlyTheStandardLibrary(t *testing.T) {
	for _, f := range parseModule(t) {
		allowed, isPure := purePackages()[f.dir]
		if !isPure || f.isTest {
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

// The database is a large dependency, and only the store of pushed configs needs it.
func TestOnlyTheConfigPushStoreImportsADatabase(t *testing.T) {
	for _, f := range parseModule(t) {
		for _, spec := range f.ast.Imports {
			path := importPath(spec)
			if f.dir != "broker/configpush/store" && (strings.HasPrefix(path, "modernc.org/") || path == "database/sql" && !f.isTest) {
				t.Errorf("%s/%s imports %s: only broker/configpush/store does", f.dir, f.name, path)
			}
		}
	}
}

func TestOnlyNetnsLocksThreads(t *testing.T) {
	for _, f := range parseModule(t) {
		if f.isTest || isUnder(f.dir, "netlab/netns") {
			continue
		}
		if callsFunction(f.ast, "runtime", "LockOSThread") {
			t.Errorf("%s/%s locks a thread: only netlab/netns does", f.dir, f.name)
		}
	}
}

// Logic that two commands need belongs below internal.
func TestCommandPackagesImportOnlyTheSharedCommandPackages(t *testing.T) {
	const commands = "cmd/brokerlab/internal/"
	for _, f := range parseModule(t) {
		for _, dir := range f.moduleImports() {
			name, isCommand := strings.CutPrefix(dir, commands)
			shared := slices.Contains([]string{"cli", "examples", "memory"}, name) || f.dir == commands+"acls" && name == "kafkatools"
			if isCommand && !shared && strings.HasPrefix(f.dir, commands) && f.dir != commands+"command" {
				t.Errorf("%s/%s imports %s", f.dir, f.name, dir)
			}
		}
		for _, spec := range f.ast.Imports {
			if strings.HasPrefix(importPath(spec), "github.com/spf13/") && !isUnder(f.dir, "cmd") {
				t.Errorf("%s/%s imports %s: only cmd knows flags", f.dir, f.name, importPath(spec))
			}
		}
	}
}
