package fidelity

import (
	"bufio"
	"cmp"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// view converts a response, or any other value, into the form that [brokerPair.compare] compares, which the tests call
// a view. The view has the same structure, without versions, unknown tags and the fields named in omit. Values that
// differ between the brokers become placeholders: the ID of a topic from createTopics becomes its name, most other
// UUIDs become "(another id)", and a port becomes its listener's name. Bytes become quoted text, and error messages
// that match requestInDenial are shortened.
func (p *brokerProcess) view(v any, omit ...string) any {
	return p.viewValue(reflect.ValueOf(v), append(omit, "Version", "UnknownTags"))
}

// viewValue implements [brokerProcess.view] recursively. It leaves out the struct fields that are named in omit.
func (p *brokerProcess) viewValue(v reflect.Value, omit []string) any {
	switch v.Kind() {
	case reflect.Invalid:
		return nil
	case reflect.Pointer, reflect.Interface:
		if v.IsNil() {
			return nil
		}
		return p.viewValue(v.Elem(), omit)
	case reflect.Struct:
		fields := map[string]any{}
		for field, value := range v.Fields() {
			if !field.IsExported() || slices.Contains(omit, field.Name) {
				continue
			}
			switch {
			case field.Name == "Port" && value.CanInt():
				fields[field.Name] = p.portName(int(value.Int()))
			default:
				fields[field.Name] = p.viewValue(value, omit)
			}
		}
		return fields
	case reflect.Map:
		fields := map[string]any{}
		for key, value := range v.Seq2() {
			fields[fmt.Sprint(key)] = p.viewValue(value, omit)
		}
		return fields
	case reflect.Array:
		if id, ok := reflect.TypeAssert[[16]byte](v); ok {
			return p.idName(id)
		}
	case reflect.Slice:
		if v.IsNil() {
			return nil
		}
		if b, ok := reflect.TypeAssert[[]byte](v); ok {
			return strconv.QuoteToASCII(string(b))
		}
		all := make([]any, v.Len())
		for i := range v.Len() {
			all[i] = p.viewValue(v.Index(i), omit)
		}
		return all
	case reflect.String:
		return requestInDenial.ReplaceAllString(v.String(), "Request Request(...) needs $1 permission.")
	default:
		if s, ok := reflect.TypeAssert[fmt.Stringer](v); ok {
			return s.String()
		}
	}
	return v.Interface()
}

// portName returns a placeholder with the name of the listener that uses port. If no listener does, it returns port.
func (p *brokerProcess) portName(port int) any {
	for name, known := range p.ports {
		if port == known {
			return "(port of " + name + ")"
		}
	}
	return port
}

// idName returns the placeholder for a UUID in a view. The made-up IDs that the cases send, which begin with the bytes
// 1, 2, 3, are the same for both brokers and are shown in hex.
func (p *brokerProcess) idName(id [16]byte) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	if name, ok := p.topics[id]; ok {
		return "(id of " + name + ")"
	}
	if id == [16]byte{} {
		return "(no id)"
	}
	if id[15] < 16 && [15]byte(id[:15]) == [15]byte{1, 2, 3} {
		return hex.EncodeToString(id[:])
	}
	return "(another id)"
}

// sortList sorts a list that [brokerProcess.view] has produced, and returns any other value unchanged. It is for
// responses whose order is unspecified.
func sortList(list any) any {
	all, ok := list.([]any)
	if !ok {
		return list
	}
	slices.SortFunc(all, func(a, b any) int {
		return cmp.Or(strings.Compare(elementName(a), elementName(b)), strings.Compare(toJSON(a), toJSON(b)))
	})
	return all
}

// elementName returns the identifying fields of a list element. Sorting by them lines up corresponding elements of the
// two brokers, even if their other fields differ.
func elementName(v any) string {
	fields, ok := v.(map[string]any)
	if !ok {
		return ""
	}
	var names []string
	for _, field := range []string{"Topic", "TopicID", "Name", "Group", "GroupID", "TransactionalID", "ResourceType", "ResourceName", "Key", "User", "Feature", "Partition"} {
		if value, ok := fields[field]; ok {
			names = append(names, fmt.Sprintf("%8v", value))
		}
	}
	return strings.Join(names, " ")
}

