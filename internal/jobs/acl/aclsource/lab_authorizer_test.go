//go:build linux

package aclsource_test

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/jobs/acl/aclsource"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

func TestACLsAreRefusedOnlyIfAClusterCannotCreateThem(t *testing.T) {
	const (
		acl        = `{"principal": "User:alice", "operation": "READ", "resource": "Topic:t"}`
		acls       = "acls: [" + acl + "]\n"
		config     = "config: {authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer}"
		proxies    = "brokers: 2\nengine: kafka\n"
		twoBrokers = "nodes: {a: {kind: broker, " + config + "}, b: {kind: broker}}"
		aclFile    = "KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n" +
			"User:alice,Topic,LITERAL,t,Read,Allow,*\n"
	)
	for name, c := range map[string]struct{ text, place string }{
		"one broker":              {acls + "nodes: {b: {kind: broker}}", "lab.yaml:2: "},
		"Kafka":                   {acls + "nodes: {k: {kind: kafka}}", "lab.yaml:2: "},
		"a cluster":               {acls + "brokers: 3", "lab.yaml:2: "},
		"an ACL file":             {"acl-file: side\nbrokers: 1", "side:2: "},
		"a second cluster":        {acls + twoBrokers, "lab.yaml:2: "},
		"only behind the proxies": {acls + proxies + "defaults: {kafka: {" + config + "}}", "lab.yaml:2: "},
		"only on the proxies":     {acls + proxies + "defaults: {broker: {" + config + "}}", ""},
		"on the first broker":     {acls + "brokers: 2\nnodes: {broker1: {" + config + "}}", ""},
		"no ACLs":                 {"brokers: 1", ""},
		"only omitted ACLs":       {"omitted-" + acls + "brokers: 1", ""},
	} {
		tree(t, "lab.yaml", "name: x\n"+c.text, "side", aclFile)
		lab, err := topology.Load("lab.yaml")
		if err != nil {
			t.Fatal(err)
		}
		_, err = aclsource.CheckLab(lab)
		if (err != nil) != (c.place != "") {
			t.Errorf("%s: CheckLab = %v, want refused: %t", name, err, c.place != "")
		}
		for _, want := range []string{c.place, "authorizer.class.name"} {
			if err != nil && !strings.Contains(err.Error(), want) {
				t.Errorf("%s: CheckLab = %v, want an error with %q", name, err, want)
			}
		}
	}
}
