package aclfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/texttable"
)

// column is a part of an ACL, or a fact about it, in a table or list.
type column int

// The columns, in the order in which they claim vague names.
const (
	nameColumn column = iota
	typeColumn
	patternColumn
	permissionColumn
	operationColumn
	principalColumn
	hostColumn
	clusterColumn
	stateColumn
	errorColumn
	columnCount

	vagueColumn  // a name whose meaning depends on the other columns
	remarkColumn // says nothing about access
)

// columnNames lists the names of each column as [texttable.Key] spells them. A vague name counts only if the column has no other.
var columnNames = [columnCount]struct{ title, names, vague string }{ //nolint:gochecknoglobals // a constant table
	nameColumn:       {"ResourceName", "resourcename", "name resource"},
	typeColumn:       {"ResourceType", "resourcetype restype", "resource type"},
	patternColumn:    {"PatternType", "patterntype resourcepatterntype resourcepatterntypefilter", "pattern resourcepattern type"},
	permissionColumn: {"PermissionType", "permissiontype permission aclpermissiontype", "effect access type"},
	operationColumn:  {"Operation", "operation operations acloperation", ""},
	principalColumn:  {"Principal", "principal kafkaprincipal aclprincipal", "user userid serviceaccountid"},
	hostColumn:       {"Host", "host hosts aclhost", ""},
	clusterColumn:    {"Cluster", "", "clusterid kafkaclusterid kafkacluster clustername cluster environment env"},
	stateColumn:      {"State", "", "state status ensure enabled active"},
	errorColumn:      {"Error", "error", ""},
}

// columnOf maps each known name to its column.
var columnOf = func() map[string]column { //nolint:gochecknoglobals // a constant table
	all := map[string]column{}
	for c, names := range columnNames {
		for name := range strings.FieldsSeq(names.names) {
			all[name] = column(c)
		}
		for name := range strings.FieldsSeq(names.vague) {
			all[name] = vagueColumn
		}
	}
	for name := range strings.FieldsSeq("kind id etag note notes comment comments remark remarks reason description ticket # no") {
		all[name] = remarkColumn
	}
	return all
}()

func isColumn(key string) bool {
	c, ok := columnOf[key]
	return ok && c != remarkColumn
}

// columns says where the parts of an ACL are among the cells of a row or the fields of an object.
type columns struct {
	at      [columnCount]int // -1 if missing
	unknown []string         // quoted names
	guessed bool             // the resource name is in a column with a vague name
	ksm     bool             // kafka-security-manager's names
}

func findColumns(names []string) (*columns, error) {
	c, keys := &columns{}, make([]string, len(names))
	for i := range c.at {
		c.at[i] = -1
	}
	for i, name := range names {
		keys[i] = texttable.Key(name)
		if which, ok := columnOf[keys[i]]; ok && which < columnCount {
			if first := c.at[which]; first >= 0 {
				return nil, fmt.Errorf("%q and %q are both the %s: keep one", shorten(names[first]), shorten(name), columnNames[which].title)
			}
			c.at[which], c.ksm = i, c.ksm || keys[i] == "kafkaprincipal"
		}
	}
	c.guessed = c.at[nameColumn] < 0
	c.claimVague(keys)
	for i, key := range keys {
		if key != "" && columnOf[key] != remarkColumn && !slices.Contains(c.at[:], i) {
			c.unknown = append(c.unknown, strconv.Quote(shorten(names[i])))
		}
	}
	err := c.check()
	return c, err
}

func (c *columns) claimVague(keys []string) {
	for which := range columnCount {
		for name := range strings.FieldsSeq(columnNames[which].vague) {
			if i := slices.Index(keys, name); c.at[which] < 0 && !slices.Contains(c.at[:], i) {
				c.at[which] = i
			}
		}
	}
}

// check refuses a missing column. Two have a default, unless an unknown column may be the missing one: Confluent Cloud prints no
// host, and kafka-security-manager had no pattern type before its version 0.4.
func (c *columns) check() error {
	var missing []string
	for which := range hostColumn + 1 {
		optional := len(c.unknown) == 0 && (which == hostColumn && !c.ksm || which == patternColumn && c.ksm)
		if c.at[which] < 0 && !optional {
			missing = append(missing, columnNames[which].title)
		}
	}
	switch {
	case len(missing) > 0 && len(c.unknown) > 0:
		return fmt.Errorf("missing %s (unknown: %s): add or rename columns or fields", strings.Join(missing, ", "), c.unknownNames())
	case len(missing) > 0:
		return fmt.Errorf("missing %s: add each as a column or field", strings.Join(missing, ", "))
	case c.guessed && len(c.unknown) > 0:
		return fmt.Errorf("the resource name is ambiguous beside %s: rename its column or field to ResourceName", c.unknownNames())
	}
	return nil
}