// sortListsNamed sorts the lists that have these field names, at any depth of a view.
func sortListsNamed(view any, fieldNames ...string) any {
	switch v := view.(type) {
	case map[string]any:
		for name, value := range v {
			v[name] = sortListsNamed(value, fieldNames...)
			if slices.Contains(fieldNames, name) {
				v[name] = sortList(v[name])
			}
		}
	case []any:
		for i := range v {
			v[i] = sortListsNamed(v[i], fieldNames...)
		}
	}
	return view
}

// toJSON returns v encoded as JSON. It panics if v cannot be encoded.
func toJSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		panic(err) // a case returned a value that cannot be encoded as JSON
	}
	return string(b)
}

// difference is a field whose value differs between the two brokers.
type difference struct{ path, brokerlab, kafka string }

func (d difference) String() string {
	return fmt.Sprintf("%s: brokerlab %s, Kafka %s", d.path, d.brokerlab, d.kafka)
}

// findDifferences compares two values as JSON, field by field. It adds the number of compared fields to fieldCount.
func findDifferences(brokerlab, kafka any, fieldCount *atomic.Int64) []difference {
	var out []difference
	var walk func(path string, a, b any)
	walk = func(path string, a, b any) {
		switch a := a.(type) {
		case map[string]any:
			if b, ok := b.(map[string]any); ok {
				for _, key := range unionOfKeys(a, b) {
					av, inA := a[key]
					bv, inB := b[key]
					childPath := path + "." + key
					if !plainKey.MatchString(key) {
						childPath = path + "[" + strconv.Quote(key) + "]"
					}
					childPath = strings.TrimPrefix(childPath, ".")
					if inA && inB {
						walk(childPath, av, bv)
					} else {
						fieldCount.Add(1)
						out = append(out, difference{childPath, jsonOrNothing(av, inA), jsonOrNothing(bv, inB)})
					}
				}
				return
			}
		case []any:
			if b, ok := b.([]any); ok {
				for i := range max(len(a), len(b)) {
					childPath := fmt.Sprintf("%s[%d]", path, i)
					switch {
					case i >= len(a):
						out = append(out, difference{childPath, "nothing", toJSON(b[i])})
					case i >= len(b):
						out = append(out, difference{childPath, toJSON(a[i]), "nothing"})
					default:
						walk(childPath, a[i], b[i])
					}
				}
				return
			}
		}
		fieldCount.Add(1)
		if x, y := toJSON(a), toJSON(b); x != y {
			out = append(out, difference{path, x, y})
		}
	}
	walk("", toGenericJSON(brokerlab), toGenericJSON(kafka))
	return out
}

// requestInDenial matches Kafka's authorization error that prints the whole request. That text contains connection IDs
// and object addresses, so view shortens it.
var requestInDenial = regexp.MustCompile(`^Request Request\(.*\) needs (\w+) permission\.$`)

var plainKey = regexp.MustCompile(`^\w+$`)

