package webui

import (
	"context"
	"html/template"
	"net/url"

	"github.com/brokerlab/brokerlab/internal/observe"
)

// Target is what a [Server] shows. The zero value shows nothing.
type Target struct {
	Title   string
	Note    string  // one line below the title
	Source  Source  // nil: no brokers are sampled
	Banner  Section // above the brokers; may be nil
	Section Section // below the brokers; may be nil
}

// Section is a part of the page. Render is called once per sample, on the sampler's goroutine. An error is shown in its place.
type Section interface {
	Render(ctx context.Context, s *observe.Sample) (template.HTML, error)
}

// Source reads brokers. One goroutine calls Sample, while others call Table and Detail.
type Source interface {
	// Sample reads every broker. A broker that fails needs only its Name, ID and Err.
	Sample(ctx context.Context) *observe.Sample
	// Table selects and sorts the rows of the connection table. The query's keys are flags of connections list. A nil table is not shown.
	Table(s *observe.Sample, query url.Values) (*Table, error)
	// Detail describes the connection that a [Row.Detail] names.
	Detail(ctx context.Context, s *observe.Sample, query url.Values) (*Detail, error)
}

// Table holds the connection table before paging.
type Table struct {
	Unit    string // the singular noun for a row, such as "connection"
	Columns []Column
	Total   int
	Omitted int // matching rows beyond the query's limit, which Total does not include
	Row     func(i int) Row
	Notes   []string
}

// Column is a column of a table.
type Column struct {
	Title  string
	Sort   string // its name in the query's sort key; "" if it cannot be sorted
	Number bool
}

// Row is a row of the connection table.
type Row struct {
	Cells  []string
	Detail url.Values // the query for [Source.Detail]; nil for none
	Filter url.Values // the filter that lists a group's connections; nil for none
	Stale  bool
	Own    bool
}

// Detail is the page of one connection.
type Detail struct {
	Title string
	Parts []Part
}

// Part is a titled table of a [Detail].
type Part struct {
	ID, Title string
	Notes     []string
	Columns   []string // nil for rows of a name and a value
	Rows      [][]string
	Spans     []Span // a bar for each row; may be nil
}

// Span is a bar, in percent of its column.
type Span struct{ Start, Width float64 }
