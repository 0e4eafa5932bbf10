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

// listingReader reads the output of kafka-acls.sh --list (AclCommand.java). Resource names and principals may contain
// commas, so the fields around them are parsed from both ends of the line.
type listingReader struct {
	*loader

	principal    string // the latest line "ACLs for principal …", if any
	block        *resourceBlock
	unrecognized int // the number of lines that are not part of a listing
}

// The resource and entry lines that kafka-acls.sh prints in Kafka 2.x and earlier. Before 2.0 there is no pattern type.
var (
	oldResource = regexp.MustCompile("^[^`]*for resource `(\\w+):(?:(LITERAL|PREFIXED):)?([^`]*)`[ :]*$")
	oldEntry    = regexp.MustCompile(`^(\w+:.*?) has (\w+) permission for operations: (\w+) from hosts: (\S+)$`)
)

// resourceBlock is one section of a listing: a line that names a resource, and the ACL entries below it.
type resourceBlock struct {
	resource   rawACL
	line       int
	current    bool // the line says "Current ACLs", so the block has all ACLs of the resource
	firstEntry int  // the index of the block's first ACL in loader.entries
}

// listingKey identifies a resourceBlock, to detect one that is listed twice.
type listingKey struct {
	principal string
	resource  rawACL
}

func (l *loader) readKafkaACLs(text string) {
	listing := listingReader{loader: l}
	number := 0
	for line := range strings.Lines(text) {
		number++
		if l.stopped() {
			return
		}
		listing.readLine(number, strings.Trim(line, " \t\n\u00a0"))
	}
	listing.endBlock()
	if listing.unrecognized > 0 && len(l.entries) > 0 && !l.hasAdvice {
		l.problems = append(l.problems, fmt.Errorf("%s: delete the lines that are not part of the listing (%d). "+
			"If one is an error of kafka-acls.sh, or is cut off, list the ACLs again", l.name, listing.unrecognized))
	}
}

// readLine reads one trimmed line of the listing.
func (l *listingReader) readLine(number int, line string) {
	switch {
	case line == "":
	case strings.HasPrefix(line, "Are you sure you want to"):
		l.rejectWithAdvice(
			number, "this is output of kafka-acls.sh --remove, which also lists the ACLs that it deletes: %s",
			adviceSaveListing,
		)
	case strings.HasPrefix(line, "(principal="), strings.Contains(line, " permission for operations: "):
		entry, ok := parseEntry(line)
		switch {
		case !ok:
			l.reject(number, "want (principal=User:alice, host=*, operation=READ, permissionType=ALLOW), got %q",
				shorten(line))
		case l.block == nil:
			l.reject(number, "an entry before any line that names its resource")
		default:
			r := l.block.resource
			entry.resourceType, entry.name, entry.patternType = r.resourceType, r.name, r.patternType
			l.addACL(number, entry)
		}
	case strings.Contains(line, "for resource `"):
		l.endBlock()
		l.beginBlock(number, line)
	case strings.HasPrefix(line, "ACLs for principal `") && !strings.Contains(line, "(principal="):
		l.endBlock()
		l.principal = line
	case l.skipNoise(number, line):
	case strings.HasPrefix(line, "#") && !hasACL(line):
		l.countSkipped(number)
	case hasACL(line):
		l.rejectWithAdvice(number,
			"the line has other text beside an ACL: remove only that text, or list the ACLs again: %q", shorten(line))
	default:
		l.unrecognized++
		if l.unrecognized <= maxUnrecognizedProblems {
			l.reject(number, "not a line of kafka-acls.sh --list: %q", shorten(line))
		}
	}
}

