package acl

import (
	"encoding/json"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func TestTheRemediesForAKafkaUserPassACheck(t *testing.T) {
	t.Parallel()
	harness.NeedRoot(t)
	const denial = "[2026-03-02 09:15:04,000] INFO Principal = User:CN=shop is Denied operation = READ " +
		"from host = 10.1.0.7 on resource = Group:LITERAL:console-consumer-4711 for request = JoinGroup " +
		"with resourceRefCount = 1 based on rule DefaultDeny (kafka.authorizer.logger)\n"
	cluster := drawnCluster{
		isStrimzi: true, hasAuthorizer: true, listeners: []string{byCertificate}, superUser: "CN=ops",
		clients: []drawnClient{
			{name: "shop", login: byCertificate, grant: "Read orders"},
			{name: "audit", login: byCertificate, grant: "Write orders"},
		},
	}
	log := harness.WriteFile(t, t.TempDir(), "denied.log", denial)
	explained := harness.Brokerlab(t, "acls", "explain", cluster.write(t), "--log", log)
	entries := regexp.MustCompile(`(?m)^ *- (\{.*)$`).FindAllStringSubmatch(explained.Stdout, -1)
	if explained.Code != 1 || len(entries) != 2 {
		t.Fatalf("explain = %+v, want exit 1, and entries for the group and its prefix", explained)
	}
	withEntry := func(entry string) string {
		return strings.Replace(cluster.strimziFiles()["shop.yaml"], "acls: [", "acls: ["+entry+", ", 1)
	}
	suggested := harness.Brokerlab(t, "acls", "suggest", cluster.write(t),
		"--log", log, "--include-denied", "--to=strimzi")
	for name, user := range map[string]string{
		"entry": withEntry(entries[0][1]), "prefix": withEntry(entries[1][1]), "suggested": suggested.Stdout,
	} {
		t.Run(name, func(t *testing.T) {
			dir := cluster.write(t)
			harness.WriteFile(t, dir, "shop.yaml", user)
			harness.Brokerlab(t, "acls", "explain", dir, "--log", log).Expect(t, 0)
			allowed := allowedInALab(t, dir, "remedy-"+name)
			for _, want := range []string{
				"User:CN=shop READ Group:console-consumer-", "User:CN=shop READ Topic:orders",
				"User:CN=audit WRITE Topic:orders",
			} {
				if !slices.ContainsFunc(allowed, func(seen string) bool { return strings.HasPrefix(seen, want) }) {
					t.Errorf("check saw %q allowed, want also %q", allowed, want)
				}
			}
		})
	}
}

// allowedInALab checks the ACLs of a directory over real connections, and returns the requests that were allowed.
func allowedInALab(t *testing.T, dir, name string) (allowed []string) {
	t.Helper()
	lab := filepath.Join(t.TempDir(), name+".yaml")
	harness.Brokerlab(t, "lab", "init", "--acls", dir, "-o", lab).Expect(t, 0)
	got := harness.Brokerlab(t, "check", lab, "--require-coverage", "--format", "json")
	var run struct {
		Results []struct{ Principal, Resource, Operation, Seen string }
	}
	if err := json.Unmarshal([]byte(got.Stdout), &run); err != nil || got.Code != 0 {
		t.Fatalf("check = %+v, %v, want a pass", got, err)
	}
	for _, r := range run.Results {
		if r.Seen == "allow" {
			allowed = append(allowed, r.Principal+" "+r.Operation+" "+r.Resource)
		}
	}
	return allowed
}
