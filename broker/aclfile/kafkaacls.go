package aclfile

import (
	"bufio"
	"cmp"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
)

// listingReader reads what kafka-acls.sh --list prints (AclCommand.java). Names and principals may have commas: the words around
// them are looked for from both ends.
type listingReader struct {
	*reading

	principal string // the line "ACLs for principal …" above, if any
	block     *listBlock
	foreign   int // lines that are not part of a listing
}

// The lines of kafka-acls.sh in Kafka 2.x and earlier. Before 2.0 there is no pattern type.
var (
	oldResource = regexp.MustCompile("^[^`]*for resource `(\\w+):(?:(LITERAL|PREFIXED):)?([^`]*)`[ :]*$")
	oldEntry    = regexp.MustCompile(`^(\w+:.*?) has (\w+) permission for operations: (\w+) from hosts: (\S+)$`)
)

// listBlock is a resource and the entries below it.
type listBlock struct {
	resource row
	line     int
	current  bool // "Current ACLs": all ACLs of the resource
	from     int  // the index of its first entry
}

type listKey struct {
	principal string
	resource  row
}

func (p *reading) kafkaACLs(text string) {
	l := listingReader{reading: p}
	number := 0
	for line := range strings.Lines(text) {
		number++
		if p.stopped() {
			return
		}
		l.line(number, strings.Trim(line, " \t\n\u00a0"))
	}
	l.endBlock()
	if l.foreign > 0 && len(p.entries) > 0 && !p.advised {
		p.problems = append(p.problems, fmt.Errorf("%s: delete the lines that are not part of the listing (%d). "+
			"If one is an error of kafka-acls.sh, or is cut off, list the ACLs again", p.name, l.foreign))
	}
}

func (l *listingReader) line(number int, line string) {
	switch {
	case line == "":
	case strings.HasPrefix(line, "Are you sure you want to"):
		l.refuse(number, "this is output of kafka-acls.sh --remove, which also lists the ACLs that it deletes: %s", listInstead)
	case strings.HasPrefix(line, "(principal="), strings.Contains(line, " permission for operations: "):
		entry, ok := parseEntry(line)
		switch {
		case !ok:
			l.problem(number, "want (principal=User:alice, host=*, operation=READ, permissionType=ALLOW), got %q", shorten(line))
		case l.block == nil:
			l.problem(number, "an entry before any line that names its resource")
		default:
			r := l.block.resource
			entry.resourceType, entry.name, entry.patternType = r.resourceType, r.name, r.patternType
			l.add(number, entry)
		}
	case strings.Contains(line, "for resource `"):
		l.endBlock()
		l.beginBlock(number, line)
	case strings.HasPrefix(line, "ACLs for principal `") && !strings.Contains(line, "(principal="):
		l.endBlock()
		l.principal = line
	case l.skipNoise(number, line):
	case strings.HasPrefix(line, "#") && !hasACL(line):
		l.skip(number)
	case hasACL(line):
		l.refuse(number, "the line has other text beside an ACL: remove only that text, or list the ACLs again: %q", shorten(line))
	default:
		l.foreign++
		if l.foreign <= maxUnreadProblems {
			l.problem(number, "not a line of kafka-acls.sh --list: %q", shorten(line))
		}
	}
}

func (l *listingReader) beginBlock(number int, line string) {
	resource, ok := parseResource(line)
	lead, _, _ := strings.Cut(line, "for resource `")
	if !ok || strings.Contains(lead, "(principal=") || strings.Contains(lead, " permission for ") || strings.Contains(lead, "ACLs for principal") {
		l.problem(number, "want Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)`, got %q", shorten(line))
		return
	}
	l.block = &listBlock{resource: resource, line: number, current: strings.HasSuffix(lead, "Current ACLs "), from: len(l.entries)}
	switch {
	case l.block.current, lead == "ACLs ", lead == "":
	case strings.HasSuffix(lead, "Adding ACLs "):
		if l.once("adding") {
			l.warn(number, "this is output of kafka-acls.sh --add, not --list: the cluster may have more ACLs")
		}
	default:
		l.problem(number, "want Current ACLs for resource …, got %q", shorten(line))
	}
}

// endBlock checks that the entries of a resource are there, and are there once: one listing names each resource once.
func (l *listingReader) endBlock() {
	b := l.block
	if l.block = nil; b == nil || len(l.problems) > 0 {
		return
	}
	entries := slices.Clone(l.entries[b.from:])
	if len(entries) == 0 {
		l.omit(b.line, "%s has no entries: the listing may be cut off or filtered", b)
	}
	if !b.current {
		return
	}
	key := listKey{l.principal, b.resource}
	first, twice := l.set.listed[key]
	if !twice {
		l.set.listed[key] = definition{place{l.name, b.line}, entries}
		return
	}
	shared, differing := compareEntries(first.entries, entries)
	switch {
	case differing > 0 && (shared > 0 || len(entries) == 0):
		l.refuse(b.line, "%s is listed twice with different ACLs (also %s): if these are two listings, keep only the newer one", b, first.from(l.name))
	case differing > 0:
		l.warn(b.line, "%s is listed twice with different ACLs (also %s): the ACLs of both are read", b, first.from(l.name))
	case l.once("twice"):
		l.warn(b.line, "%s is listed twice (also %s): if these are two listings, ACLs deleted between them are still read", b, first.from(l.name))
	}
}

