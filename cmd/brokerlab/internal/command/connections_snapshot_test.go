package command

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

// savedList returns a list of a node at a minute, or without a time if that is 0. It has a connection of each user, or of user/client ID.
func savedList(node, minute int, members string, users ...string) string {
	var rows []string
	for i, given := range users {
		user, id, wide := strings.Cut(given, "/")
		row := fmt.Sprintf(`"nodeId": %d, "principal": "User:%s", "clientAddress": "10.0.0.%d", "clientPort": %d, "listenerName": "SSL"`, node, user, len(user), 100*minute+i+1)
		if wide {
			row += `, "clientId": "` + id + `"`
		}
		rows = append(rows, "{"+row+"}")
	}
	if minute > 0 {
		members += fmt.Sprintf(`"coverage": {"from": "2026-01-01T00:0%[1]d:00Z", "until": "2026-01-01T00:0%[1]d:00Z", "nodes": [{"nodeId": %d}]},`, minute, node)
	}
	return `{` + members + `"connections": [` + strings.Join(rows, ",") + `]}`
}

// savedLists writes files, and returns their directory.
func savedLists(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"early": savedList(1, 1, "", "al", "bob", "gone"), "late": savedList(1, 5, "", "al", "al", "al", "al", "al", "bob"), "empty": savedList(1, 6, ""),
		"other": savedList(2, 5, "", "al", "carol"), "untimed": savedList(1, 0, "", "al"), "filtered": savedList(1, 1, `"filters": {"principal": "x"},`, "al"),
		"ids": savedList(1, 1, "", "al/a", "al/b"), "newids": savedList(1, 2, "", "al/c", "al/d"),
		"kernel":     `{"sources": {"principal": "unavailable"}, "connections": [{"nodeId": -1, "clientAddress": "::ffff:10.0.0.9", "clientPort": 7}]}`,
		"controller": savedList(1, 1, `"processes": [{"nodeId": 1, "listeners": [{"listenerName": "SSL", "controller": true}]}],`, "al"),
		"failed":     savedList(1, 1, `"errors": [{"nodeId": 2, "error": "timeout"}],`, "al"),
		"own":        strings.Replace(savedList(1, 1, "", "al", "bob"), `"SSL"`, `"SSL", "softwareName": "brokerlab"`, 1),
		"later":      strings.Replace(strings.ReplaceAll(savedList(1, 9, `"recording": true,`, "al"), "T00", "T01"), `"clientPort": 901`, `"opens": 5`, 1),
		"meanwhile":  savedList(1, 5, `"recording": true,`), "beside": savedList(2, 5, `"recording": true,`),
		"recorded": `{"recording": true, "coverage": {"from": "2026-01-01T00:00:00Z", "until": "2026-01-01T00:10:00Z", "nodes": [{"nodeId": 1}]}, "connections": [
			{"nodeId": 1, "clientAddress": "10.0.0.2", "opens": 2}, {"nodeId": 1, "clientAddress": "10.0.0.2", "principal": "User:al", "opens": 300}]}`,
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir + "/"
}

