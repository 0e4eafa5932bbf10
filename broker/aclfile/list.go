package aclfile

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/brokerlab/brokerlab/internal/texttable"
)

// Patterns for the keys of a JSON or YAML list that are not columns. They match keys as [texttable.Key] normalizes
// them.
var (
	// itemsKey matches a key that holds a list of ACLs. The ACLs inherit the other fields of the object that has the
	// list.
	itemsKey = regexp.MustCompile(`^(acls|aclentries|aclbindings|bindings|data|entries|items|matches|resources|results)$`)
	// partKey matches a key that holds some of the fields of one ACL, as in Kafka's AclBinding.
	partKey = regexp.MustCompile(`^(pattern|resource|resourcepattern|entry|accesscontrolentry)$`)
	// grantKey matches a field of a topic from which a tool may derive ACLs.
	grantKey = regexp.MustCompile(`(?i)acl|principal|user|owner|consumer|producer|reader|writer|access|permission|role|grant`)
	// envelopeKey matches a key that holds the metadata of a REST response.
	envelopeKey = regexp.MustCompile(`^(metadata|meta|links|pagination|paging)$`)
)

// listReader reads ACLs from JSON or YAML objects by the names of their fields.
type listReader struct {
	yamlReader

	acls    columnReader
	layouts map[string]*columnLayout // caches the layout for each list of field names
}

// fieldList holds the names and values of an object's fields, including those inherited from the enclosing objects.
type fieldList struct{ names, values []string }

// listObject holds the fields and the nested ACL items of one JSON or YAML object.
type listObject struct {
	fieldList

	items   []*yaml.Node
	isGroup bool       // the object has a list of ACLs, which may be empty
	total   *yaml.Node // the field with the number of items on all pages, if any
}

func (l *loader) readList(text []byte) {
	reader := &listReader{
		yamlReader: yamlReader{loader: l, inPieces: true},
		acls:       columnReader{loader: l},
		layouts:    map[string]*columnLayout{},
	}
	reader.forEachDocument(text, func(root *yaml.Node) { reader.readItem(root, fieldList{}, 0) })
	reader.acls.finish()
}

// readItem reads an ACL, a list of ACLs, or an object that has such a list.
func (l *listReader) readItem(n *yaml.Node, inherited fieldList, depth int) {
	if n = l.visit(n); n == nil {
		return
	}
	o := listObject{fieldList: fieldList{slices.Clip(inherited.names), slices.Clip(inherited.values)}}
	before := len(l.problems)
	switch {
	case n.Kind == yaml.ScalarNode || depth > maxYAMLDepth:
		l.reject(n.Line, "want an object with the fields of an ACL, got %q", shorten(n.Value))
	case n.Kind == yaml.SequenceNode:
		o.items, o.isGroup = n.Content, true
	default:
		l.collectFields(&o, n, "")
	}
	switch {
	case len(l.problems) > before:
	// a single ACL may have an empty field such as "data"
	case !o.isGroup, len(o.items) == 0 && o.has(operationColumn, permissionColumn):
		l.addRecord(n.Line, o.fieldList)
	default:
		l.readGroup(&o, depth)
	}
}

// has reports whether some field has a definite, not an ambiguous, name of one of the given columns.
func (f fieldList) has(columns ...column) bool {
	return slices.ContainsFunc(f.names, func(name string) bool {
		c, ok := columnByName[texttable.Key(name)]
		return ok && slices.Contains(columns, c)
	})
}

// readGroup reads the items of an object that has a list of ACLs. They inherit the object's fields.
func (l *listReader) readGroup(o *listObject, depth int) {
	if o.total != nil {
		if total, err := strconv.Atoi(o.total.Value); err == nil && total > len(o.items) {
			l.rejectPage(o.total.Line, "the total is "+o.total.Value)
		}
	}
	// In an object with a list of ACLs, "name" is a resource name only if the object also has a resource type.
	if !o.has(typeColumn) {
		o.names = slices.Clone(o.names)
		for i, name := range o.names {
			if texttable.Key(name) == "name" {
				o.names[i] = "name of the list"
			}
		}
	}
	for _, item := range o.items {
		l.readItem(item, o.fieldList, depth+1)
	}
}

