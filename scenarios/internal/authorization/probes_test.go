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

	"github.com/brokerlab/brokerlab/internal/aclneeds"
	"github.com/brokerlab/brokerlab/internal/testenv"
)

// probe says how to send a row's request and how to see its outcome. [client.parse] describes the form of requests.
type probe struct {
	send    string // the fields of the row's request
	after   string // a request that the same user sends directly before
	shows   string // a regular expression for what a filtered response lacks
	refusal string // the text of a denial that has no error code
	pending string // an error that a served request may get until its effect shows

	// The super user sends these. $N changes whenever the row's request has been served.
	first string // before all sets, until the response has what it should show
	setup string // before each use of a new $N; needs a state
	state string // its response changes if and only if the row's request takes effect
	undo  string // after that effect

	since     string // the first major version of Kafka that has this variant
	unchecked string // why the request cannot be sent
}

func readProbes(t *testing.T) map[string]*probe {
	t.Helper()
	text, err := os.ReadFile("testdata/probes.txt")
	must(t, err)
	probes := map[string]*probe{}
	for _, paragraph := range strings.Split(strings.TrimSpace(string(text)), "\n\n")[1:] {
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

// result is an outcome with the authorization errors that show it.
type result struct {
	outcome outcome
	errors  string
}

// results has the result under each set of ACLs, by the set's text.
type results map[string]result

// trial sends one row's request to one broker.
type trial struct {
	client *client
	probe  *probe
	row    aclneeds.Request

	shows  *regexp.Regexp
	usual  []int16 // errors that the super user gets too, such as UNKNOWN_MEMBER_ID
	before string  // the state before the request
}

// run sends the request under each set. The sets that should be denied come first, so that one look at the state covers them all.
func (r *trial) run(t *testing.T, sets []aclSet) results {
	t.Helper()
	r.client.replaceACLs(t, sets)
	r.start(t)
	seen := results{}
	var rest []int
	for i, set := range sets {
		if predict(r.row, set) == denied {
			seen[set.String()] = r.try(t, userName(i))
		} else {
			rest = append(rest, i)
		}
	}
	if r.probe.state != "" {
		r.client.awaitMetadata(t)
		if now := r.client.send(t, root, r.probe.state); now != r.before {
			t.Errorf("denied requests changed the state from %s to %s", r.before, now)
		}
	}
	for _, i := range rest {
		seen[sets[i].String()] = r.try(t, userName(i))
	}
	return seen
}

// start learns what the response is for the super user.
func (r *trial) start(t *testing.T) {
	t.Helper()
	r.shows = regexp.MustCompile(r.probe.shows)
	r.client.serial = 100
	r.prepare(t)
	testenv.Eventually(t, "a full response for the super user", func() bool {
		r.client.apply(t, r.probe.first)
		response := r.request(t, root)
		r.usual = errorCodes(response)
		return r.shows.MatchString(response) && !slices.ContainsFunc(r.usual, isStarting)
	})
	r.awaitEffect(t)
	r.prepare(t)
}

func (r *trial) prepare(t *testing.T) {
	t.Helper()
	r.client.serial++
	if r.probe.state == "" {
		return
	}
	r.before = r.client.send(t, root, r.probe.state)
	r.client.apply(t, r.probe.setup)
	if r.probe.setup == "" {
		return
	}
	previous := r.before
	testenv.Eventually(t, "the broker has applied "+r.probe.setup, func() bool {
		return !r.row.Controller || r.client.send(t, root, r.probe.state) != previous
	})
	// The first response that differs may mix both states: Kafka's Metadata can have a new topic's ID and call the topic unknown.
	r.before = r.client.send(t, root, r.probe.state)
}

func (r *trial) request(t *testing.T, user string) string {
	t.Helper()
	if r.probe.after != "" {
		r.client.send(t, user, r.probe.after)
	}
	return r.client.send(t, user, r.row.API+" "+r.probe.send)
}

func (r *trial) awaitEffect(t *testing.T) {
	t.Helper()
	if r.probe.state == "" {
		return
	}
	testenv.Eventually(t, "a served request changes "+r.before, func() bool {
		return r.client.send(t, root, r.probe.state) != r.before
	})
	r.client.apply(t, r.probe.undo)
}

// try sends the request as a user. It counts as served only with its effect, and without errors that the super user lacks.
func (r *trial) try(t *testing.T, user string) result {
	t.Helper()
	response := r.request(t, user)
	codes := errorCodes(response)
	refusedInText := r.probe.refusal != "" && strings.Contains(response, r.probe.refusal)
	if refusedInText || slices.ContainsFunc(codes, isDenial) {
		return result{denied, fmt.Sprint(codes)}
	}
	for _, code := range codes {
		pending := kerr.TypedErrorForCode(code).Message == r.probe.pending
		if !pending && !slices.Contains(r.usual, code) {
			t.Fatalf("error %d shows no decision, since the super user got %v: %s", code, r.usual, response)
		}
	}
	r.awaitEffect(t)
	r.prepare(t)
	if !r.shows.MatchString(response) {
		return result{outcome: filtered}
	}
	return result{outcome: served}
}

func isDenial(code int16) bool {
	return strings.HasSuffix(kerr.TypedErrorForCode(code).Message, "_AUTHORIZATION_FAILED")
}

func isStarting(code int16) bool {
	return slices.Contains([]int16{kerr.CoordinatorLoadInProgress.Code, kerr.CoordinatorNotAvailable.Code, kerr.NotCoordinator.Code}, code)
}