// beginBlock starts a new block at a line that names a resource.
func (l *listingReader) beginBlock(number int, line string) {
	resource, ok := parseResource(line)
	lead, _, _ := strings.Cut(line, "for resource `")
	if !ok || strings.Contains(lead, "(principal=") || strings.Contains(lead, " permission for ") ||
		strings.Contains(lead, "ACLs for principal") {
		l.reject(number,
			"want Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=orders, patternType=LITERAL)`, got %q", shorten(line))
		return
	}
	l.block = &resourceBlock{
		resource: resource, line: number, current: strings.HasSuffix(lead, "Current ACLs "), firstEntry: len(l.entries),
	}
	switch {
	case l.block.current, lead == "ACLs ", lead == "":
	case strings.HasSuffix(lead, "Adding ACLs "):
		if l.once("adding") {
			l.warn(number, "this is output of kafka-acls.sh --add, not --list: the cluster may have more ACLs")
		}
	default:
		l.reject(number, "want Current ACLs for resource …, got %q", shorten(line))
	}
}

// endBlock finishes the current block, if any, and warns if it has no entries. A single listing has each resource once,
// so endBlock also warns about a repeated "Current ACLs" block. It rejects the file if the repetition looks like a
// changed version of the first block: the two differ, and either share an ACL or the second is empty.
func (l *listingReader) endBlock() {
	b := l.block
	if l.block = nil; b == nil || len(l.problems) > 0 {
		return
	}
	entries := slices.Clone(l.entries[b.firstEntry:])
	if len(entries) == 0 {
		l.warnPartial(b.line, "%s has no entries: the listing may be cut off or filtered", b)
	}
	if !b.current {
		return
	}
	key := listingKey{l.principal, b.resource}
	first, seen := l.set.listed[key]
	if !seen {
		l.set.listed[key] = definition{location{l.name, b.line}, entries}
		return
	}
	shared, differing := compareEntries(first.entries, entries)
	switch {
	case differing > 0 && (shared > 0 || len(entries) == 0):
		l.rejectWithAdvice(
			b.line,
			"%s is listed twice with different ACLs (also %s): if these are two listings, keep only the newer one", b,
			first.relativeTo(l.name),
		)
	case differing > 0:
		l.warn(b.line, "%s is listed twice with different ACLs (also %s): the ACLs of both are read",
			b, first.relativeTo(l.name))
	case l.once("twice"):
		l.warn(
			b.line, "%s is listed twice (also %s): if these are two listings, ACLs deleted between them are still read",
			b, first.relativeTo(l.name),
		)
	}
}

func (b *resourceBlock) String() string {
	return fmt.Sprintf("the resource %q",
		shorten(b.resource.resourceType+":"+b.resource.patternType+":"+b.resource.name))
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
		if s == 3 { // in both lists
			shared++
		}
	}
	return shared, len(sides) - shared
}

// maxQuoteBytes is the number of bytes of input text that [shorten] keeps for a message.
const maxQuoteBytes = 200

// shorten prepares input text for quoting in a message: it removes secrets and truncates the text to [maxQuoteBytes].
func shorten(text string) string { return shortenTo(text, maxQuoteBytes) }

// secret matches a password or private key, and all text after it. A command or a properties file that was copied along
// with the ACLs may contain one.
var secret = regexp.MustCompile(`(?is)((?:pass|secret|jaas\.config|\buser_)[\w.@-]*\s*=|\.(?:password|secret|jaas\.config)\s*:\s|PRIVATE KEY-----|--(?:password|secret|api-secret)\s).+`)

func shortenTo(text string, limit int) string {
	text = secret.ReplaceAllString(text, "$1…")
	if len(text) > limit {
		return strings.ToValidUTF8(text[:limit], "") + "…"
	}
	return text
}

// parseResource parses the line of a listing that names a resource, in the current or the old form.
func parseResource(line string) (r rawACL, ok bool) {
	if !strings.Contains(line, "`ResourcePattern(") {
		m := oldResource.FindStringSubmatch(line)
		if m == nil {
			return rawACL{}, false
		}
		return rawACL{resourceType: m[1], patternType: cmp.Or(m[2], acl.Literal.String()), name: m[3]}, true
	}
	_, text, hasStart := strings.Cut(line, "for resource `ResourcePattern(resourceType=")
	text = strings.TrimRight(text, " \t:")
	text, hasEnd := strings.CutSuffix(text, ")`")
	var hasName, hasPatternType bool
	r.resourceType, text, hasName = strings.Cut(text, ", name=")
	r.name, r.patternType, hasPatternType = cutLast(text, ", patternType=")
	linesJoined := strings.Contains(r.name, "for resource `")
	return r, hasStart && hasEnd && hasName && hasPatternType && !linesJoined
}

