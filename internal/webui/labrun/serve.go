//go:build linux

package labrun

import (
	"context"
	"encoding/json"
	"io"
	"sync/atomic"
	"time"

	"github.com/brokerlab/brokerlab/internal/webui"
	"github.com/brokerlab/brokerlab/internal/webui/labview"
)

// lingerTime is how long the end of a run is served: long enough for a page that is loading, or between two refreshes.
const lingerTime = 3 * time.Second

const endNote = "The server ends with the run, so this page stays as it is but cannot be reloaded. To keep a result, use --report."

// Serve serves the web page in the child process that [Start] created. It writes the page's URL to the out stream, and
// shows the updates from the in stream until the run or that stream ends. If it cannot listen on address, it sends the
// error to the run, which prints it.
//
//nolint:contextcheck // the samplers stop when the server is closed, so they need no context
func Serve(ctx context.Context, address string, in io.Reader, out io.Writer) error {
	server, err := webui.Listen(address, webui.DefaultInterval)
	if err != nil {
		return json.NewEncoder(out).Encode(greeting{Error: err.Error()})
	}
	defer server.Close() //nolint:errcheck // the process is about to exit
	if err := json.NewEncoder(out).Encode(greeting{URL: server.URL()}); err != nil {
		return err
	}
	var latest atomic.Pointer[update]
	runBanner := newBanner()
	updates := json.NewDecoder(in)
	for {
		u := &update{}
		if updates.Decode(u) != nil {
			return nil // the input ended without a final update, so the run was killed
		}
		runBanner.add(u)
		if u.Ending != nil {
			server.End(ctx, webui.Target{Title: "brokerlab run", Note: endNote, Banner: runBanner})
			select {
			case <-time.After(lingerTime):
			case <-ctx.Done():
			}
			return nil
		}
		if previous := latest.Swap(u); previous == nil || previous.Lab != u.Lab {
			server.Show(targetOf(u.Lab, &latest, runBanner))
		}
	}
}

func targetOf(lab string, latest *atomic.Pointer[update], b *banner) webui.Target {
	t := webui.Target{Title: "brokerlab run", Note: "No lab is up.", Banner: b}
	if lab != "" {
		t.Note = "Lab " + lab + ". To leave the run undisturbed, this page does not connect to the brokers. " +
			"It cannot show principals, client IDs, refused connections, timelines or pushed configurations."
		t.Source, t.Section = webui.Brokers{Read: (&source{lab, latest}).Sample}, labview.NewSection(lab)
	}
	return t
}
