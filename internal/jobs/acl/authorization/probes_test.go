//go:build linux

package authorization

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/kafka/aclneeds"
)

// probe describes how to send the request of one row of the table, and how to observe its outcome. Requests are written
// in the syntax of [client.parse].
type probe struct {
	send    string // the fields of the row's request
	after   string // a request that the same user sends first, immediately before the row's request
	shows   string // a regular expression that matches a full response, but not a filtered one
	refusal string // text that marks a response as a denial, for an API that returns no error code
	pending string // name of an error that an authorized request may return until its effect is visible

	// The super user sends the four requests below. The placeholder $N gets a new value whenever the row's request has
	// been served.
	first string // sent at the start, repeatedly until the row's request gets a full response
	setup string // sent whenever $N has changed; ignored unless the state field is set
	state string // a query whose response changes if and only if the row's request takes effect
	undo  string // sent after the row's request has taken effect

	since     string // the first major version of Kafka that supports this form of the request
	unchecked string // if not empty, the reason why the row is skipped
}

// readProbes parses testdata/probes.txt, and returns the probes by the name of their row. Each probe is a paragraph: a
// line with the row's name, followed by lines of the form "KEY VALUE".
func readProbes(t *testing.T) map[string]*probe {
	t.Helper()
	text, err := os.ReadFile("testdata/probes.txt")
	must(t, err)
	probes := map[string]*probe{}
	paragraphs := strings.Split(strings.TrimSpace(string(text)), "\n\n")
	for _, paragraph := range paragraphs[1:] { // the first paragraph is not a probe
		lines := strings.Split(paragraph, "\n")
		p := &probe{}
		fields := map[string]*string{
			"send": &p.send, "after": &p.after, "shows": &p.shows, "refusal": &p.refusal, "first": &p.first, "setup": &p.setup,
			"pending": &p.pending, "state": &p.state, "undo": &p.undo, "since": &p.since, "unchecked": &p.unchecked,
		}
		for _, line := range lines[1:] {
			key, value, _ := strings.Cut(strings.TrimSpace(line), " ")
			if fields[key] == nil {
				t.Fatalf("probe %s has the unknown key %q", lines[0], key)
			}
			*fields[key] = value
		}
		probes[lines[0]] = p
	}
	return probes
}

// result is an outcome and, for a denial, the error codes of the response.
type result struct {
	outcome outcome
	errors  string
}

// results holds the result under each set of ACLs, keyed by the set's String.
type results map[string]result

// trial sends one row's request to one broker, under each set of ACLs.
type trial struct {
	client *client
	probe  *probe
	row    aclneeds.Request

	shows          *regexp.Regexp
	baselineErrors []int16 // errors that the super user gets too, such as UNKNOWN_MEMBER_ID
	stateBefore    string  // the response to probe.state before the request
}

// run replaces the broker's ACLs with the sets, sends the request once as the user of each set, and returns the
// results. The sets that should be denied go first, so that a single check afterwards shows that none of them changed
// the broker's state.
func (tr *trial) run(t *testing.T, sets []aclSet) results {
	t.Helper()
	tr.client.replaceACLs(t, sets)
	tr.recordBaseline(t)
	observed := results{}
	var notDenied []int
	for i, set := range sets {
		if predict(tr.row, set) == denied {
			observed[set.String()] = tr.try(t, userName(i))
		} else {
			notDenied = append(notDenied, i)
		}
	}
	if tr.probe.state != "" {
		tr.client.awaitMetadata(t)
		if stateAfter := tr.client.send(t, root, tr.probe.state); stateAfter != tr.stateBefore {
			t.Errorf("denied requests changed the state from %s to %s", tr.stateBefore, stateAfter)
		}
	}
	for _, i := range notDenied {
		observed[sets[i].String()] = tr.try(t, userName(i))
	}
	return observed
}

