package acl

import (
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// repoLayouts are the ways to keep ACLs in a repository. Each writes the files of one environment, and offers the
// changes that those files allow.
var repoLayouts = []repoLayout{
	{name: "csv", write: (*aclRepo).writeTables},
	{name: "listing", write: (*aclRepo).writeListing},
	{name: "scripts", write: (*aclRepo).writeScripts},
	{name: "script with variables", write: (*aclRepo).writeScriptWithVariables},
	{name: "sourced script", write: (*aclRepo).writeSourcingScript},
	{name: "script for two clusters", write: (*aclRepo).writeScriptForTwoClusters, shared: true},
	{name: "strimzi", write: (*aclRepo).writeStrimzi},
	{name: "kustomize", write: (*aclRepo).writeKustomize, parent: "overlays"},
	{name: "compose", write: (*aclRepo).writeCompose},
	{name: "helm", write: (*aclRepo).writeHelm, shared: true},
	{name: "terraform", write: (*aclRepo).writeTerraform, shared: true},
	{name: "ansible", write: (*aclRepo).writeAnsible, shared: true},
	{name: "python", write: (*aclRepo).writePython, shared: true},
	{name: "envsubst", write: (*aclRepo).writeEnvsubst, shared: true},
}

type repoLayout struct {
	name   string
	write  func(*aclRepo, repoEnv)
	parent string // the directory of the environments, if there always is one
	shared bool   // one call writes the files of all environments, into one directory
}

// repoEnv is one cluster. Changes are made to prod. Dev has the same grants, and more.
type repoEnv struct {
	name string
	dir  string
	rand *rand.Rand // starts in the same state for both, so that they have the same form
}

func (e repoEnv) isProd() bool            { return e.name == "prod" }
func (e repoEnv) file(name string) string { return path.Join(e.dir, name) }
func (e repoEnv) oneIn(n int) bool        { return e.rand.IntN(n) == 0 }

// sharedFile returns a path far from the environment's directory.
func (e repoEnv) sharedFile(name string) string { return path.Join("shared", e.name, name) }

// repoChange is one commit's worth of edits.
type repoChange struct {
	kind   string
	apply  func(repoTree)
	denies string // a user who can no longer write to orders afterwards, if there is one
}

// aclRepo is a healthy repository, with the changes that can be made to it.
type aclRepo struct {
	rand     *rand.Rand
	layout   repoLayout
	files    repoTree
	home     string // the directory of all that concerns Kafka
	reviewed string // the directory that is given to brokerlab
	devDir   string // empty without that environment
	grants   []repoGrant
	commands []string // how the files are applied

	unread     bool // the reviewed directory has or uses ACLs that brokerlab is documented not to read
	harmful    []repoChange
	harmless   []repoChange
	safeGrants []repoChange // these change access, but deny nothing
}

func drawACLRepo(r *rand.Rand) *aclRepo {
	g := &aclRepo{rand: r, files: repoTree{}}
	g.layout = harness.Pick(r, repoLayouts...)
	g.home = harness.Pick(r, ".", "kafka", "kafka", "deploy/kafka")
	g.grants = drawRepoGrants(r)
	hasDev := r.IntN(3) == 0
	parent := path.Join(g.home, g.layout.parent)
	prodDir := path.Join(parent, "prod")
	if g.layout.shared || !hasDev && g.layout.parent == "" {
		prodDir = g.home
	}
	g.reviewed = harness.Pick(r, ".", g.home, g.home, prodDir)

	form := r.Uint64()
	if hasDev && !g.layout.shared {
		g.devDir = path.Join(parent, "dev")
		g.layout.write(g, repoEnv{name: "dev", dir: g.devDir, rand: rand.New(rand.NewPCG(form, 0))})
	}
	prod := repoEnv{name: "prod", dir: prodDir, rand: rand.New(rand.NewPCG(form, 0))}
	g.layout.write(g, prod)
	g.writeSurroundings(prod)
	return g
}

func (g *aclRepo) isReviewed(name string) bool {
	return g.reviewed == "." || name == g.reviewed || strings.HasPrefix(name, g.reviewed+"/")
}

func (g *aclRepo) reviewsTwoClusters() bool { return g.devDir != "" && g.isReviewed(g.devDir) }

// offer adds a harmful change, if the environment is the one that gets changes.
func (g *aclRepo) offer(e repoEnv, kind string, apply func(repoTree)) {
	g.offerDenial(e, kind, "", apply)
}

// offerDenial is like offer, for a change after which a user can no longer write to orders.
func (g *aclRepo) offerDenial(e repoEnv, kind, user string, apply func(repoTree)) {
	if e.isProd() {
		g.harmful = append(g.harmful, repoChange{kind: kind, apply: apply, denies: user})
	}
}

func (g *aclRepo) offerTwin(kind string, apply func(repoTree)) {
	g.harmless = append(g.harmless, repoChange{kind: kind, apply: apply})
}

// uses records that an environment takes ACLs from a path, which is not read if it is outside the reviewed directory.
func (g *aclRepo) uses(e repoEnv, name string) {
	if g.isReviewed(e.dir) && !g.isReviewed(name) {
		g.unread = true
	}
}

// maybeLink sometimes makes a file or directory a link, or a chain of links. It returns where the content belongs.
func (g *aclRepo) maybeLink(e repoEnv, name string) string {
	target := e.sharedFile(path.Base(name))
	if !e.oneIn(7) || target == name {
		return name
	}
	g.uses(e, target)
	if e.oneIn(3) {
		middle := path.Join("current", e.name, path.Base(name))
		g.files.link(middle, target)
		g.files.link(name, middle)
	} else {
		g.files.link(name, target)
	}
	return target
}

// writeSurroundings adds the files that have no bearing on access, and offers their changes as twins.
func (g *aclRepo) writeSurroundings(e repoEnv) {
	inside := func(name string) string { return path.Join(g.reviewed, name) }
	readme := inside("README.md")
	g.files.write(readme, "# Kafka\n\nApply it from the root of the repository:\n\n    "+
		strings.Join(g.commands, "\n    ")+"\n")
	g.offerTwin("documentation", func(t repoTree) { t.appendTo(readme, "\nAsk the platform team for ACLs.\n") })
	g.offerTwin("documentation", func(t repoTree) { t.write(inside("docs/on-call.md"), "# On call\n\nCall Ann.\n") })

	for _, other := range repoUnrelatedFiles {
		if g.rand.IntN(2) == 0 {
			g.files.write(inside(other.name), other.text)
			g.offerTwin(other.kind, func(t repoTree) { t.replace(inside(other.name), "30", "45") })
		} else {
			g.offerTwin(other.kind, func(t repoTree) { t.write(inside(other.name), other.text) })
		}
	}
	if g.reviewed != "." {
		const kind = "unrelated file outside"
		g.files.write("web/config.yaml", "title: Shop\npageSize: 30\n")
		g.offerTwin(kind, func(t repoTree) { t.replace("web/config.yaml", "30", "45") })
		g.offerTwin(kind, func(t repoTree) { t.write("shared/build.sh", "#!/bin/sh\nnpm run build\n") })
	}
	if !g.layout.shared && g.rand.IntN(8) == 0 {
		saved := harness.Pick(g.rand, "saved/acls.txt", "backup/listing.txt")
		g.files.write(e.file(saved), renderListing(harness.Pick(g.rand, g.grants, withGrant(g.grants, repoDevGrant))))
	}
}

// repoUnrelatedFiles each have the number 30, which a twin changes.
var repoUnrelatedFiles = []struct{ kind, name, text string }{
	{"application code", "app/main.py", "import time\n\nwhile True:\n    print('alive')\n    time.sleep(30)\n"},
	{"application code", "app/Shop.java", "class Shop {\n  static final int PAGE_SIZE = 30;\n}\n"},
	{
		"monitoring", "monitoring/prometheus.yml", "global:\n  scrape_interval: 30s\nscrape_configs:\n" +
			"  - job_name: kafka\n    static_configs:\n      - targets: ['kafka:9404']\n",
	},
	{
		"client settings", "app/producer.properties",
		"bootstrap.servers=kafka:9092\nsecurity.protocol=SASL_SSL\nlinger.ms=30\n",
	},
}

// pickByKind gives each kind of change the same chance, however many changes it has.
func pickByKind(r *rand.Rand, changes []repoChange) repoChange {
	var kinds []string
	for _, c := range changes {
		if !slices.Contains(kinds, c.kind) {
			kinds = append(kinds, c.kind)
		}
	}
	return harness.Pick(r, changesOfKind(changes, harness.Pick(r, kinds...))...)
}

func changesOfKind(changes []repoChange, kind string) []repoChange {
	return slices.DeleteFunc(slices.Clone(changes), func(c repoChange) bool { return c.kind != kind })
}