// parseEntry parses the line of a listing that has a principal, host, operation and permission, in the current or the
// old form.
func parseEntry(text string) (r rawACL, ok bool) {
	text, current := strings.CutPrefix(text, "(principal=")
	if !current {
		m := oldEntry.FindStringSubmatch(text)
		if len(m) == 0 || strings.Contains(m[1], " permission for ") || strings.Contains(m[1], "`") {
			return rawACL{}, false
		}
		return rawACL{principal: m[1], permission: m[2], operation: m[3], host: m[4]}, true
	}
	text, hasEnd := strings.CutSuffix(text, ")")
	var hasPermission, hasOperation, hasHost bool
	text, r.permission, hasPermission = cutLast(text, ", permissionType=")
	text, r.operation, hasOperation = cutLast(text, ", operation=")
	r.principal, r.host, hasHost = cutLast(text, ", host=")
	linesJoined := strings.Contains(text, ", permissionType=") || strings.Contains(text, "(principal=")
	return r, hasEnd && hasPermission && hasOperation && hasHost && !linesJoined
}

func cutLast(text, separator string) (before, after string, ok bool) {
	i := strings.LastIndex(text, separator)
	if i < 0 {
		return text, "", false
	}
	return text[:i], text[i+len(separator):], true
}

func formatListingHeader(p acl.Pattern) string {
	return "Current ACLs for resource `ResourcePattern(resourceType=" + p.Type.String() + ", name=" + p.Name +
		", patternType=" + p.Kind.String() + ")`: "
}

func formatListingEntry(b acl.Binding) string {
	return "(principal=" + b.Principal + ", host=" + b.Host + ", operation=" + b.Operation.String() +
		", permissionType=" + b.Permission.String() + ")"
}

// listingLimitation returns the reason why a kafka-acls.sh listing cannot express b, or "" if it can. A listing has no
// quoting, so the function formats b and checks that it reads back unchanged. It overwrites scratch.
func listingLimitation(scratch *loader, b acl.Binding) string {
	*scratch = loader{keywordCache: scratch.keywordCache}
	scratch.set = NewSet()
	scratch.readKafkaACLs(formatListingHeader(b.Pattern) + "\n " + "\t" + formatListingEntry(b) + " \n")
	if len(scratch.problems) > 0 || len(scratch.entries) != 1 || scratch.entries[0].Binding != b {
		return "its text would be read as something else"
	}
	return ""
}

// writeKafkaACLs writes the ACLs grouped by resource, as kafka-acls.sh --list does.
func writeKafkaACLs(w io.Writer, acls []acl.Binding) error {
	out := bufio.NewWriter(w)
	order, groups := groupBy(acls, func(b acl.Binding) acl.Pattern { return b.Pattern })
	for _, p := range order {
		lines := make([]string, 0, len(groups[p]))
		for _, b := range groups[p] {
			lines = append(lines, "\t"+formatListingEntry(b))
		}
		// Flush returns the error
		_, _ = out.WriteString(formatListingHeader(p) + "\n " + strings.Join(lines, "\n") + " \n\n")
	}
	return out.Flush()
}

// groupBy groups ACLs by key. It also returns the keys, in order of first appearance.
func groupBy[K comparable](acls []acl.Binding, key func(acl.Binding) K) ([]K, map[K][]acl.Binding) {
	var order []K
	groups := map[K][]acl.Binding{}
	for _, b := range acls {
		k := key(b)
		if _, ok := groups[k]; !ok {
			order = append(order, k)
		}
		groups[k] = append(groups[k], b)
	}
	return order, groups
}