// recordBaseline sends the request as the super user until it gets a full response, and records that response's error
// codes. It then undoes the request's effect, and prepares for the next request.
func (tr *trial) recordBaseline(t *testing.T) {
	t.Helper()
	tr.shows = regexp.MustCompile(tr.probe.shows)
	tr.client.serial = 100 // so that $N always has three digits
	tr.prepare(t)
	testenv.Eventually(t, "a full response for the super user", func() bool {
		tr.client.apply(t, tr.probe.first)
		response := tr.request(t, root)
		tr.baselineErrors = errorCodes(response)
		return tr.shows.MatchString(response) && !slices.ContainsFunc(tr.baselineErrors, isCoordinatorStarting)
	})
	tr.awaitEffect(t)
	tr.prepare(t)
}

// prepare gives the placeholder $N of [client.parse] its next value. If the probe has a state query, prepare also sends
// the probe's setup request, waits for its effect if the controller handles the row's request, and records the state in
// tr.stateBefore.
func (tr *trial) prepare(t *testing.T) {
	t.Helper()
	tr.client.serial++
	if tr.probe.state == "" {
		return
	}
	tr.stateBefore = tr.client.send(t, root, tr.probe.state)
	tr.client.apply(t, tr.probe.setup)
	if tr.probe.setup == "" {
		return
	}
	previous := tr.stateBefore
	testenv.Eventually(t, "the broker has applied "+tr.probe.setup, func() bool {
		return !tr.row.Controller || tr.client.send(t, root, tr.probe.state) != previous
	})
	// Read the state again, because the first response that differs may mix both states. For example, Kafka's Metadata
	// can contain a new topic's ID and still report the topic as unknown.
	tr.stateBefore = tr.client.send(t, root, tr.probe.state)
}

func (tr *trial) request(t *testing.T, user string) string {
	t.Helper()
	if tr.probe.after != "" {
		tr.client.send(t, user, tr.probe.after)
	}
	return tr.client.send(t, user, tr.row.API+" "+tr.probe.send)
}

// awaitEffect waits until a served request has changed the broker's state, and then sends the probe's undo request, if
// any. It does nothing for a probe without a state query.
func (tr *trial) awaitEffect(t *testing.T) {
	t.Helper()
	if tr.probe.state == "" {
		return
	}
	testenv.Eventually(t, "a served request changes "+tr.stateBefore, func() bool {
		return tr.client.send(t, root, tr.probe.state) != tr.stateBefore
	})
	tr.client.apply(t, tr.probe.undo)
}

// try sends the request as a user, and returns whether it was denied, filtered or served. A request that is not denied
// must take effect, and may return only the errors that the super user got too, or the probe's pending error. After
// such a request, try undoes the effect and prepares for the next one.
func (tr *trial) try(t *testing.T, user string) result {
	t.Helper()
	response := tr.request(t, user)
	codes := errorCodes(response)
	refusedInText := tr.probe.refusal != "" && strings.Contains(response, tr.probe.refusal)
	if refusedInText || slices.ContainsFunc(codes, isDenial) {
		return result{denied, fmt.Sprint(codes)}
	}
	for _, code := range codes {
		pending := kerr.TypedErrorForCode(code).Message == tr.probe.pending
		if !pending && !slices.Contains(tr.baselineErrors, code) {
			t.Fatalf("error %d shows no decision, since the super user got %v: %s", code, tr.baselineErrors, response)
		}
	}
	tr.awaitEffect(t)
	tr.prepare(t)
	if !tr.shows.MatchString(response) {
		return result{outcome: filtered}
	}
	return result{outcome: served}
}

func isDenial(code int16) bool {
	return strings.HasSuffix(kerr.TypedErrorForCode(code).Message, "_AUTHORIZATION_FAILED")
}

// isCoordinatorStarting reports whether an error code means that a coordinator is not ready yet.
func isCoordinatorStarting(code int16) bool {
	return slices.Contains([]int16{kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code}, code)
}
