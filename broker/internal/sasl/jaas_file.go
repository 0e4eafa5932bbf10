package sasl

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/javaprops"
)

// JAASProperty is the Java system property that names a JAAS file.
const JAASProperty = "java.security.auth.login.config"

// JAASFile is the login configuration of a JVM. A file that cannot be read is an error only when a section is needed,
// as in Kafka.
type JAASFile struct {
	Path string

	system   map[string]string // Java's system properties
	sections map[string][]LoginModule
	err      error
}

// OpenJAASFile reads the file that -Djava.security.auth.login.config names in the options of a JVM, such as KAFKA_OPTS.
// A path that is not "" is read in its place. The result is nil if there is neither.
func OpenJAASFile(javaOptions, path string) *JAASFile {
	f := &JAASFile{Path: path, system: map[string]string{"/": "/", "file.separator": "/"}}
	f.system["user.home"], _ = os.UserHomeDir()
	f.system["user.dir"], _ = os.Getwd()
	for option := range strings.FieldsSeq(javaOptions) {
		if property, ok := strings.CutPrefix(option, "-D"); ok {
			name, value, _ := strings.Cut(property, "=")
			f.system[name] = value
		}
	}
	if path == "" {
		named, given := f.system[JAASProperty]
		if !given {
			return nil
		}
		// an unset property results in a path that does not exist
		f.Path, _ = f.expand(strings.TrimPrefix(strings.TrimPrefix(named, "="), "file:"))
	}
	content, err := javaprops.ReadFile(f.Path)
	if f.err = err; err == nil {
		f.sections, f.err = parseSections(f.Path, string(content))
	}
	return f
}

// Section returns the login modules of the first of these sections that the file has.
func (f *JAASFile) Section(names ...string) ([]LoginModule, error) {
	if errors.Is(f.err, fs.ErrNotExist) {
		return nil, fmt.Errorf("the JAAS file %s does not exist: name this machine's copy with KAFKA_OPTS=-D%s=FILE",
			f.Path, JAASProperty)
	}
	if f.err != nil {
		return nil, fmt.Errorf("read the JAAS file: %w", f.err)
	}
	for _, name := range names {
		if modules := f.sections[name]; len(modules) > 0 {
			return f.expandOptions(name, modules)
		}
		if _, marked := f.sections["\ufeff"+name]; marked {
			return nil, fmt.Errorf(
				"%s: Java reads the byte order mark as part of the name %s; save the file without the mark", f.Path,
				name,
			)
		}
	}
	return nil, fmt.Errorf("the JAAS file %s has no section %s (sections: %s)", f.Path, strings.Join(names, " or "),
		strings.Join(slices.Sorted(maps.Keys(f.sections)), ", "))
}

func (f *JAASFile) expandOptions(section string, modules []LoginModule) ([]LoginModule, error) {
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
func (f *JAASFile) expand(text string) (expanded string, ok bool) {
	ok = true
	expanded = systemProperty.ReplaceAllStringFunc(text, func(reference string) string {
		value, set := f.system[reference[2:len(reference)-1]]
		if !set {
			ok = ok && strings.HasPrefix(reference, "${{")
			return reference
		}
		return value
	})
	return expanded, ok
}

// parseSections reads a file as Java's ConfigFile does, which is stricter than Kafka is with sasl.jaas.config.
func parseSections(path, text string) (map[string][]LoginModule, error) {
	if strings.ContainsRune(text, 0) {
		return nil, &javaprops.SyntaxError{
			File:   path,
			Reason: "the file is in UTF-16 or binary, and Java reads UTF-8; save it as UTF-8 without a byte order mark",
		}
	}
	t := &tokenizer{in: []rune(text), starIsLetter: true}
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
			return nil, &javaprops.SyntaxError{
				File: path, Line: 1 + strings.Count(string(t.in[:min(t.pos, len(t.in))]), "\n"), Reason: err.Error(),
			}
		}
		sections[name] = modules
	}
	return sections, nil
}

// parseSection reads from a section's name to the semicolon after its brace.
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

func parseFileModule(t *tokenizer) (LoginModule, error) {
	isText := func() bool { return t.kind == tokenWord || t.kind == '"' }
	m := LoginModule{Class: t.text, Options: map[string]string{}}
	if !isText() {
		return m, errors.New("expected a login module's class, or }")
	}
	t.next()
	if m.Flag = strings.ToLower(t.text); !isText() ||
		!slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, m.Flag) {
		return m, errors.New("expected required, requisite, sufficient or optional after the login module's class; only its last option ends with a semicolon")
	}
	for t.next(); t.kind != ';'; t.next() {
		key, named := t.text, isText()
		t.next()
		if !named || t.kind != '=' {
			return m, errors.New("expected name=\"value\", or a semicolon after the last option (a comment begins with //)")
		}
		t.next()
		if !isText() {
			return m, errors.New("expected the option's value in double quotes")
		}
		m.Options[key] = t.text
	}
	return m, nil
}
