package main

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	longVariable = "BROKERLAB_LONG"
	longLabel    = "stage.Long"
	runSuite     = "stage.RunSuite"
)

// goPackage holds fields of `go list -json`.
type goPackage struct {
	ImportPath, Name, Dir              string
	Module                             struct{ Path string }
	GoFiles, TestGoFiles, XTestGoFiles []string
}

func listPackages(ctx context.Context, patterns ...string) ([]*goPackage, error) {
	args := []string{"list", "-json=ImportPath,Name,Dir,Module,GoFiles,TestGoFiles,XTestGoFiles"}
	text, err := output(ctx, goProgram(), append(args, patterns...)...)
	if err != nil {
		return nil, err
	}
	var packages []*goPackage
	for decoder := json.NewDecoder(strings.NewReader(text)); decoder.More(); {
		p := &goPackage{}
		if err := decoder.Decode(p); err != nil {
			return nil, fmt.Errorf("read the list of packages: %w", err)
		}
		packages = append(packages, p)
	}
	return packages, nil
}

// findLongTests returns the tests that have long cases, in the packages that match the patterns, or else in all.
func findLongTests(ctx context.Context, patterns []string) ([]*check, error) {
	packages, err := listPackages(ctx, "./...")
	if err != nil {
		return nil, err
	}
	marks, err := findMarks(packages)
	if err == nil && len(patterns) > 0 {
		packages, err = listPackages(ctx, patterns...)
	}
	if err != nil {
		return nil, err
	}
	var all []*check
	for _, p := range packages {
		tests, err := p.longTests(marks)
		if err != nil {
			return nil, err
		}
		all = append(all, tests...)
	}
	return all, nil
}

// findMarks returns the names through which a test can depend on longVariable. They include kit.Long, testenv.Long and
// every other helper of those two packages that reaches the variable.
func findMarks(packages []*goPackage) ([]string, error) {
	marks := []string{longVariable, "stage.LongVariable"}
	for _, p := range packages {
		if p.Name != "kit" && p.Name != "testenv" {
			continue
		}
		helpers, err := parseDeclarations(p.Name, p.Dir, p.GoFiles)
		if err != nil {
			return nil, err
		}
		for name := range helpers.byName {
			if _, uses := helpers.reach(name); uses[longVariable] {
				marks = append(marks, p.Name+"."+name)
			}
		}
	}
	return marks, nil
}

// longTests returns the package's tests that reach a mark, and its Ginkgo suite if that has long specs.
func (p *goPackage) longTests(marks []string) ([]*check, error) {
	d, err := parseDeclarations(p.Name, p.Dir, slices.Concat(p.TestGoFiles, p.XTestGoFiles))
	if err != nil {
		return nil, err
	}
	hasMark := func(uses map[string]bool) bool {
		return slices.ContainsFunc(marks, func(mark string) bool { return uses[mark] })
	}
	pkg := "." + strings.TrimPrefix(p.ImportPath, p.Module.Path)

	// Such a TestMain may judge all tests together, as that of e2e/fidelity does, so they pass only in one run.
	if _, uses := d.reach(always); hasMark(uses) {
		code, _ := d.reach(slices.Collect(maps.Keys(d.byName))...)
		return []*check{{pkg: pkg, testCode: code}}, nil
	}
	var tests []*check
	for _, name := range d.tests {
		code, uses := d.reach(always, name)
		if uses[runSuite] { // the specs are in the package's other files
			specs, err := parseDeclarations(p.Name, p.Dir, p.GoFiles)
			if err != nil {
				return nil, err
			}
			_, specUses := specs.reach(slices.Collect(maps.Keys(uses))...)
			maps.Copy(uses, specUses)
		}
		c := &check{pkg: pkg, name: name, testCode: code}
		switch {
		case hasMark(uses):
		case uses[longLabel] && uses[runSuite]:
			c.flags = []string{"-ginkgo.label-filter=long"}
		case !uses[longLabel]:
			continue
		}
		tests = append(tests, c)
	}
	return tests, nil
}
