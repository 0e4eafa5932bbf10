package arch

import (
	"slices"
	"strings"
	"testing"
)

// layers returns the folders of the module from the top down, as ARCHITECTURE.md draws them. A folder may import the
// folders of its own layer, and those after it.
func layers() [][]string {
	return [][]string{
		{"cmd", "examples", "kernelcount", "internal/dev"},
		{"internal/webui"},
		{"internal/jobs/scenariofile"},
		{"internal/jobs/suites"},
		{"internal/jobs/bench"},
		{"internal/jobs/acl"},
		{"scenarios", "internal/spec"},
		{"internal/lab"},
		{"internal/observe"},
		{"broker", "netlab", "bpf"},
		{"internal/kafka"},
		{"internal/step"},
		{"internal/base"},
	}
}

// layerOf returns the index of a directory's layer in [layers], or -1.
func layerOf(dir string) int {
	return slices.IndexFunc(layers(), func(folders []string) bool {
		return slices.ContainsFunc(folders, func(folder string) bool { return isUnder(dir, folder) })
	})
}

// narrowerRules maps directories to the only ones that they may import besides their own.
func narrowerRules() map[string][]string {
	lowest := []string{"internal/kafka", "internal/step", "internal/base"}
	return map[string][]string{
		"broker":   lowest,
		"netlab":   lowest,
		"bpf":      {},
		"e2e":      {},            // black-box tests
		"examples": {"scenarios"}, // they show how another module uses brokerlab

		// Users' Go tests link these.
		"scenarios/labtest":               slices.Concat(lowest, []string{"netlab", "internal/lab/templab"}),
		"internal/dev/testenv/testbinary": lowest,

		// Programs that embed the broker link these.
		"kernelcount":                   {"broker", "internal/observe/kernelsource"},
		"internal/observe/kernel":       slices.Concat(lowest, []string{"bpf"}),
		"internal/observe/kernelsource": slices.Concat(lowest, []string{"broker", "netlab", "bpf", "internal/observe/kernel"}),
	}
}

// mayImport reports whether a file may import a directory of this module.
func mayImport(f sourceFile, dir string) bool {
	if isUnder(dir, "internal/dev") && !isUnder(f.dir, "internal/dev") {
		isUnitTest := f.isTest && !isUnder(f.dir, "e2e")
		servesGoTests := f.dir == "scenarios/stage" || f.dir == "scenarios/labtest" || f.dir == "e2e/internal/kit"
		buildsTheBinary := servesGoTests && dir == "internal/dev/testenv/testbinary"
		return isUnitTest || buildsTheBinary
	}
	for folder, allowed := range narrowerRules() {
		if isUnder(f.dir, folder) {
			return isUnder(dir, folder) || slices.ContainsFunc(allowed, func(a string) bool { return isUnder(dir, a) })
		}
	}
	if f.isTest && isUnder(f.dir, "scenarios") && dir == "internal/jobs/suites" {
		return true // these tests run specs in a process of their own
	}
	return layerOf(f.dir) >= 0 && layerOf(dir) >= layerOf(f.dir)
}

// purePackages returns the packages that only compute, or that other programs build on. Each may import only the
// standard library and the packages listed for it.
func purePackages() map[string][]string {
	return map[string][]string{
		"broker/acl":             {"github.com/gaissmai/bart", module + "/internal/kafka/aclneeds"},
		"broker/internal/quota":  {},
		"internal/kafka/feature": {},

		"internal/kafka/aclneeds": {},

		"broker/configpush":                {module + "/broker/protocol"},
		"broker/internal/pushpolicy/log":   {module + "/broker/configpush"},
		"broker/internal/pushpolicy/store": {module + "/broker/configpush", "modernc.org/sqlite", "modernc.org/sqlite/lib"},
		"broker/internal/pushpolicy/fault": {module + "/broker/configpush"},
	}
}

func TestPackagesFollowTheImportRules(t *testing.T) {
	for _, f := range parseModule(t) {
		if layerOf(f.dir) < 0 && f.dir != "." && !isUnder(f.dir, "e2e") {
			t.Errorf("%s/%s is in none of the layers of ARCHITECTURE.md", f.dir, f.name)
			continue
		}
		for _, dir := range f.moduleImports() {
			if !mayImport(f, dir) {
				t.Errorf("%s/%s imports %s, against the layers of ARCHITECTURE.md", f.dir, f.name, dir)
			}
		}
	}
}

func TestImportsAgainstTheLayersAreRefused(t *testing.T) {
	for _, c := range []struct {
		from, to string
		want     bool
	}{
		{"internal/lab/new", "internal/observe/snapshot", true},
		{"internal/observe/new", "internal/lab/labconfig", false},
		{"internal/lab/labconfig", "internal/jobs/acl/aclsource", false},
		{"internal/base/wait", "internal/kafka/principal", false},
		{"scenarios/limits", "scenarios/stage", true},
		{"scenarios/report", "internal/jobs/acl/audit", false},
		{"internal/observe/new", "scenarios/report", false},
		{"internal/jobs/acl/new", "internal/jobs/bench/connbench", false},
		{"broker", "netlab/topology", false},
		{"netlab", "bpf/sockacct", false},
		{"bpf/sockacct", "internal/base/wait", false},
		{"e2e", "broker/admin", false},
		{"e2e/internal/kit", "internal/dev/testenv/testbinary", true},
		{"e2e/internal/kit", "internal/dev/testenv", false},
		{"internal/dev/testenv/testbinary", "internal/webui", false},
		{"cmd/brokerlab", "internal/dev/testenv", false},
		{"internal/observe/kernel", "internal/observe/target", false},
	} {
		if got := mayImport(sourceFile{dir: c.from}, c.to); got != c.want {
			t.Errorf("mayImport(%s, %s) = %t, want %t", c.from, c.to, got, c.want)
		}
	}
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
			if f.dir != "broker/internal/pushpolicy/store" && (strings.HasPrefix(path, "modernc.org/") || path == "database/sql" && !f.isTest) {
				t.Errorf("%s/%s imports %s: only broker/internal/pushpolicy/store does", f.dir, f.name, path)
			}
		}
	}
}

func TestOnlyNetnsLocksThreads(t *testing.T) {
	for _, f := range parseModule(t) {
		if f.isTest || isUnder(f.dir, "internal/base/netns") {
			continue
		}
		if callsFunction(f.ast, "runtime", "LockOSThread") {
			t.Errorf("%s/%s locks a thread: only internal/base/netns does", f.dir, f.name)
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
