package aclfile

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/brokerlab/brokerlab/broker/acl"
	"github.com/brokerlab/brokerlab/internal/texttable"
)

// column identifies the meaning of a table column or an object field: a part of an ACL, or extra data such as its
// cluster.
type column int

// The columns. When an ambiguous name fits several of them, the first one that is still missing gets it.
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

	ambiguousColumn // marks a name whose meaning depends on the other columns
	remarkColumn    // marks a name that has no bearing on access, such as "comment"
)

// columnNames lists the accepted names of each column, separated by spaces and normalized by [texttable.Key]. A
// ambiguous name is used only if the column is not found under one of its definite names. title is the column's name in
// messages.
var columnNames = [columnCount]struct{ title, names, ambiguous string }{ //nolint:gochecknoglobals // a constant table
	nameColumn: {"ResourceName", "resourcename", "name resource"},
	typeColumn: {"ResourceType", "resourcetype restype", "resource type"},
	patternColumn: {
		"PatternType", "patterntype resourcepatterntype resourcepatterntypefilter", "pattern resourcepattern type",
	},
	permissionColumn: {"PermissionType", "permissiontype permission aclpermissiontype", "effect access type"},
	operationColumn:  {"Operation", "operation operations acloperation", ""},
	principalColumn:  {"Principal", "principal kafkaprincipal aclprincipal", "user userid serviceaccountid"},
	hostColumn:       {"Host", "host hosts aclhost", ""},
	clusterColumn:    {"Cluster", "", "clusterid kafkaclusterid kafkacluster clustername cluster environment env"},
	stateColumn:      {"State", "", "state status ensure enabled active"},
	errorColumn:      {"Error", "error", ""},
}

// columnByName maps each known name to its column, or to ambiguousColumn or remarkColumn.
var columnByName = func() map[string]column { //nolint:gochecknoglobals // a constant table
	all := map[string]column{}
	for c, names := range columnNames {
		for name := range strings.FieldsSeq(names.names) {
			all[name] = column(c)
		}
		for name := range strings.FieldsSeq(names.ambiguous) {
			all[name] = ambiguousColumn
		}
	}
	for name := range strings.FieldsSeq("kind id etag note notes comment comments remark remarks reason description ticket # no") {
		all[name] = remarkColumn
	}
	return all
}()

// isColumn reports whether a normalized name is that of a column other than a remark.
func isColumn(key string) bool {
	c, ok := columnByName[key]
	return ok && c != remarkColumn
}

// columnLayout holds the positions of the parts of an ACL among the cells of a row or the fields of an object.
type columnLayout struct {
	index           [columnCount]int // the position of each column, or -1 if it is missing
	unknown         []string         // the unrecognized names, quoted
	nameIsAmbiguous bool             // no column has the definite name ResourceName
	ksm             bool             // the header has kafka-security-manager's column KafkaPrincipal
}

// findColumns returns the layout for the names of a table's columns or an object's fields.
func findColumns(names []string) (*columnLayout, error) {
	c, keys := &columnLayout{}, make([]string, len(names))
	for i := range c.index {
		c.index[i] = -1
	}
	for i, name := range names {
		keys[i] = texttable.Key(name)
		if col, ok := columnByName[keys[i]]; ok && col < columnCount {
			if first := c.index[col]; first >= 0 {
				return nil, fmt.Errorf("%q and %q are both the %s: keep one",
					shorten(names[first]), shorten(name), columnNames[col].title)
			}
			c.index[col], c.ksm = i, c.ksm || keys[i] == "kafkaprincipal"
		}
	}
	c.nameIsAmbiguous = c.index[nameColumn] < 0
	c.assignAmbiguous(keys)
	for i, key := range keys {
		if key != "" && columnByName[key] != remarkColumn && !slices.Contains(c.index[:], i) {
			c.unknown = append(c.unknown, strconv.Quote(shorten(names[i])))
		}
	}
	err := c.validate()
	return c, err
}

// assignAmbiguous gives each missing column the first of its ambiguous names that is in keys and not yet taken.
func (c *columnLayout) assignAmbiguous(keys []string) {
	for col := range columnCount {
		for name := range strings.FieldsSeq(columnNames[col].ambiguous) {
			if i := slices.Index(keys, name); c.index[col] < 0 && !slices.Contains(c.index[:], i) {
				c.index[col] = i
			}
		}
	}
}

// validate returns an error if a required column is missing, or if an unknown column might hold the resource name. Two
// columns have a default, unless an unknown column might be the missing one: the host, which Confluent Cloud does not
// print, and the pattern type, which kafka-security-manager lacked before version 0.4.
func (c *columnLayout) validate() error {
	var missing []string
	for col := range hostColumn + 1 {
		optional := len(c.unknown) == 0 && (col == hostColumn && !c.ksm || col == patternColumn && c.ksm)
		if c.index[col] < 0 && !optional {
			missing = append(missing, columnNames[col].title)
		}
	}
	switch {
	case len(missing) > 0 && len(c.unknown) > 0:
		return fmt.Errorf("missing %s (unknown: %s): add or rename columns or fields",
			strings.Join(missing, ", "), c.unknownNames())
	case len(missing) > 0:
		return fmt.Errorf("missing %s: add each as a column or field", strings.Join(missing, ", "))
	case c.nameIsAmbiguous && len(c.unknown) > 0:
		return fmt.Errorf("the resource name is ambiguous beside %s: rename its column or field to ResourceName",
			c.unknownNames())
	}
	return nil
}

