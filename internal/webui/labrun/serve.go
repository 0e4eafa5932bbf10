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

// lingerTime is how long the end of a run is served: long enough for an open page to fetch it.
const lingerTime = webui.DefaultInterval + time.Second

// Serve serves the page of the run that called [Start], until its input ends. If it cannot listen on address, it sends
// the error to the run, which prints it.
//
//nolint:contextcheck // the samplers end with the server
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
	b := newBanner()
	for updates := json.NewDecoder(in); ; {
		u := &update{}
		if updates.Decode(u) != nil {
			return nil // the run was killed
		}
		b.add(u)
		if u.Ended {
			server.Show(webui.Target{Title: "brokerlab run", Banner: b})
			select {
			case <-time.After(lingerTime):
			case <-ctx.Done():
			}
			return nil
		}
		if before := latest.Swap(u); before == nil || before.Lab != u.Lab {
			server.Show(targetOf(u.Lab, &latest, b))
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