func TestSnapshotsAreReadAsOneCluster(t *testing.T) {
	t.Parallel()
	dir := savedLists(t)
	for _, c := range []struct {
		args string // @ stands for --snapshot
		code int
		want string
	}{
		{"list @late @other --group-by principal", 0, "GROWTH|User:al 6 -|User:bob 1 -|User:carol 1 -|brokerlab: node 1: connections at 2026-01-01T00:05:00Z (late, without"},
		{"list @late @other @early --group-by principal", 0, "|User:al 6 +4|User:bob 1 0|User:carol 1 -|User:gone 0 -1|"},
		{"list @late @early --principal User:bob", 0, "SINCE|1 - User:bob 10.0.0.3 506 SSL - - -|brokerlab: node 1"},
		{"list @late @early --principal User:bob", 0, "; growth in 4m0s since early"},
		{"list @late @late --group-by listener", 0, "|SSL 6 -|"},
		{"list @late @empty --group-by listener", 0, "|SSL 0 -6|"},
		{"list @late @filtered --group-by listener", 1, "|SSL 6 -|"},
		{"list @late @ids --group-by listener", 0, "|SSL 6 -|"},
		{"list @late @untimed --group-by listener", 0, "earlier files are not used"},
		{"list @filtered", 1, "filtered has only the connections that match a filter"},
		{"list @untimed", 0, "node 1: connections at an unknown time"},
		{"list @late @other --node 2 --group-by listener --format json", 0, `"connections": 2,|"openedLastMinute": null`},
		{"list @late --node 2", 2, "do not cover node 2"},
		{"list @kernel --client-address 10.0.0.0/8", 0, "RTT|- 10.0.0.9 7 - "},
		{"list @kernel --group-by address,principal", 2, "--group-by principal: unknown in these snapshots"},
		{"list @late --group-by client-id", 2, "client IDs need --wide"},
		{"list @late --sort in", 2, "only with --wide"},
		{"list @ids --closed", 2, "--closed: unknown"},
		{"list @late --bootstrap-server localhost:1", 2, "cannot be used together"},
		{"list @late --format json", 0, `"idleMs": null,|"bytesIn": null`},
		{"clients @early @late @other", 0, "GROWTH|- User:al 10.0.0.2 6 ~4 2 - +4|software - role - by node 1:5 2:1|"},
		{"clients @early @late @other", 0, "|3 clients on 2 brokers: 8 actual"},
		{"clients @ids @newids --group-by address --format json", 0, `"actual": 2,|"bound": 6,|"excess": 0,|"firstSeen": null,|"growthLastMinute": null,|"growth": 0,`},
		{"clients @controller", 0, "|0 clients on 1 broker"},
		{"list @recorded --sort opens:desc --limit 1", 0, " 300|brokerlab: node 1: opens from 2026-01-01T00:00:00Z to 2026-01-01T00:10:00Z"},
		{"list @recorded @recorded --group-by address --format json", 0, `"connections": null,|"opens": 302,`},
		{"clients @recorded", 0, "PRINCIPAL ADDRESS SOFTWARE OPENS|User:al 10.0.0.2 - 300|- 10.0.0.2 - 2|"},
		{"list @recorded @later --group-by principal", 0, "|User:al 305|"},
		{"list @recorded @later", 0, "(later, without client IDs) and opens from 2026-01-01T00:00:00Z"},
		{"list @recorded @meanwhile", 1, "meanwhile and recorded both record node 1"},
		{"list @recorded @beside --group-by principal", 0, "|User:al 300|"},
		{"list @failed --format json", 1, "failed lacks connections of node 2: timeout"},
		{"clients @failed", 1, "|1 client on 1 broker"},
		{"list @late @kernel --principal User:al", 2, "--principal: unknown in these snapshots, or in one of them"},
		{"list @late @kernel --group-by principal", 0, "|- 1 -|"},
		{"clients @own", 0, "not counted: 1 connection with the software name brokerlab"},
		{"list @late --assume-principals DEFAULT", 2, "--assume-principals needs"},
		{"list --bootstrap-server 127.0.0.1:1 --assume-principals DEFAULT", 2, "--assume-principals needs"},
		{"clients --pid 0 --assume-principals DEFAULT", 2, "--assume-principals needs"},
		{"list @recorded @other", 1, "give them separately"},
	} {
		got := run(t, strings.Fields("brokerlab connections "+strings.ReplaceAll(c.args, "@", "--snapshot "+dir))...)
		if text := strings.ReplaceAll(got.out+got.errout, dir, ""); got.code != c.code || !strings.Contains(joinedLines(text), c.want) {
			t.Errorf("%s = exit %d\n%swant %d and %q", c.args, got.code, text, c.code, c.want)
		}
	}
}

func TestSnapshotOutputKeepsItsFieldsAndIsRefusedAsInput(t *testing.T) {
	t.Parallel()
	again := func(saved string) commandResult {
		var out, errout bytes.Buffer
		env := cli.Env{Stdin: strings.NewReader(saved), Stdout: &out, Stderr: &errout}
		return commandResult{Run(t.Context(), strings.Fields("brokerlab connections list --snapshot - --format json"), env), out.String(), errout.String()}
	}
	rows := func(r commandResult) []map[string]any {
		var document struct{ Connections []map[string]any }
		if err := json.Unmarshal([]byte(r.out), &document); err != nil || len(document.Connections) == 0 {
			t.Fatalf("no connections in %+v: %v", r, err)
		}
		for _, row := range document.Connections {
			delete(row, "config") // it refers to the running broker
		}
		return document.Connections
	}
	live := run(t, "brokerlab", "connections", "list", "--wide", "--format", "json", "--bootstrap-server", admintest.Start(t, fixedBroker(1)).Addr(0))
	saved := again(live.out)
	if got, want := rows(saved), rows(live); !reflect.DeepEqual(got, want) {
		t.Errorf("rows of the snapshot = %v, want %v", got, want)
	}
	if got := again(saved.out); got.code != 1 || !strings.Contains(got.errout, "this is the output of --snapshot") {
		t.Errorf("list of that output = %+v, want a refusal", got)
	}
}