func (c *columns) unknownNames() string { return shorten(strings.Join(c.unknown, ", ")) }

// columnReader makes ACLs of the rows of a table or the objects of a list.
type columnReader struct {
	*reading

	withoutHost int // the line of the first such ACL
}

// columns finds the columns of a header or object, and tells what is left out or assumed. It returns nil if the file is refused.
func (r *columnReader) columns(line int, names []string) *columns {
	c, err := findColumns(names)
	if err != nil {
		r.refuse(line, "%v, or %s", err, listInstead)
		return nil
	}
	if len(c.unknown) > 0 && r.once("unknown "+c.unknownNames()) {
		r.warn(line, "left out, because it is not part of an ACL: %s", c.unknownNames())
	}
	if c.at[patternColumn] < 0 && r.once("no pattern") {
		r.warn(line, "there is no PatternType, as before kafka-security-manager 0.4: all names are read as LITERAL")
	}
	switch {
	case c.at[hostColumn] >= 0 && r.set.withHost.line == 0:
		r.set.withHost = place{r.name, line}
	case c.at[hostColumn] < 0 && r.withoutHost == 0:
		r.withoutHost, r.set.withoutHost = line, place{r.name, line}
	}
	return c
}

func (c *columns) cell(cells []string, which column, otherwise string) string {
	if c.at[which] < 0 {
		return otherwise
	}
	return cells[c.at[which]]
}

// record adds the ACLs of one row or object.
func (r *columnReader) record(line int, c *columns, cells []string) {
	word := func(which column, otherwise string) string { return strings.TrimSpace(c.cell(cells, which, otherwise)) }
	if text := word(errorColumn, ""); text != "" {
		r.refuse(line, "the tool reported the error %q: list the ACLs again", shorten(text))
		return
	}
	if state := word(stateColumn, ""); !slices.Contains([]string{"", "present", "active", "enabled", "true", "yes", "1", "ok"}, strings.ToLower(state)) {
		r.refuse(line, "the ACL has the state %q and may not be in effect: remove the ACL or its state, or %s", shorten(state), listInstead)
		return
	}
	r.set.columnClusters.add(line, word(clusterColumn, ""))
	one := row{
		resourceType: word(typeColumn, ""), patternType: word(patternColumn, acl.Literal.String()), permission: word(permissionColumn, ""),
		name: c.cell(cells, nameColumn, ""), principal: c.cell(cells, principalColumn, ""), host: c.cell(cells, hostColumn, acl.AnyHost),
	}
	if strings.EqualFold(one.patternType, "prefix") {
		one.patternType = acl.Prefixed.String()
	}
	if several := one.severalValues(); several != "" && r.once("several") {
		r.warn(line, "%q is read as one value: if it is a list, write one ACL for each item", shorten(several))
	}
	for operation := range strings.SplitSeq(word(operationColumn, ""), ",") {
		one.operation = strings.TrimSpace(operation)
		r.add(line, one)
	}
}

// severalValues returns a host, topic name or principal that looks like a list, or "".
func (r row) severalValues() string {
	switch {
	case strings.ContainsAny(strings.TrimSpace(r.host), ",; "):
		return r.host
	case strings.ContainsAny(r.name, ",;") && strings.EqualFold(r.resourceType, "topic"):
		return r.name
	case strings.LastIndex(r.principal, "User:") > 0 && strings.HasPrefix(r.principal, "User:"):
		return r.principal
	}
	return ""
}

// finish checks what only the whole file shows.
func (r *columnReader) finish() {
	switch without := r.set.withoutHost; {
	case r.set.columnClusters.several():
		r.refuse(r.set.columnClusters.line, "the ACLs belong to several clusters: %s. Keep those of one cluster in a copy of the file", &r.set.columnClusters)
	case without.line > 0 && r.set.withHost.line > 0:
		r.advised = true
		r.problems = append(r.problems, fmt.Errorf("%s: this ACL has no host, unlike the one %s: add it (* for all hosts)", without, r.set.withHost.from(without.file)))
	case r.withoutHost > 0 && len(r.entries) > 0:
		r.warn(r.withoutHost, "there is no Host, as in the output of Confluent Cloud: all ACLs are read with the host *")
	}
}
