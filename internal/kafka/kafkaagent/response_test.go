package kafkaagent

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"
	"testing"
)

func TestAnInvalidResponseIsAnErrorAndNeverAShortListing(t *testing.T) {
	const (
		channel = `{"channel":{"local":"10.0.0.1:9092","remote":"[0:0:0:0:0:0:0:1]:5"}}` + "\n"
		end     = `{"end":{"nodeId":7}}` + "\n"
	)
	compress := func(text string) []byte {
		var b bytes.Buffer
		w := gzip.NewWriter(&b)
		_, _ = io.WriteString(w, text)
		w.Close()
		return b.Bytes()
	}
	whole := compress(channel + end)
	if got, err := decode(bytes.NewReader(whole)); err != nil || got.NodeID != 7 || len(got.Channels) != 1 || got.Channels[0].Remote.String() != "[::1]:5" {
		t.Fatalf("decode = %+v, %v", got, err)
	}
	for name, c := range map[string]struct {
		response []byte
		want     string
	}{
		"empty":                      {nil, "incomplete"},
		"cut":                        {whole[:len(whole)/2], "incomplete"},
		"no end":                     {compress(channel), "incomplete"},
		"not JSON":                   {compress(channel + "x\n" + end), "line 2"},
		"no address":                 {compress(`{"channel":{}}` + "\n" + end), "line 1"},
		"principal without a source": {compress(strings.Replace(channel, `"local"`, `"principal":"User:a","local"`, 1) + end), "line 1"},
		"long line":                  {compress(strings.Repeat(" ", maxLineBytes) + end), "exceeds 128 KiB"},
		"control characters":         {compress(channel + `{"failure":{"message":"\u001b[2J"}}`), `"\x1b[2J"`},
	} {
		if _, err := decode(bytes.NewReader(c.response)); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: decode = %v, want %q", name, err, c.want)
		}
	}
}
