package aclsource

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/pathrefs"
)

// missingACLs begins the first warning of a setup with unread ACLs. Lab files store it as a note, so it must not change.
const missingACLs = "ACLs may be missing, because these files are incomplete or partly unread: "

// MissingACLs returns the warning or note which says that not all ACLs were read, or "".
func MissingACLs(notes []string) string {
	for _, note := range notes {
		if strings.HasPrefix(note, missingACLs) {
			return note
		}
	}
	return ""
}

// findMissingACLs records the files that may have ACLs that were not read.
func (r *reader) findMissingACLs() {
	r.indexVariables()
	for _, in := range r.inputs {
		for _, g := range in.gaps {
			if !g.isSelfContained || g.mayApply {
				g.file, g.remedy = in.name(), in.remedyFor(g)
				r.missing = append(r.missing, g)
			}
		}
	}
}

// remedyFor returns the flag that leaves out the ACLs of a gap, or "" if there is none.
func (in *input) remedyFor(g gap) string {
	switch {
	case g.includedFlags != "":
		return g.includedFlags
	case in.isFromDirectory():
		return pathrefs.ExcludeFlag(in.relPath)
	}
	return ""
}

// warnOfMissingACLs puts that warning first.
func (r *reader) warnOfMissingACLs() {
	var names []string
	for _, g := range r.missing {
		names = append(names, g.file)
	}
	if len(names) > 0 {
		r.Warnings = slices.Insert(r.Warnings, 0, missingACLs+firstNames(slices.Compact(names), maxListedNames))
	}
}

// ErrUnread means that there is no answer, because ACLs that were not read may decide.
var ErrUnread = errors.New("no result, because ACLs may be missing")

// CheckAllRead returns [ErrUnread] if the files may have ACLs that were not read.
func (s *Setup) CheckAllRead() error { return unreadError(s.missing) }

// CheckReadFor returns [ErrUnread] if ACLs that were not read may be about a user: they mention its name or User:*,
// or do not show their principals.
func (s *Setup) CheckReadFor(name string) error {
	return unreadError(slices.Concat(s.unreadWords.find(nameWords(name)...), s.unreadWords.find(acl.Everybody)))
}

// unreadError names the first gaps, and the ways to close them. It is nil without gaps.
func unreadError(gaps []gap) error {
	if len(gaps) == 0 {
		return nil
	}
	const mostShown = 10
	var lines, flags []string
	hasFlagForAll := true
	for _, g := range gaps {
		line := textfmt.Printable(g.message)
		if len(lines) == mostShown {
			lines = append(lines, "and further places")
			break
		}
		if !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
		hasFlagForAll = hasFlagForAll && g.remedy != ""
		if g.remedy != "" && !slices.Contains(flags, g.remedy) {
			flags = append(flags, g.remedy)
		}
	}
	advice := "Give the output of kafka-acls.sh --list instead"
	if slices.ContainsFunc(gaps, func(g gap) bool { return g.includedFlags != "" }) {
		advice += ", or a copy of the script with the commands of the file that it runs"
	}
	advice += "."
	if !hasFlagForAll {
		advice += "\nIf a line that is named above adds and hides no ACL, remove it from a copy of its file."
	}
	if len(flags) > 0 {
		advice += "\nFor files that apply no ACL to this cluster, add " + textfmt.Printable(strings.Join(flags, " "))
	}
	return fmt.Errorf("%s\n%w. %s", strings.Join(lines, "\n"), ErrUnread, advice)
}

var (
	// namedPrincipal matches an option or a field that has a principal.
	namedPrincipal = regexp.MustCompile(`principal\W+\w+(:|%3A)`)
	// computedPrincipal matches one whose value is expanded, or filled in by printf or a template.
	computedPrincipal = regexp.MustCompile(`principal\W+("[^"]*|\S*)([$\x60]|%s|\{\{|<%)`)
	templateAction    = regexp.MustCompile(`\{\{|<%`)
)

// indexUnread records whom the unread ACLs of a gap mention. A principal that the text does not spell out may come
// from anywhere in its file, from a file of variables, or from a ConfigMap or Secret. In a template it may be anybody.
func (r *reader) indexUnread(in *input, g gap) {
	text := g.text
	place := gap{message: g.message, includedFlags: g.includedFlags, remedy: in.file().remedyFor(g)}
	spellsOut := namedPrincipal.MatchString(text) && !computedPrincipal.MatchString(text)
	if g.isOpaque || !spellsOut && templateAction.MatchString(text) {
		r.unreadWords.add(place, acl.Everybody)
		return
	}
	r.unreadWords.add(place, text)
	if spellsOut || !strings.ContainsAny(text, "$`") || in.isIndexed {
		return
	}
	r.indexWhole(place, in)
	r.indexWhole(place, in.file())
	r.withVariables = cmp.Or(r.withVariables, &place)
}

// indexVariables adds the files that may give a gap its principal. It needs the final kinds of the files.
func (r *reader) indexVariables() {
	if r.withVariables == nil {
		return
	}
	for _, file := range r.inputs {
		hasVariables := file.kind == filekind.Variables || givesVariablesToPods(file.text)
		if hasVariables && !file.hidden {
			r.indexWhole(*r.withVariables, file)
		}
	}
}

func (r *reader) indexWhole(place gap, in *input) {
	if !in.isIndexed {
		in.isIndexed = true
		r.unreadWords.add(place, string(in.text))
	}
}

// givesVariablesToPods reports whether a text may have a ConfigMap, a Secret in plain text, or a generator of one.
func givesVariablesToPods(text []byte) bool {
	has := func(word string) bool { return bytes.Contains(text, []byte(word)) }
	return slices.ContainsFunc([]string{"ConfigMap", "stringData", "configMapGenerator", "secretGenerator"}, has)
}

var percentEscapes = regexp.MustCompile(`(%[[:xdigit:]]{2})+`)

// percentDecoded decodes the escapes of a URL or a form, as in User%3Abob, and keeps any other percent sign.
func percentDecoded(text string) string {
	return percentEscapes.ReplaceAllStringFunc(text, func(escapes string) string {
		decoded, _ := url.PathUnescape(escapes) // the pattern matches only valid escapes
		return decoded
	})
}

// unreadWords indexes the texts with ACLs that were not read.
type unreadWords struct {
	places []gap            // of each text
	texts  map[string][]int // the ascending indexes of the texts that have a word
}

func (u *unreadWords) add(place gap, text string) {
	if u.texts == nil {
		u.texts = map[string][]int{}
	}
	text = filekind.WithoutComments(text)
	if decoded := percentDecoded(text); decoded != text {
		text += "\n" + decoded
	}
	words := nameWords(text)
	if strings.Contains(text, acl.Everybody) {
		words = append(words, acl.Everybody)
	}
	slices.Sort(words)
	for _, word := range slices.Compact(words) {
		u.texts[word] = append(u.texts[word], len(u.places))
	}
	u.places = append(u.places, place)
}

// find returns the places of the texts that have all the words.
func (u *unreadWords) find(words ...string) (found []gap) {
	if len(words) == 0 {
		return nil
	}
	for _, i := range u.texts[words[0]] {
		lacks := func(word string) bool {
			_, has := slices.BinarySearch(u.texts[word], i)
			return !has
		}
		if !slices.ContainsFunc(words, lacks) {
			found = append(found, u.places[i])
		}
	}
	return found
}

// nameWords splits a text so that ann is not found in joanne or ann-test, but in ${NAME:-ann}.
func nameWords(text string) []string {
	return strings.FieldsFunc(strings.ReplaceAll(text, ":-", " "), func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("-_.", c)
	})
}