func (b *listBlock) String() string {
	return fmt.Sprintf("the resource %q", shorten(b.resource.resourceType+":"+b.resource.patternType+":"+b.resource.name))
}

// compareEntries counts the ACLs that both lists have, and those that only one has.
func compareEntries(a, b []Entry) (shared, differing int) {
	sides := map[acl.Binding]uint8{}
	for side, entries := range [][]Entry{a, b} {
		for _, e := range entries {
			sides[e.Binding] |= 1 << side
		}
	}
	for _, s := range sides {
		if s == 3 {
			shared++
		}
	}
	return shared, len(sides) - shared
}

// longestQuote is how much of a line is repeated in a problem.
const longestQuote = 200

func shorten(text string) string { return shortenTo(text, longestQuote) }

// secret matches a password in a command or a properties file that was copied with the ACLs, up to the end of the text.
var secret = regexp.MustCompile(`(?is)((?:pass|secret|jaas\.config|\buser_)[\w.@-]*\s*=|\.(?:password|secret|jaas\.config)\s*:\s|PRIVATE KEY-----|--(?:password|secret|api-secret)\s).+`)

func shortenTo(text string, most int) string {
	text = secret.ReplaceAllString(text, "$1…")
	if len(text) > most {
		return strings.ToValidUTF8(text[:most], "") + "…"
	}
	return text
}

func parseResource(line string) (r row, ok bool) {
	if !strings.Contains(line, "`ResourcePattern(") {
		m := oldResource.FindStringSubmatch(line)
		if m == nil {
			return row{}, false
		}
		return row{resourceType: m[1], patternType: cmp.Or(m[2], acl.Literal.String()), name: m[3]}, true
	}
	_, text, ok1 := strings.Cut(line, "for resource `ResourcePattern(resourceType=")
	text = strings.TrimRight(text, " \t:")
	text, ok2 := strings.CutSuffix(text, ")`")
	var ok3, ok4 bool
	r.resourceType, text, ok3 = strings.Cut(text, ", name=")
	r.name, r.patternType, ok4 = cutLast(text, ", patternType=")
	joined := strings.Contains(r.name, "for resource `")
	return r, ok1 && ok2 && ok3 && ok4 && !joined
}

func parseEntry(text string) (r row, ok bool) {
	text, current := strings.CutPrefix(text, "(principal=")
	if !current {
		m := oldEntry.FindStringSubmatch(text)
		if len(m) == 0 || strings.Contains(m[1], " permission for ") || strings.Contains(m[1], "`") {
			return row{}, false
		}
		return row{principal: m[1], permission: m[2], operation: m[3], host: m[4]}, true
	}
	text, ok2 := strings.CutSuffix(text, ")")
	var ok3, ok4, ok5 bool
	text, r.permission, ok3 = cutLast(text, ", permissionType=")
	text, r.operation, ok4 = cutLast(text, ", operation=")
	r.principal, r.host, ok5 = cutLast(text, ", host=")
	joined := strings.Contains(text, ", permissionType=") || strings.Contains(text, "(principal=")
	return r, ok2 && ok3 && ok4 && ok5 && !joined
}

func cutLast(text, separator string) (before, after string, ok bool) {
	i := strings.LastIndex(text, separator)
	if i < 0 {
		return text, "", false
	}
	return text[:i], text[i+len(separator):], true
}

func listHeader(p acl.Pattern) string {
	return "Current ACLs for resource `ResourcePattern(resourceType=" + p.Type.String() + ", name=" + p.Name + ", patternType=" + p.Kind.String() + ")`: "
}

func listEntry(b acl.Binding) string {
	return "(principal=" + b.Principal + ", host=" + b.Host + ", operation=" + b.Operation.String() + ", permissionType=" + b.Permission.String() + ")"
}

// unkeptInList reads back what would be written: nothing is quoted in a list.
func unkeptInList(p *reading, b acl.Binding) string {
	*p = reading{parsed: p.parsed}
	p.set = NewSet()
	p.kafkaACLs(listHeader(b.Pattern) + "\n " + "\t" + listEntry(b) + " \n")
	if len(p.problems) > 0 || len(p.entries) != 1 || p.entries[0].Binding != b {
		return "its text would be read as something else"
	}
	return ""
}

// writeKafkaACLs writes the rules of one resource together, as kafka-acls.sh does.
func writeKafkaACLs(w io.Writer, rules []acl.Binding) error {
	out := bufio.NewWriter(w)
	order, groups := grouped(rules, func(b acl.Binding) acl.Pattern { return b.Pattern })
	for _, p := range order {
		lines := make([]string, 0, len(groups[p]))
		for _, b := range groups[p] {
			lines = append(lines, "\t"+listEntry(b))
		}
		_, _ = out.WriteString(listHeader(p) + "\n " + strings.Join(lines, "\n") + " \n\n") // Flush has the error
	}
	return out.Flush()
}

// grouped puts what has the same key together, in the order in which the keys come.
func grouped[K comparable](rules []acl.Binding, key func(acl.Binding) K) ([]K, map[K][]acl.Binding) {
	var order []K
	groups := map[K][]acl.Binding{}
	for _, b := range rules {
		k := key(b)
		if _, ok := groups[k]; !ok {
			order = append(order, k)
		}
		groups[k] = append(groups[k], b)
	}
	return order, groups
}
