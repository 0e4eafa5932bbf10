package lab

import (
	"fmt"
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestALabWithARequestLogWarnsOfCredentials(t *testing.T) {
	t.Parallel()
	for logs, want := range map[string]bool{"": false, "authorizer": false, "authorizer request": true} {
		text := logsAdvice("trial", &topology.Node{Name: "kafka", Logs: strings.Fields(logs), Config: map[string]string{"node.id": "7"}})
		for _, part := range []string{"holds credentials", "--lab trial --node kafka --alter --broker-logger 7", "kafka.request.logger=WARN"} {
			if strings.Contains(text, part) != want {
				t.Errorf("logsAdvice(%q) = %q, want %q in it: %t", logs, text, part, want)
			}
		}
	}
}

func TestTheLastLinesOfALogAreFoundWhateverItsSize(t *testing.T) {
	t.Parallel()
	var long strings.Builder
	for i := range 9000 {
		fmt.Fprintf(&long, "line %d\n", i)
	}
	for _, test := range []struct {
		text string
		n    int
		want string
	}{
		{"", 3, ""},
		{"a\nb\nc\n", 0, ""},
		{"a\nb\nc\n", 1, "c\n"},
		{"a\nb\nc", 2, "b\nc"},
		{"a\n\n\n", 2, "\n\n"},
		{"a\nb\n", 7, "a\nb\n"},
		{"\n", 1, "\n"},
		{long.String(), 1, "line 8999\n"},
		{long.String(), 8999, strings.TrimPrefix(long.String(), "line 0\n")},
	} {
		f := strings.NewReader(test.text)
		if err := seekToLastLines(f, test.n); err != nil {
			t.Fatal(err)
		}
		got, err := io.ReadAll(iotest.OneByteReader(f))
		if err != nil || string(got) != test.want {
			t.Errorf("the last %d lines of %.20q… = %.40q, %v, want %.40q", test.n, test.text, got, err, test.want)
		}
	}
}