// unionOfKeys returns the sorted keys that occur in a or b.
func unionOfKeys(a, b map[string]any) []string {
	keys := sortedKeys(a)
	for key := range b {
		if _, ok := a[key]; !ok {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// jsonOrNothing returns v as JSON, or "nothing" if present is false.
func jsonOrNothing(v any, present bool) string {
	if !present {
		return "nothing"
	}
	return toJSON(v)
}

// toGenericJSON encodes v as JSON and decodes it into maps, slices and scalars.
func toGenericJSON(v any) any {
	var out any
	d := json.NewDecoder(strings.NewReader(toJSON(v)))
	d.UseNumber()
	if err := d.Decode(&out); err != nil {
		panic(err)
	}
	return out
}

// allowlist holds the lines of differences.txt, and counts how this run has used them.
type allowlist struct {
	lines                 []*allowlistLine
	problems              []string
	cases, fields, listed atomic.Int64
	// set if a case was skipped or ended before its comparison, so unused lines may not be stale
	incomplete atomic.Bool

	mu sync.Mutex // guards casesSeen and timesHit of each line
}

// allowlistLine is one line of differences.txt. Its form is "case | path | reason" or "case | path | brokerlab's value
// | Kafka's value | reason". A * matches any text.
type allowlistLine struct {
	number                                               int
	casePattern, path, reason                            string
	caseRegexp, pathRegexp, brokerlabRegexp, kafkaRegexp *regexp.Regexp
	casesSeen, timesHit                                  int
}

// allows reports whether the line permits the difference d in the case with the given name.
func (l *allowlistLine) allows(name string, d difference) bool {
	return l.caseRegexp.MatchString(name) && l.pathRegexp.MatchString(d.path) && l.brokerlabRegexp.MatchString(d.brokerlab) && l.kafkaRegexp.MatchString(d.kafka)
}

var knownDifferences = readAllowlist("differences.txt")

// readAllowlist parses a file in the format of differences.txt. Malformed lines and a failure to open the file are kept
// in the problems field.
func readAllowlist(name string) *allowlist {
	l := &allowlist{}
	f, err := os.Open(name)
	if err != nil {
		l.problems = append(l.problems, err.Error())
		return l
	}
	defer f.Close()
	scanner := bufio.NewScanner(f)
	for number := 1; scanner.Scan(); number++ {
		line := strings.TrimSpace(scanner.Text())
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		parts := strings.Split(line, " | ")
		if len(parts) == 3 {
			parts = []string{parts[0], parts[1], "*", "*", parts[2]}
		}
		if len(parts) != 5 {
			l.problems = append(l.problems, fmt.Sprintf("%s:%d: want case | path | reason, or case | path | brokerlab | Kafka | reason", name, number))
			continue
		}
		l.lines = append(l.lines, &allowlistLine{
			number: number, casePattern: parts[0], path: parts[1], reason: parts[4],
			caseRegexp: compileGlob(parts[0]), pathRegexp: compileGlob(parts[1]), brokerlabRegexp: compileGlob(parts[2]), kafkaRegexp: compileGlob(parts[3]),
		})
	}
	return l
}

// compileGlob returns a regular expression that matches a whole text against pattern, in which * stands for any
// characters.
func compileGlob(pattern string) *regexp.Regexp {
	return regexp.MustCompile("(?s)^" + strings.ReplaceAll(regexp.QuoteMeta(strings.TrimSpace(pattern)), `\*`, ".*") + "$")
}

// check compares the two brokers' results for the named case, and fails t if there are differences that no line of the
// allowlist allows.
func (l *allowlist) check(t *testing.T, name string, brokerlab, kafka any) {
	t.Helper()
	const maxReported = 30
	unlisted := l.countAndFindUnlisted(name, brokerlab, kafka)
	for _, d := range unlisted[:min(maxReported, len(unlisted))] {
		t.Errorf("%s: %v", name, d)
	}
	if len(unlisted) > maxReported {
		t.Errorf("%s: and %d more", name, len(unlisted)-maxReported)
	}
}

// peekUnlisted describes the differences that no line of the allowlist allows. Unlike countAndFindUnlisted, it updates
// no counters.
func (l *allowlist) peekUnlisted(name string, brokerlab, kafka any) []string {
	var unlisted []string
	for _, d := range findDifferences(brokerlab, kafka, new(atomic.Int64)) {
		if !slices.ContainsFunc(l.lines, func(line *allowlistLine) bool { return line.allows(name, d) }) {
			unlisted = append(unlisted, d.String())
		}
	}
	return unlisted
}

// countAndFindUnlisted compares the results of a case and returns the differences that no line of the allowlist allows.
// It counts the case, the compared fields and each use of a line.
func (l *allowlist) countAndFindUnlisted(name string, brokerlab, kafka any) []difference {
	found := findDifferences(brokerlab, kafka, &l.fields)
	l.cases.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, line := range l.lines {
		if line.caseRegexp.MatchString(name) {
			line.casesSeen++
		}
	}
	return slices.DeleteFunc(found, func(d difference) bool {
		known := false
		for _, line := range l.lines {
			if line.allows(name, d) {
				line.timesHit++
				known = true
			}
		}
		if known {
			l.listed.Add(1)
		}
		return known
	})
}

// staleLines returns a message for each malformed line of the allowlist, and for each line whose difference did not
// occur. Unless fullRun is set, a line is checked only if its case pattern has no wildcard and that case has run. If
// any case was incomplete, only malformed lines are reported.
func (l *allowlist) staleLines(fullRun bool) []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := slices.Clone(l.problems)
	fullRun = fullRun && !l.incomplete.Load()
	for _, line := range l.lines {
		exactCaseRan := line.casesSeen > 0 && !strings.Contains(line.casePattern, "*")
		canJudge := fullRun || exactCaseRan && !l.incomplete.Load()
		if !canJudge || line.timesHit > 0 {
			continue
		}
		problem := "does not differ any more"
		if line.casesSeen == 0 {
			problem = "is no case's"
		}
		out = append(out, fmt.Sprintf("differences.txt:%d: %s | %s %s: take the line out", line.number, line.casePattern, line.path, problem))
	}
	return out
}
