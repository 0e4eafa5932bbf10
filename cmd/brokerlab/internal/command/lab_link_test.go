package command

import (
	"encoding/json"
	"strings"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestLabLinkShowsAndChangesLinks(t *testing.T) {
	testenv.NeedRoot(t)
	file, name := writeLabFile(t, "subnets: {dc: {cidr: 10.1.0.0/24}, wan: {cidr: 10.2.0.0/24, link: {rtt: 80ms, jitter: 5ms}}}")
	for _, step := range []struct {
		args []string
		code int
		want string // a part of the output, with single spaces
	}{
		{[]string{"up", file}, 0, "is up"},
		{[]string{"link", file}, 0, "wan 80ms 5ms 0% off 1"},
		{[]string{"link", name, "wan", "--loss", "0.5%", "--idle-timeout", "350s", "--seed", "7"}, 0, "wan 80ms 5ms 0.5% 5m50s 7"},
		{[]string{"inspect", name}, 0, "dc 10.1.0.0/24 - wan 10.2.0.0/24 rtt 80ms, jitter 5ms, loss 0.5%, idle-timeout 5m50s"},
		{[]string{"link", name, "wan", "--rtt", "80"}, 2, `invalid rtt "80"`},
		{[]string{"link", name, "wan", "--rtt", "1ms"}, 1, "invalid jitter 5ms"},
		{[]string{"link", name, "--rtt", "1ms"}, 2, "name the subnet"},
		{[]string{"link", name, "dc", "--rtt", "1ms"}, 1, "add link: {}"},
		{[]string{"link", name, "lan"}, 1, `no subnet "lan"`},
	} {
		code, stdout, stderr := runWithStdin(t, "", append([]string{"lab"}, step.args...)...)
		if got := strings.Join(strings.Fields(stdout+stderr), " "); code != step.code || !strings.Contains(got, step.want) {
			t.Errorf("lab %v = %d, %s, want %d and %q", step.args, code, got, step.code, step.want)
		}
	}
	_, stdout, _ := runWithStdin(t, "", "lab", "link", name, "--format", "json")
	var links []netlab.LinkStatus
	want := topology.Link{RTT: 80 * time.Millisecond, Jitter: 5 * time.Millisecond, LossPercent: 0.5, IdleTimeout: 350 * time.Second}
	if err := json.Unmarshal([]byte(stdout), &links); err != nil || len(links) != 1 || links[0].Link != want {
		t.Errorf("lab link --format json = %s, %v, want one link with %v", stdout, err, want)
	}
}

func TestDoctorReportsWhetherLinksWork(t *testing.T) {
	testenv.NeedRoot(t)
	if _, stdout, _ := runWithStdin(t, "", "doctor"); !strings.Contains(strings.Join(strings.Fields(stdout), " "), " links works ") {
		t.Errorf("doctor printed\n%s\nwant links to work", stdout)
	}
}
