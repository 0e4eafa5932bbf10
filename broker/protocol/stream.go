package protocol

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kbin"
)

// AppendRows appends the response's body to dst with count rows in the place of Connections, so that a listing of many
// connections need not exist twice. Neither a row nor its strings are used once the next row is asked for.
func (v *ListClientConnectionsResponse) AppendRows(dst []byte, count int, rows iter.Seq[*ListClientConnectionsResponseConnection]) []byte {
	c := codec{dst: dst}
	c.int32(&v.ThrottleMillis)
	c.int16(&v.ErrorCode)
	c.dst = kbin.AppendCompactArrayLen(c.dst, count)
	for row := range rows {
		row.fields(&c)
	}
	c.tags(&v.UnknownTags)
	return c.dst
}

// ReadRows is v.ReadFrom for a caller with a row type of its own, which saves a copy of the listing. It returns the rows and leaves
// v.Connections alone. connection returns the part of a row to decode into.
func ReadRows[T any](v *ListClientConnectionsResponse, src []byte, connection func(*T) *ListClientConnectionsResponseConnection) ([]T, error) {
	var rows []T
	err := readFrom(src, func(c *codec) {
		c.int32(&v.ThrottleMillis)
		c.int16(&v.ErrorCode)
		array(c, &rows, leastListedConnection, func(row *T, c *codec) { connection(row).fields(c) })
		c.tags(&v.UnknownTags)
	})
	return rows, err
}