func (l *listReader) addRecord(line int, f fieldList) {
	key := strings.Join(f.names, "\x00")
	c, ok := l.layouts[key]
	if !ok {
		c = l.acls.readLayout(line, f.names)
		l.layouts[key] = c
	}
	if c != nil {
		l.acls.addRecord(line, c, f.values)
	}
}

// collectFields adds the members of n to o. part is the key under which n is nested, if that key matches [partKey], and
// "" otherwise.
func (l *listReader) collectFields(o *listObject, n *yaml.Node, part string) {
	m := l.mapping("ACL", n)
	o.names, o.values = slices.Grow(o.names, len(m.keys)), slices.Grow(o.values, len(m.keys))
	for _, name := range m.keys {
		key, value := texttable.Key(name.Value), m.values[name.Value]
		switch {
		case l.checkPagingField(o, key, value):
		case key == "topics" && m.values["acls"] != nil && l.find(value, func(key string, _ *yaml.Node) bool {
			return grantKey.MatchString(key)
		}) == nil:
			l.warn(name.Line, "the topics beside the list of ACLs are left out")
		case (value.Kind == yaml.SequenceNode || isNull(value)) && itemsKey.MatchString(key):
			o.items, o.isGroup = slices.Concat(o.items, value.Content), true
		case value.Kind == yaml.MappingNode && envelopeKey.MatchString(key):
			envelope := l.mapping(key, value)
			for _, k := range envelope.keys {
				l.checkPagingField(o, texttable.Key(k.Value), envelope.values[k.Value])
			}
		case value.Kind == yaml.MappingNode && part == "" && partKey.MatchString(key):
			l.collectFields(o, value, key)
		case strings.HasPrefix(part, "resource") && (key == "name" || key == "type"):
			l.addField(o, "resource "+key, value)
		default:
			l.addField(o, name.Value, value)
		}
	}
}

// addField adds a field to o. It joins a list of operations with commas, and rejects any other nested value that is not
// empty.
func (l *listReader) addField(o *listObject, name string, value *yaml.Node) {
	var texts []string
	switch {
	case value.Kind == yaml.ScalarNode:
		texts = []string{l.text(name, value, "")}
	case value.Kind == yaml.SequenceNode && columnByName[texttable.Key(name)] == operationColumn:
		for _, operation := range l.list(name, value) {
			texts = append(texts, l.text(name, operation, ""))
		}
	case len(value.Content) > 0:
		l.rejectWithAdvice(value.Line,
			"the field %q is not part of a flat list of ACLs: if it grants no access, delete it in a copy of the file. %s", shorten(name), adviceDerivedACLs)
	}
	o.names, o.values = append(o.names, name), append(o.values, strings.Join(texts, ","))
}

// checkPagingField reports whether a field belongs to the pagination of a response. It rejects the file if the field
// shows that there are other pages. It stores a total in o, for readGroup to check.
func (l *listReader) checkPagingField(o *listObject, key string, value *yaml.Node) bool {
	unset := len(value.Content) == 0 && (isNull(value) || value.Value == "" || value.Value == "false" ||
		value.Value == "0")
	switch key {
	case "total", "totalsize", "totalcount", "totalelements", "totalitems", "count":
		o.total = value
		return true
	case "page", "pagenumber", "pages", "pagecount", "totalpages":
		unset = unset || value.Value == "1"
	case "offset", "hasmore", "hasnext", "truncated", "istruncated", "cursor", "continue",
		"continuationtoken", "pagetoken":
	default:
		if !strings.HasPrefix(key, "next") && !strings.HasPrefix(key, "prev") {
			return false
		}
	}
	if !unset {
		l.rejectPage(value.Line, shorten(key)+" is set")
	}
	return true
}

func (l *listReader) rejectPage(line int, evidence string) {
	l.rejectWithAdvice(
		line, "this is one page of a longer response (%s): join the items of all pages into one list, or %s", evidence,
		adviceSaveListing,
	)
}
