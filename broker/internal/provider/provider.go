// Package provider resolves the ${provider:[path:]key} references of a configuration as Apache Kafka's env, file and directory
// config providers do. It reads this process's environment and this machine's files, so only a process that runs with the
// configuration may use it.
//
// No error or warning contains a resolved value.
package provider

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const listKey = "config.providers"

// Problem is an error or a warning about one property.
type Problem struct {
	Key string
	Err error
}

// Result is a configuration with its references resolved.
type Result struct {
	Values   map[string]string // every property
	Errors   []Problem         // Kafka would not start
	Warnings []Problem         // references that stay as they are written, as in Kafka

	resolved map[string][]replacement // by property
}

type replacement struct{ reference, value string }

// source returns the value of a key at a path. The error of a reference that Kafka leaves unresolved is an absentError.
type source func(path, key string) (string, error)

type absentError string

func (e absentError) Error() string { return string(e) }

var (
	reference = regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)
	usualName = regexp.MustCompile(`\A(env|file|dir|directory)\z`)
)

// names returns the providers that have a class. As in Kafka, spaces in the list are part of the names.
func names(properties map[string]string) []string {
	return slices.DeleteFunc(strings.Split(properties[listKey], ","), func(name string) bool {
		_, given := properties[listKey+"."+name+".class"]
		return !given
	})
}

// Users returns, sorted, the properties that refer to one of the configuration's providers. It resolves nothing.
func Users(properties map[string]string) []string {
	providers := names(properties)
	return slices.DeleteFunc(slices.Sorted(maps.Keys(properties)), func(key string) bool {
		return !slices.ContainsFunc(reference.FindAllStringSubmatch(properties[key], -1), func(m []string) bool { return slices.Contains(providers, m[1]) })
	})
}

// Resolve replaces each reference once; a resolved value is not searched for references.
func Resolve(properties map[string]string) *Result {
	r := &Result{Values: maps.Clone(properties), resolved: map[string][]replacement{}}
	sources := map[string]source{}
	for _, name := range names(properties) {
		s, problem := configure(properties, listKey+"."+name+".")
		if sources[name] = s; problem != nil {
			r.Errors = append(r.Errors, *problem)
		}
	}
	if len(r.Errors) > 0 {
		return r
	}
	listed := strings.Fields(strings.ReplaceAll(properties[listKey], ",", " "))
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		r.Values[key] = reference.ReplaceAllStringFunc(properties[key], func(text string) string {
			m := reference.FindStringSubmatch(text)
			if s, ok := sources[m[1]]; ok {
				return r.lookUp(key, s, m)
			}
			if usualName.MatchString(m[1]) || slices.Contains(listed, m[1]) {
				r.Warnings = append(r.Warnings, Problem{key, fmt.Errorf("${%[1]s:…} is used as it is written, because there is no config provider %[1]s: "+
					"list it in config.providers, without spaces, and set config.providers.%[1]s.class", m[1])})
			}
			return text
		})
	}
	return r
}

// lookUp returns what replaces the reference m in a property.
func (r *Result) lookUp(key string, s source, m []string) string {
	value, err := s(m[2], m[3])
	if _, absent := errors.AsType[absentError](err); absent {
		r.Warnings = append(r.Warnings, Problem{key, fmt.Errorf("%s is used as it is written, as in Kafka: %w", m[0], err)})
		return m[0]
	}
	if err != nil { // the reference is not quoted: ${env:NAME:-default} may hold a secret
		r.Errors = append(r.Errors, Problem{key, fmt.Errorf("config provider %s: %w", m[1], err)})
		return m[0]
	}
	r.resolved[key] = append(r.resolved[key], replacement{m[0], value})
	return value
}

var word = regexp.MustCompile(`[\pL\pN]+`)

// Hide takes the values that providers put into a property out of a message about that property. A message may quote a part of
// a value, or change its case, so each of its words is hidden. r may be nil.
func (r *Result) Hide(key, message string) string {
	if r == nil || len(r.resolved[key]) == 0 {
		return message
	}
	secret := map[string]bool{}
	var references []string
	for _, one := range r.resolved[key] {
		references = append(references, one.reference)
		for _, w := range word.FindAllString(one.value, -1) {
			secret[strings.ToLower(w)] = true
		}
	}
	message = word.ReplaceAllStringFunc(message, func(w string) string {
		if secret[strings.ToLower(w)] {
			return "[hidden]"
		}
		return w
	})
	return message + " (the value is from " + strings.Join(references, ", ") + ")"
}
