package command

import (
	"fmt"
	"testing"
)

func TestAChangeOutsideStopsAReviewOnlyIfItMattersAndMayBeUsed(t *testing.T) {
	t.Parallel()
	const (
		users = "cluster | put kafka/k.yaml; user shop orders | put kafka/shop.yaml; "
		tools = users + `printf 'source ../tools/lib.sh\nkubectl apply -f shop.yaml\n' >kafka/up.sh
line tools/lib.sh 'unit() { go test ./app/; cat go.sum; . tools/more.sh; }'; grant ops a | put tools/more.sh
line app/main.go 'package main'; line go.sum 'example.com/a v1.0.0 h1:a='; `
		overlays = "user ops a | put base/ops.yaml; line base/kustomization.yaml 'resources: [ops.yaml]'; " + users +
			"line kafka/kustomization.yaml 'resources: [../base, shop.yaml]'; cp -r kafka dev; "
	)
	for name, test := range map[string]struct {
		base, change string
		status       int
		names        string
	}{
		"source code":                   {tools, "echo 'func main() {}' >>app/main.go", 0, "!main.go"},
		"a list of checksums":           {tools, "line go.sum 'example.com/a v1.0.1 h1:b='", 0, "!go.sum"},
		"deleted source code":           {tools, "rm app/main.go", 0, "!main.go"},
		"code that begins to set ACLs":  {tools, "echo 'var _ = admin.CreateACLs(ctx, all)' >>app/main.go", 2, "main.go"},
		"code that no longer sets ACLs": {tools + "echo 'admin.CreateACLs(ctx, all)' >app/acls.go", "line app/acls.go 'package main'", 2, "acls.go"},
		"code that becomes a link":      {tools, "ln -sf ../tools/more.sh app/main.go", 2, "main.go"},
		"ACLs behind a second script":   {tools, "grant ops '*' >tools/more.sh", 2, "more.sh"},
		"the mode of a script":          {tools, "chmod +x tools/more.sh", 2, "more.sh"},
		"a deleted script":              {tools, "rm tools/more.sh", 2, "more.sh"},
		"another overlay of the base":   {overlays, "user shop '*' >dev/shop.yaml", 0, "dev/shop.yaml"},
		"the base of both overlays":     {overlays, "user ops '*' >base/ops.yaml", 2, "base/ops.yaml"},
		"data of code that a pattern names": {
			users + `line kafka/up.sh 'python3 ../tools/*.py'; line tools/a.py 'admin.create_acls(load("../g.yaml"))'; line g.yaml 'shop: read'`,
			"line g.yaml 'shop: all'", 2, "g.yaml",
		},
		"a backup that is run": {users + "line kafka/up.sh 'bash ../a.sh.orig'; grant ops a >a.sh.orig", "grant ops b >a.sh.orig", 2, "a.sh.orig"},
		"a backup that a container runs": {
			users + "line kafka/up.sh 'docker exec k bash /repo/a.sh.orig'; grant ops a >a.sh.orig", "grant ops b >a.sh.orig", 2, "a.sh.orig",
		},
		"a manual with commands in a base": {overlays + "grant ops a >base/README.md", "grant ops b >base/README.md", 0, "!README.md"},
		"a client's file that is named for ACLs": {
			users + "line kafka/up.sh 'apply ../acls.yaml'; line acls.yaml 'bootstrap.servers: a'", "echo 'shop: all' >>acls.yaml", 2, "acls.yaml",
		},
		"a pattern in a container": {
			users + "line kafka/up.sh 'docker run i bash /repo/shared/team-?.sh'; grant ops a | put shared/team-1.sh",
			"grant ops b >shared/team-1.sh", 2, "team-1.sh",
		},
		"many harmless files": {
			overlays + "line kafka/up.sh 'go test ../svc/'; mkdir svc; for i in {1..600}; do echo server.port=1 >svc/application-$i.properties; done",
			"user shop '*' >dev/shop.yaml", 0, "dev/shop.yaml",
		},
		"settings beside the directory": {
			"grant shop a | put kafka/acls.sh; printf 'services:\\n  k:\\n    environment:\\n      KAFKA_SUPER_USERS: User:ops\\n' >compose.yaml",
			"sed -i 's/User:ops/User:ops;User:shop/' compose.yaml", 0, "compose.yaml",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			expectACLs(t, "diff --base HEAD "+changedRepository(t, test.base, test.change)+"/kafka", test.status, test.names)
		})
	}
}

func TestAPathThatIsCutStandsForAllThatBeginWithIt(t *testing.T) {
	t.Parallel()
	for _, written := range []string{"team-1.sh", "team-*.sh", "team-${N}.sh", "team-?.sh", "team-[0-9].sh", "team-{1,2}.sh", "team-$(N).sh", "?eam-1.sh"} {
		for _, caller := range []string{"up.sh", "Makefile"} {
			base := fmt.Sprintf("grant shop a | put kafka/acls.sh; line kafka/%s 'bash ../shared/%s'; grant ops a | put shared/team-1.sh", caller, written)
			expectACLs(t, "diff --base HEAD "+changedRepository(t, base, "grant ops '*' >shared/team-1.sh")+"/kafka", 2, "team-1.sh")
		}
	}
}

func TestHarmlessChangesBesideKafkaUsersPass(t *testing.T) {
	t.Parallel()
	const (
		topic  = `printf 'apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaTopic\nmetadata: {name: t}\n' >topic.yaml`
		users  = "cluster >k.yaml; table ann:a >a.csv; user shop orders >shop.yaml; "
		script = users + `printf 'kubectl apply -f $(dirname $0)/shop.yaml\nsleep 10\n' >up.sh`
	)
	for _, test := range []struct {
		base, change string
		status       int
	}{
		{users + "sed -i 's/cluster: main/cluster: old/' shop.yaml", topic, 0},
		{users + `sed -i 's|name: shop,|& annotations: {strimzi.io/pause-reconciliation: "true"},|' shop.yaml`, topic, 0},
		{script, "sed -i s/10/20/ up.sh", 0},
		{script + `; sed -i 's/$(dirname $0)/$D/; 1i D=$(cd "$(dirname "$0")" && pwd)' up.sh`, "sed -i s/10/20/ up.sh", 0},
		{script + `; sed -i 's/$(dirname $0)/$D/; 1i D=$(cat 10.txt)' up.sh`, "sed -i s/10/20/ up.sh", 2},
		{script, "sed -i s/apply/delete/ up.sh", 2},
		{script, "sed -i 's|)/shop|)/../shop|' up.sh", 2},
	} {
		expectACLs(t, "diff --base HEAD "+changedRepository(t, test.base, test.change), test.status)
	}
}

func TestLintOfAChangeDoesNotPassOnAnAssumedVersion(t *testing.T) {
	t.Parallel()
	dir := changedRepository(t, "table shop:a | sed 's/\\*$/10.0.0.2/' >a.csv", "sed -i 's|10.0.0.2|&/31|' a.csv")
	expectACLs(t, "lint --base HEAD "+dir, 2, "--kafka-version")
	expectACLs(t, "lint --base HEAD --kafka-version 4.4 "+dir, 0)
	expectACLs(t, "lint --base HEAD --kafka-version 4.1 "+dir, 1)
}
