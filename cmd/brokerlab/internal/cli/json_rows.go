package cli

import (
	"bufio"
	"bytes"
	"fmt"
	"io"
	"strings"
)

// PrintJSONRows prints what [PrintJSON] would if the first list of document, which must be empty, held the converted rows.
// The document may be that list. It keeps only one row's JSON in memory.
func PrintJSONRows[R, T any](w io.Writer, document any, rows []R, convert func(R) T) error {
	if len(rows) == 0 {
		return PrintJSON(w, document)
	}
	var text bytes.Buffer
	if err := PrintJSON(&text, document); err != nil {
		return err
	}
	head, tail, _ := strings.Cut(text.String(), "[]")
	line := head[strings.LastIndexByte(head, '\n')+1:]
	margin := strings.TrimSuffix(line, strings.TrimLeft(line, " "))

	out := bufio.NewWriter(w) // Flush returns the first write error
	encoder, before := newJSONEncoder(&text, margin+jsonIndent), head+"["
	for _, row := range rows {
		text.Reset()
		if err := encoder.Encode(convert(row)); err != nil {
			return err
		}
		fmt.Fprintf(out, "%s\n%s%s%s", before, margin, jsonIndent, bytes.TrimSpace(text.Bytes()))
		before = ","
	}
	fmt.Fprintf(out, "\n%s]%s", margin, tail)
	return out.Flush()
}
