package aclsource

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

var (
	globWord = regexp.MustCompile(`[\w./-]*\*[\w.*/-]*`)
	// computedInput matches a command that reads a file whose name is in a variable.
	computedInput = regexp.MustCompile(`(?m)(\b(source|cat|jq|yq|awk|grep|sed|cut)\b[^|;<>\n]* |^\s*\. +|[^<]< *)"?[^\s"]*\$\{?\w+(:-[^}]*)?\}?(\.\w+)?"?([\s;)|]|$)`)
)

// usage is what a text that was not followed may take from other files.
type usage struct {
	file         *input
	words        map[string]bool
	variables    map[string]bool
	globs        []string
	readsAnyFile bool
}

func usageOf(file *input, code string) *usage {
	code = filekind.WithoutComments(code)
	u := &usage{file: file, words: wordsOf(code), variables: variablesOf(code), readsAnyFile: computedInput.MatchString(code)}
	for _, word := range globWord.FindAllString(code, -1) {
		if strings.ContainsAny(word, "./") && file.kind != filekind.Source {
			u.globs = append(u.globs, word)
		}
	}
	return u
}

// mayUse reports whether the text may depend on the change of a file. assigned are the variables on its changed lines.
func (u *usage) mayUse(in *input, assigned []string) bool {
	name := path.Base(in.within)
	if u.words[name] {
		return true
	}
	switch in.kind {
	case filekind.Document:
		return false
	case filekind.Source:
		sameLanguage := path.Ext(name) == path.Ext(u.file.within)
		samePackage := path.Dir(in.within) == path.Dir(u.file.within)
		return sameLanguage && (samePackage || u.words[stem(name)] || in.mentions(stem(u.file.within)))
	case filekind.Script, filekind.Runner:
		isCaller := in.mentions(path.Base(u.file.within))
		assigned = slices.DeleteFunc(slices.Clone(assigned), func(name string) bool { return !isCaller && in.kind == filekind.Script && !in.exports(name) })
	case filekind.Compose, filekind.Manifest:
	default:
		if u.readsAnyFile || u.file.kind == filekind.Source {
			return in.kind != filekind.Settings
		}
	}
	usesVariable := func(name string) bool {
		return u.variables[name] || (u.file.kind == filekind.Source && name == strings.ToUpper(name) && u.words[name])
	}
	return slices.ContainsFunc(assigned, usesVariable) || slices.ContainsFunc(u.globs, func(glob string) bool { return mayMatch(glob, in.within) })
}

func stem(name string) string { return strings.TrimSuffix(path.Base(name), path.Ext(name)) }

// mayMatch reports whether a pattern may match a file, from whichever directory it is used.
func mayMatch(glob, name string) bool {
	matches, _ := path.Match(path.Base(glob), path.Base(name)) // the pattern has no other operator than *
	return matches
}

// changesOnlyComments reports whether a file of a kind that has comments is the same without them.
func (p *pair) changesOnlyComments() bool {
	before, after := p.sides()
	code := func(in *input) []string {
		return strings.FieldsFunc(filekind.WithoutComments(string(in.text)), func(r rune) bool { return r == '\n' })
	}
	hasComments := []filekind.Kind{filekind.Runner, filekind.Variables, filekind.Compose, filekind.Manifest, filekind.Settings}
	return before.kind == after.kind && slices.Contains(hasComments, after.kind) && slices.Equal(code(before), code(after))
}

// assigned returns the variables that the changed lines of a file may set.
func (p *pair) assigned() (names []string) {
	before, after := p.sides()
	counts := map[string]int{}
	for line := range strings.Lines(filekind.WithoutComments(string(before.text))) {
		counts[strings.TrimSpace(line)]--
	}
	for line := range strings.Lines(filekind.WithoutComments(string(after.text))) {
		counts[strings.TrimSpace(line)]++
	}
	for line, count := range counts {
		if count != 0 {
			names = append(names, assignedIn(line+"\n")...)
		}
	}
	return names
}

// checkUses reports each file that has not changed and was not read in full, if it may use one that has changed.
func (c *comparison) checkUses() {
	if len(c.After.Unread) == 0 {
		return
	}
	changed := slices.DeleteFunc(slices.Clone(c.pairs), func(p *pair) bool { return !p.changed || p.changesOnlyComments() })
	assigned := map[*pair][]string{}
	for _, p := range changed {
		assigned[p] = p.assigned()
	}
	for _, p := range c.pairs {
		if _, isReported := c.reported[p.latest().within]; p.after == nil || (p.changed && isReported) {
			continue
		}
		for _, g := range p.after.gaps {
			u := usageOf(p.after, g.code)
			if i := slices.IndexFunc(changed, func(other *pair) bool { return other != p && u.mayUse(other.latest(), assigned[other]) }); i >= 0 {
				text := fmt.Sprintf("%s, and %s may use it, which was not read in full. %s", changed[i].describe(), p.after.name(), g.message)
				c.doubtFile(p.after, weightOf(g), text).Unchecked = true
			}
		}
	}
}
