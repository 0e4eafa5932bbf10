package kafkaagent

import (
	"fmt"
	"slices"
	"strings"
)

// maxOptionFiles bounds the work that a command line can cause.
const maxOptionFiles = 16

// jvmFlags returns the boolean -XX flags that a JVM was given, from all sources in HotSpot's order: the last value wins.
// read returns the text of a file.
func jvmFlags(args, environ []string, read func(name string) (string, error)) (map[string]bool, error) {
	variable := func(name string) []string {
		for _, entry := range environ {
			if value, ok := strings.CutPrefix(entry, name+"="); ok {
				return splitOptions(value, false)
			}
		}
		return nil
	}
	files := optionFiles{read: read}
	launcher := files.expand(slices.Concat(variable("JDK_JAVA_OPTIONS"), args), "@", true)
	options := files.expand(slices.Concat(variable("JAVA_TOOL_OPTIONS"), launcher, variable("_JAVA_OPTIONS")), "-XX:VMOptionsFile=", false)

	var settings, flagsFile []string
	for _, option := range options {
		if setting, ok := strings.CutPrefix(option, "-XX:"); strings.HasPrefix(setting, "Flags=") && ok {
			flagsFile = []string{setting}
		} else if ok {
			settings = append(settings, setting)
		} else if option == "-Xrs" {
			settings = append(settings, "+ReduceSignalUsage")
		}
	}
	flags := map[string]bool{}
	for _, setting := range append(files.expand(flagsFile, "Flags=", true), settings...) {
		if strings.HasPrefix(setting, "+") || strings.HasPrefix(setting, "-") {
			flags[setting[1:]] = setting[0] == '+'
		}
	}
	return flags, files.err
}

// optionFiles reads files of options and keeps the first error.
type optionFiles struct {
	read  func(name string) (string, error)
	count int
	err   error
}

// expand replaces each option that has the prefix by the words of the file that it names. Such files do not nest.
func (f *optionFiles) expand(options []string, prefix string, comments bool) []string {
	var expanded []string
	for _, option := range options {
		name, ok := strings.CutPrefix(option, prefix)
		if !ok || f.err != nil || strings.HasPrefix(option, "@@") {
			expanded = append(expanded, option)
			continue
		}
		f.count++
		if f.count > maxOptionFiles {
			f.err = fmt.Errorf("more than %d files", maxOptionFiles)
			continue
		}
		text, err := f.read(name)
		if err != nil {
			f.err = fmt.Errorf("%.200q: %w", name, err)
		}
		expanded = append(expanded, splitOptions(text, comments)...)
	}
	return expanded
}

// splitOptions splits at white space outside quotes. In a file with comments, they start with #, and a quote ends with its line
// unless a backslash continues it.
func splitOptions(text string, comments bool) []string {
	var (
		words []string
		word  []byte
		quote byte
	)
	text += "\n"
	for i := 0; i < len(text); i++ {
		switch c := text[i]; {
		case comments && quote != 0 && c == '\\' && i+1 < len(text):
			if rest := text[i+1:]; rest[0] == '\n' || rest[0] == '\r' {
				i += len(rest) - len(strings.TrimLeft(rest, blanks))
			} else {
				i++
				word = append(word, text[i])
			}
		case quote == 0 && strings.IndexByte(blanks, c) >= 0, comments && (c == '\n' || c == '\r'):
			words, word, quote = appendWord(words, word), word[:0], 0
		case quote == 0 && comments && c == '#':
			i += strings.IndexAny(text[i:], "\r\n") - 1
		case quote == 0 && (c == '"' || c == '\''):
			quote = c
		case quote != 0 && c == quote:
			quote = 0
		default:
			word = append(word, c)
		}
	}
	return appendWord(words, word)
}

const blanks = " \t\n\r\f\v"

func appendWord(words []string, word []byte) []string {
	if len(word) == 0 {
		return words
	}
	return append(words, string(word))
}
