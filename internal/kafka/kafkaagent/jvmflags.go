package kafkaagent

import (
	"fmt"
	"slices"
	"strings"
)

// maxOptionFiles bounds the work that a command line can cause.
const maxOptionFiles = 16

// jvmFlags returns the boolean -XX flags that a JVM was given. The last value wins.
func jvmFlags(args, environ []string, read func(name string) (string, error)) (map[string]bool, error) {
	options, err := jvmOptions(args, environ, read)
	flags := map[string]bool{}
	for _, option := range options {
		if name, on := strings.CutPrefix(option, "-XX:+"); on {
			flags[name] = true
		} else if name, off := strings.CutPrefix(option, "-XX:-"); off {
			flags[name] = false
		} else if option == "-Xrs" {
			flags["ReduceSignalUsage"] = true
		}
	}
	return flags, err
}

// jvmOptions returns the options that a JVM was given, from all sources in HotSpot's order. read returns the text of a file.
func jvmOptions(args, environ []string, read func(name string) (string, error)) ([]string, error) {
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

	var flagsFile, fromFile []string
	for _, option := range options {
		if strings.HasPrefix(option, "-XX:Flags=") {
			flagsFile = []string{option}
		}
	}
	for _, setting := range files.expand(flagsFile, "-XX:Flags=", true) {
		fromFile = append(fromFile, "-XX:"+setting)
	}
	return append(fromFile, options...), files.err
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
