package aclsource

import (
	"fmt"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/acltools/filekind"
)

var (
	globWord = regexp.MustCompile(`[\w./-]*\*[\w.*/-]*`)
	sourcing = regexp.MustCompile(`(?m)(^|[;&|('"]|then|do)\s*(source|\.|eval|-?include) `)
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
	sources      bool // it gets the variables of other scripts, exported or not
}

func usageOf(file *input, code string) *usage {
	code = filekind.WithoutComments(code)
	u := &usage{file: file, words: wordsOf(code), variables: variablesOf(code), readsAnyFile: computedInput.MatchString(code)}
	u.sources = sourcing.MatchString(code)
	for _, word := range globWord.FindAllString(code, -1) {
		if strings.ContainsAny(word, "./") {
			u.globs = append(u.globs, word)
		}
	}
	return u
}

// edit is a file that has changed.
type edit struct {
	*pair

	words    map[string]bool // of the changed lines
	assigned []string        // the variables that those may set
}

// mayUse reports whether what the text does may depend on an edit.
func (u *usage) mayUse(e edit) bool {
	in := e.latest()
	switch {
	case in == u.file:
		return false
	case u.words[path.Base(in.within)]:
		return true
	case in.kind == filekind.Document:
		return false
	case e.words[path.Base(u.file.within)]: // a call of it has changed
		return true
	case u.file.kind == filekind.Source:
		return u.codeMayUse(e)
	case in.kind == filekind.Source:
		return false
	}
	data := []filekind.Kind{filekind.Unknown, filekind.OtherConfig, filekind.Variables, filekind.ACLs}
	mayRead := u.readsAnyFile && slices.Contains(data, in.kind)
	matchesGlob := slices.ContainsFunc(u.globs, func(glob string) bool { return mayMatch(glob, in.within) })
	getsVariable := slices.ContainsFunc(e.assigned, func(name string) bool { return u.mayGet(name, in) })
	return mayRead || matchesGlob || getsVariable
}

// codeMayUse is mayUse for source code that changes ACLs. It may use its settings, and the code that it imports or that calls it.
func (u *usage) codeMayUse(e edit) bool {
	in := e.latest()
	isUsedConstant := func(name string) bool { return name == strings.ToUpper(name) && u.words[name] }
	if slices.ContainsFunc(e.assigned, isUsedConstant) || filekind.IsApplicationConfig(in.within) {
		return true
	}
	if path.Ext(in.within) != path.Ext(u.file.within) {
		return false
	}
	samePackage := path.Dir(in.within) == path.Dir(u.file.within) && !needsImport.MatchString(in.within)
	isImported := imports(u.file, in)
	isCaller := imports(in, u.file)
	return samePackage || isImported || isCaller
}

var (
	importLine = regexp.MustCompile(`(?m)^\s*(import|from|(pub )?(use|mod)|using) .*|\brequire\w*\b.*|\} from .*|^\s*(\w+ )?"[\w./-]+"$`)
	// needsImport matches the files of languages that import even from the same directory.
	needsImport = regexp.MustCompile(`\.(py|rs|rb|[cm]?js|[jt]sx?)$`)
	// wholePackage matches the files that are imported by the name of their directory.
	wholePackage = regexp.MustCompile(`\.(go|cs)$|(^|/)(mod\.rs|__init__\.py|index\.\w+)$`)
)

// imports reports whether source code may import a file.
func imports(code, file *input) bool {
	name := strings.TrimSuffix(path.Base(file.within), path.Ext(file.within))
	if wholePackage.MatchString(file.within) {
		name = path.Base(path.Dir(file.within))
	}
	return wordsOf(strings.Join(importLine.FindAllString(string(code.text), -1), "\n"))[name]
}

// mayGet reports whether the text may get a variable from a file that sets it.
func (u *usage) mayGet(name string, from *input) bool {
	if from.kind != filekind.Script {
		return u.variables[name]
	}
	isCaller := from.mentions(path.Base(u.file.within))
	isShared := isCaller || u.sources || from.exports(name)
	return isShared && u.variables[name]
}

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

func editOf(p *pair) edit {
	before, after := p.sides()
	counts := map[string]int{}
	for line := range strings.Lines(filekind.WithoutComments(string(before.text))) {
		counts[strings.TrimSpace(line)]--
	}
	for line := range strings.Lines(filekind.WithoutComments(string(after.text))) {
		counts[strings.TrimSpace(line)]++
	}
	maps.DeleteFunc(counts, func(_ string, count int) bool { return count == 0 })
	lines := strings.Join(slices.Collect(maps.Keys(counts)), "\n") + "\n"
	return edit{pair: p, words: wordsOf(lines), assigned: assignedIn(lines)}
}

// checkUses reports each file that was not read in full, if it may use another that has changed.
func (c *comparison) checkUses() {
	if len(c.After.Unread) == 0 {
		return
	}
	var edits []edit
	for _, p := range c.pairs {
		if p.changed && !p.changesOnlyComments() {
			edits = append(edits, editOf(p))
		}
	}
	for _, p := range c.pairs {
		_, after := p.sides()
		for _, g := range after.gaps {
			if i := slices.IndexFunc(edits, usageOf(after, g.code).mayUse); i >= 0 {
				text := fmt.Sprintf("%s, which may affect %s, and that was not read in full. %s", edits[i].describe(), after.name(), g.message)
				c.doubtFile(after, weightOf(g), text).Unchecked = true
			}
		}
	}
}
