package jaas

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/kafka/javaprops"
)

// FileProperty is the Java system property that names a JAAS file.
const FileProperty = "java.security.auth.login.config"

// File is the login configuration of a JVM. As in Kafka, a file that cannot be read or parsed causes an error only
// when a section is needed: see [File.Section].
type File struct {
	Path string

	systemProperties map[string]string // Java's system properties
	sections         map[string][]LoginModule
	err              error
}

// OpenFile reads a JAAS file. If path is "", it reads the file that -Djava.security.auth.login.config names in
// javaOptions, which are the options of a JVM, such as KAFKA_OPTS. It returns nil if neither names a file.
func OpenFile(javaOptions, path string) *File {
	f := &File{Path: path, systemProperties: map[string]string{"/": "/", "file.separator": "/"}}
	f.systemProperties["user.home"], _ = os.UserHomeDir()
	f.systemProperties["user.dir"], _ = os.Getwd()
	for option := range strings.FieldsSeq(javaOptions) {
		if property, ok := strings.CutPrefix(option, "-D"); ok {
			name, value, _ := strings.Cut(property, "=")
			f.systemProperties[name] = value
		}
	}
	if path == "" {
		configuredPath, isSet := f.systemProperties[FileProperty]
		if !isSet {
			return nil
		}
		configuredPath = strings.TrimPrefix(configuredPath, "=") // Java also accepts -Dproperty==path
		configuredPath = strings.TrimPrefix(configuredPath, "file:")
		// A reference to an unset property stays in the path, so the file is later reported as missing.
		f.Path, _ = f.expand(configuredPath)
	}
	content, err := javaprops.ReadFile(f.Path)
	if err != nil {
		f.err = err
		return f
	}
	f.sections, f.err = parseSections(f.Path, string(content))
	return f
}

// Section returns the login modules of the first named section that exists in the file and is not empty, with system
// properties expanded in their options. It returns an error if the file could not be read or has no such section.
func (f *File) Section(names ...string) ([]LoginModule, error) {
	if errors.Is(f.err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the JAAS file %s does not exist: name this machine's copy with KAFKA_OPTS=-D%s=FILE",
			f.Path, FileProperty)
	}
	if f.err != nil {
		return nil, fmt.Errorf("read the JAAS file: %w", f.err)
	}
	for _, name := range names {
		if modules := f.sections[name]; len(modules) > 0 {
			return f.expandOptions(name, modules)
		}
		if _, hasByteOrderMark := f.sections["\ufeff"+name]; hasByteOrderMark {
			return nil, fmt.Errorf(
				"%s: Java reads the byte order mark as part of the name %s; save the file without the mark", f.Path,
				name,
			)
		}
	}
	return nil, fmt.Errorf("the JAAS file %s has no section %s (sections: %s)", f.Path, strings.Join(names, " or "),
		strings.Join(slices.Sorted(maps.Keys(f.sections)), ", "))
}

// expandOptions returns a copy of modules with system properties expanded in the option values. It returns an error if
// a property is not set, or if a value expands to nothing.
func (f *File) expandOptions(section string, modules []LoginModule) ([]LoginModule, error) {
	modules = slices.Clone(modules)
	for i, m := range modules {
		modules[i].Options = map[string]string{}
		for name, value := range m.Options {
			text, ok := f.expand(value)
			if !ok || text == "" && value != "" {
				return nil, fmt.Errorf("%s: section %s: option %s has a ${…}, which Java replaces by a system property, and that is not set: "+
					"add -DNAME=VALUE to KAFKA_OPTS", f.Path, section, name)
			}
			modules[i].Options[name] = text
		}
	}
	return modules, nil
}

var systemProperty = regexp.MustCompile(`\$\{\{.*?(\}\}|\z)|\$\{[^}]*\}`)

// expand replaces each ${name} with a system property, and leaves ${{…}} unchanged. ok is false if a property is not
// set.
func (f *File) expand(text string) (expanded string, ok bool) {
	ok = true
	expanded = systemProperty.ReplaceAllStringFunc(text, func(reference string) string {
		name := reference[len("${") : len(reference)-len("}")]
		value, set := f.systemProperties[name]
		if !set {
			ok = ok && strings.HasPrefix(reference, "${{")
			return reference
		}
		return value
	})
	return expanded, ok
}

// parseSections parses the text of a JAAS file and returns the login modules by section name. It follows Java's
// ConfigFile, which is stricter than Kafka's parser for sasl.jaas.config. The path is used only in errors.
func parseSections(path, text string) (map[string][]LoginModule, error) {
	if strings.ContainsRune(text, 0) {
		return nil, &javaprops.SyntaxError{
			File:   path,
			Reason: "the file is in UTF-16 or binary, and Java reads UTF-8; save it as UTF-8 without a byte order mark",
		}
	}
	t := &tokenizer{input: []rune(text), starIsLetter: true}
	sections := map[string][]LoginModule{}
	for t.next(); t.kind != tokenEOF; t.next() {
		name := t.text
		modules, err := parseSection(t)
		if _, duplicate := sections[name]; duplicate && err == nil {
			err = fmt.Errorf("the section %s is given twice", name)
		}
		if err != nil {
			if name == "\ufeff" {
				err = errors.New("the byte order mark is not valid here for Java; save the file without the mark")
			}
			consumed := string(t.input[:min(t.pos, len(t.input))])
			line := 1 + strings.Count(consumed, "\n")
			return nil, &javaprops.SyntaxError{File: path, Line: line, Reason: err.Error()}
		}
		sections[name] = modules
	}
	return sections, nil
}

// parseSection parses one section, from its name, which is the current token, to the semicolon after its closing brace.
func parseSection(t *tokenizer) (modules []LoginModule, err error) {
	t.next()
	if t.kind != '{' {
		return nil, errors.New("expected a section such as KafkaClient { … }; (a comment begins with //)")
	}
	for t.next(); t.kind != '}'; t.next() {
		m, err := parseFileModule(t)
		if err != nil {
			return nil, err
		}
		modules = append(modules, m)
	}
	t.next()
	if t.kind != ';' {
		return nil, errors.New("expected a semicolon after the section's }")
	}
	return modules, nil
}

// parseFileModule is [parseModule] for a JAAS file, where the class, the flag and each option's name and value must be
// a word or a string in double quotes.
func parseFileModule(t *tokenizer) (LoginModule, error) {
	isText := func() bool { return t.kind == tokenWord || t.kind == '"' }
	module := LoginModule{Class: t.text, Options: map[string]string{}}
	if !isText() {
		return module, errors.New("expected a login module's class, or }")
	}
	t.next()
	module.Flag = strings.ToLower(t.text)
	if !isText() || !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, module.Flag) {
		return module, errors.New("expected required, requisite, sufficient or optional after the login module's class; only its last option ends with a semicolon")
	}
	for t.next(); t.kind != ';'; t.next() {
		key, hasKey := t.text, isText()
		t.next()
		if !hasKey || t.kind != '=' {
			return module, errors.New("expected name=\"value\", or a semicolon after the last option (a comment begins with //)")
		}
		t.next()
		if !isText() {
			return module, errors.New("expected the option's value in double quotes")
		}
		module.Options[key] = t.text
	}
	return module, nil
}
