package aclfile

import (
	"bytes"
	"cmp"
	"regexp"
	"strings"
)

// rootCommand matches an ACL tool after the bare prompt of root. Any other line that starts with # is a comment.
var rootCommand = regexp.MustCompile(`^#\s+((sudo |docker|podman |kubectl |oc |ssh |\w+=).*)?` +
	`\S*(kafka-acls(\.sh)? +[-\\$"]|(rpk|confluent|kafkactl) .*\bacls?\b)`)

var (
	quotedArgument = regexp.MustCompile(`"[^"]*"|'[^']*'`)
	// strayWords matches two words in a row, of which the first cannot be the value of an option.
	strayWords = regexp.MustCompile(`(--(add|list|remove)[,:]?|\s[^-\s]\S*)( +[a-z]+[,.:]?){2}(\s|$)`)
)

// isProse reports whether a line starts like a [rootCommand], but goes on with words that the tool does not take, as in
// "# kafka-acls.sh --add is how we made these".
func isProse(line string) bool {
	start := rootCommand.FindString(line)
	namesPrincipal := strings.Contains(line, "-principal ") // it may have been run in spite of stray words
	if start == "" || namesPrincipal || strings.HasSuffix(line, `\`) {
		return false
	}
	arguments := quotedArgument.ReplaceAllString(line[strings.LastIndexByte(start, ' ')+1:], "_")
	if end := strings.IndexAny(arguments, "|;&<>#(`\"'"); end >= 0 { // what follows may belong to another program
		arguments = arguments[:end]
	}
	return strayWords.MatchString(arguments)
}

// withUserPrompt replaces the prompt of a [rootCommand] with $, unless the line is prose. It is not for YAML, where #
// always starts a comment.
func withUserPrompt(line string) string {
	if rootCommand.MatchString(line) && !isProse(line) {
		return "$" + line[1:]
	}
	return line
}

// pastedCommand is a command in a pasted terminal.
type pastedCommand struct {
	line      int
	adds      bool
	lists     bool
	filters   bool
	hasOutput bool
}

var listOption = regexp.MustCompile(`--list\b|\bacls? list\b|\b(get|list) acls?\b`)

// pastedCommands returns the commands that [loader.skipNoise] has found in a file's text, in order.
func (l *loader) pastedCommands(text []byte) (commands []*pastedCommand) {
	current := &pastedCommand{}
	continued := false
	lineNumber := 0
	for raw := range bytes.Lines(text) {
		lineNumber++
		line := string(bytes.TrimSpace(raw))
		if !l.commandLines[lineNumber] {
			isBlankOrComment := line == "" || line[0] == '#'
			current.hasOutput = current.hasOutput || !isBlankOrComment && !isNoise(line)
			continued = false
			continue
		}
		if !continued {
			current = &pastedCommand{line: lineNumber}
			commands = append(commands, current)
		}
		current.adds = current.adds || addCommand.MatchString(line)
		current.lists = current.lists || listOption.MatchString(line)
		current.filters = current.filters || filterOption.MatchString(" "+line)
		continued = strings.HasSuffix(line, `\`)
	}
	return commands
}

// checkAdditions rejects a command that adds ACLs, if neither its output nor a later list of all ACLs shows them.
func (l *loader) checkAdditions(text []byte) {
	if len(l.commandLines) == 0 {
		return
	}
	firstUnread := 0
	for _, c := range l.pastedCommands(text) {
		switch listsAll := c.lists && !c.filters; {
		case c.adds && !c.hasOutput:
			firstUnread = cmp.Or(firstUnread, c.line)
		case listsAll && c.hasOutput:
			firstUnread = 0
		}
	}
	if firstUnread > 0 {
		l.rejectWithAdvice(firstUnread,
			"this command adds ACLs, but has no output to read them from: paste its output below it, or %s",
			adviceSaveListing())
	}
}
