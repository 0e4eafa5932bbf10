package snapshot

import (
	"encoding/json"
	"regexp"
	"strings"
	"testing"
)

func covering(at, cluster, nodes string, rows ...string) string {
	return with(list(rows...), `"coverage": {"from": "`+at+`", "until": "`+at+`", "clusterId": "`+cluster+`", "nodes": [`+nodes+`]}`)
}

func TestCoverageJoinsTheTimesAndNodesOfAllLists(t *testing.T) {
	t.Parallel()
	const early, late = "2026-01-02T03:04:05Z", "2026-01-02T04:00:00Z"
	idle := covering(late, "c", `{"nodeId": 2, "broker": true}`)
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"nodes without connections": {
			[]string{idle, covering(early, "", `{"nodeId": 2, "controller": true}, {"nodeId": 0}`)},
			`{"from":"` + early + `","until":"` + late + `","clusterId":"c","nodes":[{"nodeId":0},{"nodeId":2,"broker":true,"controller":true}]}`,
		},
		"an older list has no time": {
			[]string{idle, list(plainRow, kernelRow)}, `{"clusterId":"c","nodes":[{"nodeId":1,"broker":true},{"nodeId":2,"broker":true}]}`,
		},
		"an older list of a controller": {
			[]string{with(list(), `"processes": [{"nodeId": 9, "listeners": [{"listenerName": "C", "controller": true}, {"port": 9999}]}]`)},
			`{"nodes":[{"nodeId":9,"controller":true}]}`,
		},
	} {
		s, err := read(t, c.files...)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		s.Coverage.Parts = nil
		if got, err := json.Marshal(s.Coverage); err != nil || string(got) != c.want {
			t.Errorf("%s: Coverage = %s, %v, want %s", name, got, err, c.want)
		}
	}
	if _, err := read(t, idle, covering(late, "other", "")); err == nil || !strings.Contains(err.Error(), "a snapshot is of one cluster") {
		t.Errorf("Read of two clusters = %v, want a refusal", err)
	}
}

func TestAFilteredListIsIncomplete(t *testing.T) {
	t.Parallel()
	s, err := read(t, with(list(plainRow), `"filters": {"principal": "User:zoë", "listener": "CLIENTS"}`))
	if err != nil || len(s.Incomplete) != 1 || !strings.Contains(s.Incomplete[0], "match a filter") {
		t.Fatalf("Read = %+v, %v, want it incomplete because of two filters", s, err)
	}
	if s.Recorded || s.Connections[0].Opens != 1 {
		t.Errorf("Recorded, Opens = %v, %d, want false, 1", s.Recorded, s.Connections[0].Opens)
	}
}

func TestARecordingKeepsUnidentifiedOpensApartFromTheirAddressesPrincipal(t *testing.T) {
	t.Parallel()
	const origin = `"nodeId": 1, "clientAddress": "10.1.0.5", "localPort": 9093, "listenerName": "C"`
	s, err := read(t, with(list(`{`+origin+`, "principal": "User:a", "opens": 2}`, `{`+origin+`, "opens": 100}`), `"recording": true,
		"processes": [{"nodeId": 1, "listeners": [{"listenerName": "C", "controller": true, "port": 9093, "connections": 9, "acceptQueue": 1}]}]`))
	if err != nil || !s.Recorded || len(s.Connections) != 2 || len(s.Incomplete)+s.Queued > 0 {
		t.Fatalf("Read = %+v, %v, want a complete recording of two rows", s, err)
	}
	if known, other := s.Connections[0], s.Connections[1]; known.Opens != 2 || known.KernelOnly || other.Opens != 100 || !other.KernelOnly || !other.Controller {
		t.Errorf("rows = %+v, want 2 identified opens and 100 of the kernel only, on a controller", s.Connections)
	}
}

func TestCoverageGivesEachNodeOnlyItsOwnTime(t *testing.T) {
	t.Parallel()
	const early, late = "2026-01-02T03:00:00Z", "2026-01-27T04:00:00Z"
	s, err := read(t, covering(early, "c", `{"nodeId": 1}`), covering(late, "c", `{"nodeId": 2}`))
	if err != nil {
		t.Fatal(err)
	}
	got := regexp.MustCompile(` \(.*?\)`).ReplaceAllString(s.Coverage.String(), "")
	if want := "2026-01-02 03:00:00 UTC, on node 1; and 2026-01-27 04:00:00 UTC, on node 2"; got != want {
		t.Errorf("Coverage = %q, want %q", got, want)
	}
}

func TestACopyOfARecordingCountsOnce(t *testing.T) {
	t.Parallel()
	recorded := func(at string) string {
		return `{"recording": true,` + covering(at, "c", "", `{"nodeId": 1, "clientAddress": "10.1.0.5", "opens": 7}`)[1:]
	}
	first := recorded("2026-01-02T03:00:00+05:30")
	if s, err := read(t, first, first, recorded("2026-01-02T04:00:00Z")); err != nil || len(s.Connections) != 2 || s.Repeated != 1 {
		t.Errorf("Read = %+v, %v, want the rows of two recordings and one repeated", s, err)
	}
}
