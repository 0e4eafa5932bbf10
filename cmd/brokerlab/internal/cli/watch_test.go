package cli

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"
)

func TestWatchContinuesThroughAnOutageAfterItsFirstSample(t *testing.T) {
	t.Parallel()
	const stopped, resumed = "brokerlab: no broker responds: refused\n", "brokerlab: a broker responds again\n"
	for _, tt := range []struct {
		samples          string // + is answered, - is not
		format           Format
		shown, documents int
		stderr           string
		fails            bool
	}{
		{samples: "+--+", shown: 2, stderr: stopped + resumed},
		{samples: "+--+", format: FormatJSON, shown: 2, documents: 2, stderr: stopped + resumed},
		{samples: "+-+-", shown: 2, stderr: stopped + resumed + stopped, fails: true},
		{samples: "-+", fails: true},
	} {
		var out, errout strings.Builder
		w := &Watcher{Env: Env{Stdout: &out, Stderr: &errout}, Interval: time.Millisecond, Count: len(tt.samples)}
		w.Outlast(tt.format, FailedSample)
		n := 0
		err := w.Run(t.Context(), func(context.Context) (bool, error) {
			n++
			if tt.samples[n-1] == '-' {
				return false, errors.New("refused")
			}
			return true, nil
		}, func(error) error {
			_, err := fmt.Fprintln(&out, "sample")
			return err
		})
		got := out.String()
		if strings.Count(got, "sample") != tt.shown || strings.Count(got, `"error":"refused"`) != tt.documents ||
			strings.Count(got, "\n") != tt.shown+tt.documents || errout.String() != tt.stderr || (err != nil) != tt.fails {
			t.Errorf("%+v: Run = %v with output %q and errors %q", tt, err, got, errout.String())
		}
	}
}
