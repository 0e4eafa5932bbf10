package aclsource

import (
	"bytes"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"unicode"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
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

// warnOfMissingACLs puts that warning first, because a lab file keeps only the first notes.
func (r *reader) warnOfMissingACLs() {
	var names []string
	for _, in := range r.inputs {
		if in.mayUseAnyFile() {
			names = append(names, in.name())
		}
	}
	if len(names) > 0 {
		r.Warnings = slices.Insert(r.Warnings, 0, missingACLs+firstNames(names, maxListedNames))
	}
}

var (
	// namedPrincipal matches an option or a field that has a principal.
	namedPrincipal = regexp.MustCompile(`principal\W+\w+(:|%3A)`)
	// computedPrincipal matches one whose value is expanded, or filled in by printf.
	computedPrincipal = regexp.MustCompile(`principal\W+("[^"]*|\S*)([$\x60]|%s)`)
)

// indexUnread records whom a text with unread ACLs mentions. A principal that the text does not spell out may come
// from anywhere in its file, from a file of variables, or from a ConfigMap or Secret.
func (r *reader) indexUnread(in *input, message, text string) {
	r.unreadWords.add(message, text)
	spellsOut := namedPrincipal.MatchString(text) && !computedPrincipal.MatchString(text)
	if spellsOut || !strings.ContainsAny(text, "$`") || in.isIndexed {
		return
	}
	sources := []*input{in, in.file()}
	for _, file := range r.inputs {
		hasVariables := file.kind == filekind.Variables || givesVariablesToPods(file.text)
		if hasVariables && !file.hidden {
			sources = append(sources, file)
		}
	}
	for _, source := range sources {
		if !source.isIndexed {
			source.isIndexed = true
			r.unreadWords.add(message, string(source.text))
		}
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
	messages []string         // of each text; it begins with the place
	texts    map[string][]int // the ascending indexes of the texts that have a word
}

func (u *unreadWords) add(message, text string) {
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
		u.texts[word] = append(u.texts[word], len(u.messages))
	}
	u.messages = append(u.messages, message)
}

// find returns the message of the first text that has all the words, or "".
func (u *unreadWords) find(words ...string) string {
	if len(words) == 0 {
		return ""
	}
	for _, i := range u.texts[words[0]] {
		lacks := func(word string) bool {
			_, has := slices.BinarySearch(u.texts[word], i)
			return !has
		}
		if !slices.ContainsFunc(words, lacks) {
			return u.messages[i]
		}
	}
	return ""
}

// nameWords splits a text so that ann is not found in joanne or ann-test, but in ${NAME:-ann}.
func nameWords(text string) []string {
	return strings.FieldsFunc(strings.ReplaceAll(text, ":-", " "), func(c rune) bool {
		return !unicode.IsLetter(c) && !unicode.IsDigit(c) && !strings.ContainsRune("-_.", c)
	})
}

// UnreadAbout returns the place of ACLs that were not read and mention a user's name or User:*, with the reason, or "".
func (s *Setup) UnreadAbout(name string) string {
	if message := s.unreadWords.find(nameWords(name)...); message != "" {
		return message
	}
	return s.unreadWords.find(acl.Everybody)
}
