package gatefile_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/gatefile"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestAGateLogsInWithThePasswordOfSet(t *testing.T) {
	t.Parallel()
	newGate(t, edited(healthy, plainKey), plainKey+"="+plainModule).run(0)
}

// ACLs do not apply to a super user, so its gate would pass whatever they are.
func TestAGateAvoidsLoggingInAsASuperUser(t *testing.T) {
	t.Parallel()
	const (
		twoUsers = plainKey + `=org.apache.kafka.common.security.plain.PlainLoginModule required user_ann="a" user_bob="b";`
		mutual   = "listener.security.protocol.map=INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SSL\n" +
			"ssl.client.auth=required\nssl.principal.mapping.rules=RULE:^CN=[^,]*$/ann/,RULE:^CN=[^,]*,OU=apps$/bob/"
	)
	for name, c := range map[string]struct {
		edits, superUsers, want string
	}{
		"the first user":                  {twoUsers, "User:bob", "User:ann"},
		"the first user is a super user":  {twoUsers, "User:ann", "User:bob"},
		"all users are super users":       {twoUsers, "User:ann;User:bob", "User:bob"},
		"the first rule":                  {mutual, "User:bob", "User:ann"},
		"the first rule has a super user": {mutual, "User:ann", "User:bob"},
	} {
		g := newGate(t, edited(healthy, authorizer, c.edits, "super.users=User:ANONYMOUS;"+c.superUsers))
		lab, err := topology.Load(g.path())
		if err != nil {
			t.Fatal(err)
		}
		hasACL := slices.ContainsFunc(lab.ACLs, func(a topology.ACL) bool { return a.Principal == c.want })
		if needsACL := !strings.Contains(c.superUsers, c.want); hasACL != needsACL {
			t.Errorf("%s: the gate has an ACL for %s = %t, want %t:\n%s", name, c.want, hasACL, needsACL, g.Text)
		}
	}
}

// The protocols differ, so that a group which reaches the other listener fails.
const twoFamilies = `listeners=V4://127.0.0.1:9095,V6://[::1]:9095
listener.security.protocol.map=V4:PLAINTEXT,V6:SSL
inter.broker.listener.name=V4
`

func TestListenersOfTwoAddressFamiliesShareAPort(t *testing.T) {
	t.Parallel()
	newGate(t, twoFamilies).run(0)
}

func TestLongListenersOfTwoAddressFamiliesShareAPortOnKafka(t *testing.T) {
	needKafka(t)
	newGate(t, twoFamilies).run(0, "--target=kafka")
}

func TestAGateInALinkedDirectoryFindsItsFileFromEverywhere(t *testing.T) {
	g := &gate{t: t, dir: t.TempDir()}
	t.Chdir(g.dir)
	if os.MkdirAll("real/deep", 0o700) != nil || os.Symlink("real/deep", "link") != nil {
		t.Fatal("create the directories")
	}
	g.write("config", healthy)
	written, err := gatefile.New(gatefile.Source{Properties: "config", Name: "gate", Path: "link/gate.yaml"})
	if err != nil {
		t.Fatal(err)
	}
	g.write("link/gate.yaml", string(written.Text))
	besideLink := g.write("link/old.yaml", "name: old\nnodes: {b: {kind: broker, config-file: ../config}}")
	for _, c := range [][2]string{{".", "link/gate.yaml"}, {"link", "gate.yaml"}, {"real", "deep/gate.yaml"}, {".", "link/old.yaml"}} {
		t.Chdir(filepath.Join(g.dir, c[0]))
		if _, err = topology.Load(c[1]); err != nil {
			t.Errorf("Load(%s) in %s = %v", c[1], c[0], err)
		}
	}
	g.write("real/config", "num.partitions=2")
	if lab, loadErr := topology.Load(besideLink); loadErr != nil || lab.Nodes[0].Config["num.partitions"] != "" {
		t.Errorf("Load = %v for a path that names two files, want the one beside the link", loadErr)
	}
	withRecord := g.write("link/new.yaml", "name: new\nnodes: {b: {kind: broker, config-file: ../config, accepted: {}}}")
	if _, err = topology.Load(withRecord); err == nil {
		t.Error("Load = nil for a gate whose path names two files, want an error")
	}
}
