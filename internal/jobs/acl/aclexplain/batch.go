package aclexplain

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/internal/base/textfile"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/base/texttable"
	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclfile"
)

// Limits of a batch.
const (
	maxRequests = 1_000_000
	maxProblems = 100
)

const wantHeader = "the header is principal,host,operation,resourceType,resourceName and optionally listener"

// ReadBatch reads a table of requests. listener applies to the rows that name none. It returns the rows that can be
// answered, and an error that joins the problems of the others, each with its line.
func (e *Explainer) ReadBatch(in io.Reader, name, listener string) ([]Query, error) {
	text, err := textfile.ReadText(in, name, aclfile.MaxBytes)
	if err != nil {
		return nil, err
	}
	table := texttable.Find(string(text), func(key string) bool { return columnIndex(key) >= 0 })
	if table == nil {
		return nil, fmt.Errorf("%s:1: has no header; %s", name, wantHeader)
	}
	columns, err := readHeader(table.Header.Cells)
	if err != nil {
		return nil, fmt.Errorf("%s:%d: %w; %s", name, table.Header.Line, err, wantHeader)
	}
	var all []Query
	var problems []error
	unanswered := 0
	for row, err := range table.Rows() {
		var q Query
		if err == nil {
			request := columns.request(row.Cells)
			request.Listener = cmp.Or(request.Listener, listener)
			q, err = e.Parse(request)
		}
		if err == nil && q.Name == "" {
			err = errors.New("the resourceName is empty")
		}
		if err == nil {
			all = append(all, q)
		} else {
			unanswered++
		}
		if err != nil && unanswered <= maxProblems {
			problems = append(problems, fmt.Errorf("%s:%d: %w", name, row.Line, err))
		}
		if len(all)+unanswered > maxRequests {
			return nil, fmt.Errorf("%s: has more than %d requests", name, maxRequests)
		}
	}
	if unanswered > 0 {
		total := fmt.Errorf("%s: no answer for %d of %s", name, unanswered, textfmt.Plural(len(all)+unanswered, "request"))
		return all, errors.Join(append(problems, total)...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: has no requests below its header", name)
	}
	return all, nil
}

// columnNames lists the columns of a batch file. Only the last column is optional.
var columnNames = [...]string{"principal", "host", "operation", "resourceType", "resourceName", "listener"} //nolint:gochecknoglobals // a constant table

func columnIndex(key string) int {
	return slices.IndexFunc(columnNames[:], func(name string) bool { return strings.EqualFold(name, key) })
}

// columns maps the name of a column to its position.
type columns map[string]int

// readHeader accepts the columns in any order and case. It skips other columns, but not a misspelled listener column, which would
// change the answers.
func readHeader(header []string) (columns, error) {
	found := columns{}
	for i, text := range header {
		key := texttable.Key(text)
		at := columnIndex(key)
		if at < 0 {
			if strings.Contains(key, "listen") || textfmt.Nearest(key, []string{"listener"}, 2) != "" {
				return nil, fmt.Errorf("unknown column %.40q", text)
			}
			continue
		}
		if _, twice := found[columnNames[at]]; twice {
			return nil, fmt.Errorf("duplicate column %q", text)
		}
		found[columnNames[at]] = i
	}
	for _, name := range columnNames[:len(columnNames)-1] {
		if _, ok := found[name]; !ok {
			return nil, fmt.Errorf("missing column %s", name)
		}
	}
	return found, nil
}

// request keeps the spaces around a principal or resource name, which Kafka compares, unless the row's keywords have some too.
func (c columns) request(row []string) Request {
	cell := func(name string) string {
		if at, ok := c[name]; ok {
			return strings.TrimSpace(row[at])
		}
		return ""
	}
	r := Request{
		Principal: cell("principal"), Host: cell("host"), Operation: cell("operation"),
		ResourceType: cell("resourceType"), ResourceName: cell("resourceName"), Listener: cell("listener"),
	}
	if r.Operation == row[c["operation"]] && r.ResourceType == row[c["resourceType"]] {
		r.Principal, r.ResourceName = row[c["principal"]], row[c["resourceName"]]
	}
	return r
}
