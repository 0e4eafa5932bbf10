package protocol

import (
	"iter"

	"github.com/twmb/franz-go/pkg/kbin"
)

// AppendRows appends the encoded response to dst, with the connections taken from the rows iterator instead of
// v.Connections. This saves a copy of a large listing. The iterator must yield exactly as many rows as the count
// parameter says. It may reuse a row and its strings, because each row is encoded before the next is requested.
func (v *ListClientConnectionsResponse) AppendRows(
	dst []byte, count int, rows iter.Seq[*ListClientConnectionsResponseConnection],
) []byte {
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

// ReadRows is like v.ReadFrom, but decodes the connections into the caller's row type, which saves a copy of the
// listing. It returns the rows and does not change v.Connections. For each row, it calls the connection function to get
// the part of the row to decode into.
func ReadRows[T any](
	v *ListClientConnectionsResponse, src []byte, connection func(*T) *ListClientConnectionsResponseConnection,
) ([]T, error) {
	var rows []T
	err := readFrom(src, func(c *codec) {
		c.int32(&v.ThrottleMillis)
		c.int16(&v.ErrorCode)
		array(c, &rows, minListedConnectionSize, func(row *T, c *codec) { connection(row).fields(c) })
		c.tags(&v.UnknownTags)
	})
	return rows, err
}
