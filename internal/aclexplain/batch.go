package aclexplain

import (
	"cmp"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
)

// Limits of a batch.
const (
	maxRequests = 1_000_000
	maxProblems = 100
)

// ReadBatch reads a CSV file of requests. listener applies to the rows that name none. The error joins the problems of all rows,
// each with its line.
func (e *Explainer) ReadBatch(in io.Reader, name, listener string) ([]Query, error) {
	r := csv.NewReader(in)
	header, err := r.Read()
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	columns, err := readHeader(header)
	if err != nil {
		return nil, fmt.Errorf("%s:1: %w; the header is principal,host,operation,resourceType,resourceName and optionally listener", name, err)
	}
	var all []Query
	var problems []error
	for len(problems) < maxProblems {
		row, err := r.Read()
		if errors.Is(err, io.EOF) {
			break
		}
		if err != nil {
			problems = append(problems, fmt.Errorf("%s: %w", name, err))
			if errors.Is(err, csv.ErrFieldCount) {
				continue
			}
			break
		}
		request := columns.request(row)
		request.Listener = cmp.Or(request.Listener, listener)
		q, err := e.Parse(request)
		if err != nil {
			line, _ := r.FieldPos(0)
			problems = append(problems, fmt.Errorf("%s:%d: %w", name, line, err))
		}
		if all = append(all, q); len(all) > maxRequests {
			problems = append(problems, fmt.Errorf("%s: has more than %d requests", name, maxRequests))
			break
		}
	}
	if len(problems) > 0 {
		return nil, errors.Join(problems...)
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%s: has no requests below its header", name)
	}
	return all, nil
}

// columns maps the name of a column to its position.
type columns map[string]int

// readHeader accepts the columns in any order and case. It refuses unknown ones: a misspelled listener column would change the
// answers.
func readHeader(header []string) (columns, error) {
	required := []string{"principal", "host", "operation", "resourceType", "resourceName"}
	known := slices.Concat(required, []string{"listener"})
	found := columns{}
	for i, text := range header {
		text = strings.TrimSpace(strings.TrimPrefix(text, "\ufeff"))
		at := slices.IndexFunc(known, func(name string) bool { return strings.EqualFold(name, text) })
		if at < 0 {
			return nil, fmt.Errorf("unknown column %.40q", text)
		}
		if _, twice := found[known[at]]; twice {
			return nil, fmt.Errorf("duplicate column %q", text)
		}
		found[known[at]] = i
	}
	for _, name := range required {
		if _, ok := found[name]; !ok {
			return nil, fmt.Errorf("missing column %s", name)
		}
	}
	return found, nil
}

func (c columns) request(row []string) Request {
	r := Request{
		Principal: row[c["principal"]], Host: row[c["host"]], Operation: row[c["operation"]],
		ResourceType: row[c["resourceType"]], ResourceName: row[c["resourceName"]],
	}
	if at, ok := c["listener"]; ok {
		r.Listener = strings.TrimSpace(row[at])
	}
	return r
}
