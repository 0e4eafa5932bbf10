package pathrefs

import (
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/filekind"
)

// This file finds the names of files and variables in a text of any format.

var (
	nameWord    = regexp.MustCompile(`[\w./@+-]+`)
	variableUse = regexp.MustCompile(`\$[{( ]*(?:env[.:])?([A-Za-z_]\w*)`)
	assignment  = regexp.MustCompile(`(?m)(?:^|[\s"',;{(\[])([A-Za-z_]\w*)["']? *(?:[?:+]?=|:\s)|^ENV +(\w+) `)
)

// Paths returns the words of a text that may be the path of a file.
func Paths(text string) []string {
	return slices.DeleteFunc(nameWord.FindAllString(text, -1), func(word string) bool { return !strings.ContainsAny(word, "./") })
}

// Assigned returns the variables that a text may set.
func Assigned(text string) (names []string) {
	for _, match := range assignment.FindAllStringSubmatch(text, -1) {
		names = append(names, match[1]+match[2])
	}
	return names
}

// Variables returns the variables that a text expands.
func Variables(text string) map[string]bool {
	names := map[string]bool{}
	for _, match := range variableUse.FindAllStringSubmatch(text, -1) {
		names[match[1]] = true
	}
	return names
}

// Names returns the variables and the last parts of the paths that a text may use.
func Names(text string) map[string]bool {
	text = filekind.WithoutComments(text)
	words := map[string]bool{}
	for _, word := range nameWord.FindAllString(text, -1) {
		words[path.Base(word)] = true
		for name := range strings.FieldsFuncSeq(word, func(r rune) bool { return strings.ContainsRune("./@+-", r) }) {
			words[name] = true
		}
	}
	return words
}

// Lines returns the lines of a text without comments. Each continuation moves to the line that it continues.
func Lines(text string) []string {
	lines := strings.Split(filekind.WithoutComments(text), "\n")
	first := 0
	for i, line := range lines {
		if strings.HasSuffix(line, `\`) {
			continue
		}
		lines[first] = strings.Join(lines[first:i+1], " ")
		clear(lines[first+1 : i+1])
		first = i + 1
	}
	return lines
}

var copiesFile = regexp.MustCompile(`^\s*(COPY|ADD|cp|docker cp) `)

// PassesArguments reports whether a text may call the script of a name with arguments.
func PassesArguments(text, script string) bool {
	call := regexp.MustCompile(regexp.QuoteMeta(strings.ToValidUTF8(script, "")) + `["']?[ \t]+[^\s&|;>#)]`)
	for line := range strings.Lines(filekind.WithoutComments(text)) {
		if call.MatchString(line) && !copiesFile.MatchString(line) {
			return true
		}
	}
	return false
}

var substitution = regexp.MustCompile("\\$\\(.*\\)|`.*`")

// Substitutions returns the command substitutions of a script, from the first to the last of each line.
func Substitutions(script string) string {
	return strings.Join(substitution.FindAllString(strings.Join(Lines(script), "\n"), -1), "\n")
}

// IsComputed reports whether a text has a command substitution, or a variable that a script may set.
func IsComputed(text, script string) bool {
	for name := range Variables(text) {
		for _, setting := range []string{name + "=", name + "+=", name + ":=", "for " + name + " ", "read " + name, "-r " + name} {
			if strings.Contains(script, setting) {
				return true
			}
		}
	}
	return strings.Contains(text, "$(") || strings.Contains(text, "`")
}
