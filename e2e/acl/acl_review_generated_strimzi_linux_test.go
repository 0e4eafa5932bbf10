package acl

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const strimziKafka = `apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata:
  name: main
spec:
  kafka:
    version: 4.1.0
    listeners:
      - name: scram
        port: 9093
        type: internal
        tls: true
        authentication: {type: scram-sha-512}
    authorization:
      type: simple
      superUsers: [admin, ops]
  entityOperator:
    userOperator: {}
`

const strimziAuthentication = "  authentication: {type: scram-sha-512}\n"

var strimziFormat = grantFormat{
	render: renderKafkaUsers,
	reformat: func(text string) string {
		return strings.ReplaceAll(text, strimziAuthentication, "  authentication:\n    type: scram-sha-512\n")
	},
	hasComments: true,
}

func kafkaUserLogin(user string) string {
	return "apiVersion: kafka.strimzi.io/v1beta2\nkind: KafkaUser\nmetadata:\n  name: " + user +
		"\n  labels:\n    strimzi.io/cluster: main\nspec:\n" + strimziAuthentication
}

func renderKafkaUsers(grants []repoGrant) string {
	var users, documents []string
	for _, a := range grants {
		i := slices.Index(users, a.user)
		if i < 0 {
			i = len(users)
			users = append(users, a.user)
			documents = append(documents, kafkaUserLogin(a.user)+"  authorization:\n    type: simple\n    acls:\n")
		}
		documents[i] += fmt.Sprintf("      - resource:\n          type: topic\n          name: %q\n"+
			"          patternType: literal\n        operations: [%s]\n", a.topic, a.operation)
	}
	return strings.Join(documents, "---\n")
}

func (g *aclRepo) writeKafkaResource(e repoEnv, name string) {
	g.files.write(name, strimziKafka)
	g.offer(e, "super user", func(t repoTree) { t.replace(name, "[admin, ops]", "[admin, ops, billing]") })
	g.offer(e, "access setting", func(t repoTree) {
		t.replace(name, "    authorization:\n      type: simple\n      superUsers: [admin, ops]\n", "")
	})
	g.offer(e, "access setting", func(t repoTree) {
		t.replace(name, "        authentication: {type: scram-sha-512}\n", "")
	})
}

func (g *aclRepo) writeStrimzi(e repoEnv) {
	g.commands = append(g.commands, fmt.Sprintf("kubectl --context %s apply --prune --all -f %s -f %s",
		e.name, e.file("kafka.yaml"), e.file("users/")))
	g.writeKafkaResource(e, g.maybeLink(e, e.file("kafka.yaml")))
	dir, shop := g.writeGrantDirectory(e, e.file("users"), ".yaml", strimziFormat)
	g.definesShopTwice(e)
	g.offer(e, "login added", func(t repoTree) { t.write(path.Join(dir, "eve.yaml"), kafkaUserLogin("eve")) })
	g.offerDenial(e, "login removed", "shop", func(t repoTree) { t.replace(shop, strimziAuthentication, "") })

	// A super user's ACLs decide nothing, but the resource creates the password.
	ops := path.Join(dir, "ops.yaml")
	text := harness.Pick(e.rand, kafkaUserLogin("ops"), renderKafkaUsers([]repoGrant{{"ops", "Read", "orders"}}))
	hasOps := e.oneIn(2)
	if hasOps || !e.isProd() {
		g.files.write(ops, text)
		g.offerDenial(e, "super user's login removed", "ops", func(t repoTree) { delete(t, ops) })
	} else {
		g.offer(e, "super user's login added", func(t repoTree) { t.write(ops, text) })
	}
}

// definesShopTwice records that of two KafkaUsers with one name and different ACLs, only the first is read.
func (g *aclRepo) definesShopTwice(e repoEnv) {
	if e.isProd() && g.reviewsTwoClusters() {
		g.unread = true
	}
}

func kustomization(resources ...string) string {
	return "apiVersion: kustomize.config.k8s.io/v1beta1\nkind: Kustomization\nresources:\n  - " +
		strings.Join(resources, "\n  - ") + "\n"
}

func kustomizePatch(kind, name, operation string) string {
	return fmt.Sprintf("  - target: {kind: %s, name: %s}\n    patch: |-\n      - %s\n", kind, name, operation)
}

// writeKustomize puts shop into the overlay. The other users are in the base, or in a directory that the base names.
func (g *aclRepo) writeKustomize(e repoEnv) {
	g.commands = append(g.commands, "kubectl --context "+e.name+" apply --prune --all -k "+e.dir)
	base := path.Join(g.home, "base")
	common := harness.Pick(e.rand, base, base, "shared/users")
	g.uses(e, common)
	g.writeKafkaResource(e, path.Join(base, "kafka.yaml"))
	g.writeGrants(e, path.Join(common, "users.yaml"), strimziFormat, g.grants[1:])
	if common == base {
		g.files.write(path.Join(base, "kustomization.yaml"), kustomization("kafka.yaml", "users.yaml"))
	} else {
		g.files.write(path.Join(base, "kustomization.yaml"), kustomization("kafka.yaml", relativePath(base, common)))
		g.files.write(path.Join(common, "kustomization.yaml"), kustomization("users.yaml"))
	}

	g.definesShopTwice(e)
	overlay := e.file("kustomization.yaml")
	g.writeGrants(e, e.file("shop.yaml"), strimziFormat, g.grants[:1])
	g.files.write(overlay, kustomization("../../base", "shop.yaml"))
	g.offerDenial(e, "kustomization's resources", "shop", func(t repoTree) { t.replace(overlay, "  - shop.yaml\n", "") })

	patches := "patches:\n"
	if e.oneIn(3) {
		g.unread = true
		g.files.appendTo(overlay, patches+kustomizePatch("KafkaUser", "billing", "{op: add, "+
			`path: /spec/authorization/acls/-, value: {resource: {type: topic, name: "ledger"}, operations: [Read]}}`))
		g.offer(e, "kustomization's patch", func(t repoTree) { t.replace(overlay, `"ledger"`, `"*"`) })
		patches = ""
	}
	patches += kustomizePatch("Kafka", "main", "{op: remove, path: /spec/kafka/authorization}")
	g.offer(e, "kustomization's patch", func(t repoTree) { t.appendTo(overlay, patches) })
}
