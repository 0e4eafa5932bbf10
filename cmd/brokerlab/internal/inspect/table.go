package inspect

import (
	"io"

	"github.com/brokerlab/brokerlab/internal/textfmt"
)

// printGroupTable writes a table whose first column is the groups of --group-by.
func (o *connectionsOptions) printGroupTable(w io.Writer, rows [][]string) error {
	var l textfmt.Layout
	switch header := rows[0]; o.groupBy {
	case groupAddress:
		l.Movable = [][]string{header[len(header)-1:]}
	case groupClientID:
		l.CutMiddle = header[:1]
	default:
		l.CutEnd = header[:1]
	}
	return l.Print(w, rows)
}