func (c *columnLayout) unknownNames() string { return shorten(strings.Join(c.unknown, ", ")) }

// columnReader converts the rows of a table, or the objects of a list, to ACLs.
type columnReader struct {
	*loader

	lineWithoutHost int // the line of the first header or object without a host, or 0
}

// readLayout finds the columns of a header or an object, and warns about ignored columns and a missing pattern type. If
// the columns are invalid, it rejects the file and returns nil.
func (r *columnReader) readLayout(line int, names []string) *columnLayout {
	c, err := findColumns(names)
	if err != nil {
		r.rejectWithAdvice(line, "%v, or %s", err, adviceSaveListing)
		return nil
	}
	if len(c.unknown) > 0 && r.once("unknown "+c.unknownNames()) {
		r.warn(line, "left out, because it is not part of an ACL: %s", c.unknownNames())
	}
	if c.index[patternColumn] < 0 && r.once("no pattern") {
		r.warn(line, "there is no PatternType, as before kafka-security-manager 0.4: all names are read as LITERAL")
	}
	switch {
	case c.index[hostColumn] >= 0 && r.set.withHost.line == 0:
		r.set.withHost = location{r.name, line}
	case c.index[hostColumn] < 0 && r.lineWithoutHost == 0:
		r.lineWithoutHost, r.set.withoutHost = line, location{r.name, line}
	}
	return c
}

// cell returns the cell of a column, or fallback if the layout lacks that column.
func (c *columnLayout) cell(cells []string, col column, fallback string) string {
	if c.index[col] < 0 {
		return fallback
	}
	return cells[c.index[col]]
}

// addRecord adds the ACLs of one row or object, one for each operation that it lists.
func (r *columnReader) addRecord(line int, c *columnLayout, cells []string) {
	trimmedCell := func(col column, fallback string) string { return strings.TrimSpace(c.cell(cells, col, fallback)) }
	if text := trimmedCell(errorColumn, ""); text != "" {
		r.rejectWithAdvice(line, "the tool reported the error %q: list the ACLs again", shorten(text))
		return
	}
	if state := trimmedCell(stateColumn, ""); !slices.Contains([]string{"", "present", "active", "enabled", "true", "yes", "1", "ok"}, strings.ToLower(state)) {
		r.rejectWithAdvice(
			line, "the ACL has the state %q and may not be in effect: remove the ACL or its state, or %s",
			shorten(state), adviceSaveListing,
		)
		return
	}
	r.set.columnClusters.add(line, trimmedCell(clusterColumn, ""))
	raw := rawACL{
		resourceType: trimmedCell(typeColumn, ""), patternType: trimmedCell(patternColumn, acl.Literal.String()),
		permission: trimmedCell(permissionColumn, ""),
		name:       c.cell(cells, nameColumn, ""), principal: c.cell(cells, principalColumn, ""),
		host: c.cell(cells, hostColumn, acl.AnyHost),
	}
	if strings.EqualFold(raw.patternType, "prefix") {
		raw.patternType = acl.Prefixed.String()
	}
	if listLike := raw.listLikeValue(); listLike != "" && r.once("several") {
		r.warn(line, "%q is read as one value: if it is a list, write one ACL for each item", shorten(listLike))
	}
	for operation := range strings.SplitSeq(trimmedCell(operationColumn, ""), ",") {
		raw.operation = strings.TrimSpace(operation)
		r.addACL(line, raw)
	}
}

// listLikeValue returns a host, topic name or principal that looks like a list of several values, or "" if there is
// none.
func (r rawACL) listLikeValue() string {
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

// finish runs the checks that need the whole file: all ACLs must belong to one cluster, and either all or none must
// have a host.
func (r *columnReader) finish() {
	switch without := r.set.withoutHost; {
	case r.set.columnClusters.hasSeveral():
		r.rejectWithAdvice(
			r.set.columnClusters.secondLine,
			"the ACLs belong to several clusters: %s. Keep those of one cluster in a copy of the file",
			&r.set.columnClusters,
		)
	case without.line > 0 && r.set.withHost.line > 0:
		r.hasAdvice = true
		r.problems = append(r.problems,
			fmt.Errorf("%s: this ACL has no host, unlike the one %s: add it (* for all hosts)",
				without, r.set.withHost.relativeTo(without.file)))
	case r.lineWithoutHost > 0 && len(r.entries) > 0:
		r.warn(r.lineWithoutHost,
			"there is no Host, as in the output of Confluent Cloud: all ACLs are read with the host *")
	}
}
