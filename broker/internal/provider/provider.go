// Package provider resolves the ${provider:[path:]key} references of a configuration as Apache Kafka's env, file and
// directory config providers do. It reads the environment and the files of the calling process, so use it only in the
// process that will run with the configuration, and not to check a configuration for another machine.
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

const providersKey = "config.providers"

// Problem is an error or a warning about one property.
type Problem struct {
	Key string
	Err error
}

// Result is a configuration with its references resolved.
type Result struct {
	Values   map[string]string // all properties, including those without references
	Errors   []Problem         // invalid providers and failed lookups, which must stop the broker from starting
	Warnings []Problem         // references that stay in the value as plain text, as they do in Kafka

	resolved map[string][]replacement // the replaced references, keyed by property
}

type replacement struct{ reference, value string }

// source is one configured provider. It returns the value of a key at a path. An absentError means that Kafka would
// leave the reference unresolved, and any other error that the lookup failed.
type source func(path, key string) (string, error)

// absentError is the reason why a reference is left unresolved. It causes a warning, and does not stop the broker.
type absentError string

func (e absentError) Error() string { return string(e) }

var (
	referencePattern   = regexp.MustCompile(`\$\{([^}]*?):(?:([^}]*?):)?([^}]*?)\}`)
	commonProviderName = regexp.MustCompile(`\A(env|file|dir|directory)\z`)
)

// providerNames returns the names in config.providers for which config.providers.NAME.class is set. As in Kafka, spaces
// in the list are part of the names.
func providerNames(properties map[string]string) []string {
	return slices.DeleteFunc(strings.Split(properties[providersKey], ","), func(name string) bool {
		_, hasClass := properties[providersKey+"."+name+".class"]
		return !hasClass
	})
}

// ReferringKeys returns the sorted keys of the properties whose values refer to a configured provider. It does not
// resolve the references.
func ReferringKeys(properties map[string]string) []string {
	providers := providerNames(properties)
	// group 1 is the provider
	namesProvider := func(match []string) bool { return slices.Contains(providers, match[1]) }
	keys := slices.Sorted(maps.Keys(properties))
	return slices.DeleteFunc(keys, func(key string) bool {
		references := referencePattern.FindAllStringSubmatch(properties[key], -1)
		return !slices.ContainsFunc(references, namesProvider)
	})
}

// Resolve returns a copy of the properties with each reference replaced by its value. A resolved value is not searched
// for further references. A reference that cannot be resolved stays as it is, and most such references cause a warning
// or an error in the result. If a provider's own configuration is invalid, nothing is resolved.
func Resolve(properties map[string]string) *Result {
	result := &Result{Values: maps.Clone(properties), resolved: map[string][]replacement{}}
	sources := map[string]source{}
	for _, name := range providerNames(properties) {
		providerSource, problem := newSource(properties, providersKey+"."+name+".")
		sources[name] = providerSource
		if problem != nil {
			result.Errors = append(result.Errors, *problem)
		}
	}
	if len(result.Errors) > 0 {
		return result
	}
	listedNames := strings.Fields(strings.ReplaceAll(properties[providersKey], ",", " "))
	for _, key := range slices.Sorted(maps.Keys(properties)) {
		result.Values[key] = referencePattern.ReplaceAllStringFunc(properties[key], func(text string) string {
			match := referencePattern.FindStringSubmatch(text)
			providerName := match[1]
			if providerSource, ok := sources[providerName]; ok {
				return result.resolveReference(key, providerSource, match)
			}
			// Warn only if the text was probably meant as a reference.
			if commonProviderName.MatchString(providerName) || slices.Contains(listedNames, providerName) {
				warning := fmt.Errorf("${%[1]s:…} is used as it is written, because there is no config provider %[1]s: "+
					"list it in config.providers, without spaces, and set config.providers.%[1]s.class", providerName)
				result.Warnings = append(result.Warnings, Problem{key, warning})
			}
			return text
		})
	}
	return result
}

// resolveReference returns the value of one reference in the property with the given key, and records it for
// [Result.Hide]. The match parameter holds the groups of referencePattern: the whole reference, the provider, the path
// and the key to look up. On failure it records a warning or an error, and returns the reference unchanged.
func (r *Result) resolveReference(key string, lookup source, match []string) string {
	reference, providerName, path, lookupKey := match[0], match[1], match[2], match[3]
	value, err := lookup(path, lookupKey)
	if _, absent := errors.AsType[absentError](err); absent {
		r.Warnings = append(r.Warnings, Problem{
			key, fmt.Errorf("%s is used as it is written, as in Kafka: %w", reference, err),
		})
		return reference
	}
	if err != nil { // the error omits the reference, because ${env:NAME:-default} may contain a secret
		r.Errors = append(r.Errors, Problem{key, fmt.Errorf("config provider %s: %w", providerName, err)})
		return reference
	}
	r.resolved[key] = append(r.resolved[key], replacement{reference, value})
	return value
}

var wordPattern = regexp.MustCompile(`[\pL\pN]+`)

// Hide takes a message about the property with the given key, and hides the values that providers supplied for that
// property. It appends the references that the values came from. A message may quote part of a value or change its
// case, so every word of a value is replaced with "[hidden]". On a nil Result, or for a property without resolved
// references, Hide returns the message unchanged.
func (r *Result) Hide(key, message string) string {
	if r == nil || len(r.resolved[key]) == 0 {
		return message
	}
	secretWords := map[string]bool{}
	var references []string
	for _, replaced := range r.resolved[key] {
		references = append(references, replaced.reference)
		for _, w := range wordPattern.FindAllString(replaced.value, -1) {
			secretWords[strings.ToLower(w)] = true
		}
	}
	message = wordPattern.ReplaceAllStringFunc(message, func(w string) string {
		if secretWords[strings.ToLower(w)] {
			return "[hidden]"
		}
		return w
	})
	return message + " (the value is from " + strings.Join(references, ", ") + ")"
}
