package acl

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// repoChangeKinds are the kinds of harmful change, which seeds take in turn.
var repoChangeKinds = []string{
	"grant added", "grant widened", "grant removed", "grant removed that dev has", "grant promoted from dev",
	"file added", "file deleted", "file renamed", "file moved to archive", "file moved from dev to prod",
	"example renamed", "link redirected", "execute bit", "script no longer run",
	"bootstrap server", "bootstrap server in a variable", "sourced variable", "container's variable",
	"access setting", "super user", "super user in .env",
	"login added", "login removed", "super user's login added", "super user's login removed",
	"kustomization's resources", "kustomization's patch", "template or program", "Helm values", "Terraform values",
	"Ansible variables", "program's data", "placeholder's variable", "workflow's variable",
}

// reviewForm says where the change is when brokerlab runs.
type reviewForm string

const (
	inWorkTree  reviewForm = "work tree"
	inIndex     reviewForm = "staged"
	inCommit    reviewForm = "committed"
	inTwoCopies reviewForm = "two copies"
)

// reviewedChange is a version of a repository after one change.
type reviewedChange struct {
	kind  string
	files repoTree
	log   string // the authorizer's log for --log, if there is one
}

// reviewCase is a repository with a harmful change and its harmless twin.
type reviewCase struct {
	seed          uint64
	repo          *aclRepo
	form          reviewForm
	harmful, twin reviewedChange
}

func drawReviewCase(seed uint64) reviewCase {
	r := rand.New(rand.NewPCG(seed, 0))
	repo, harmful := drawRepoFor(r, repoChangeKinds[seed%uint64(len(repoChangeKinds))])
	c := reviewCase{seed: seed, repo: repo}
	c.harmful = repo.after(harmful)
	c.twin = repo.after(pickByKind(r, repo.harmless))

	if harmful.denies != "" && r.IntN(3) == 0 {
		c.harmful.log = produceLog(harmful.denies)
		if len(repo.safeGrants) > 0 && !repo.reviewsTwoClusters() {
			c.twin = repo.after(harness.Pick(r, repo.safeGrants...))
			c.twin.log = c.harmful.log
		}
	}

	c.form = harness.Pick(r, inWorkTree, inWorkTree, inIndex, inCommit, inTwoCopies)
	if !slices.ContainsFunc(c.harmful.files.changedPaths(repo.files), repo.isReviewed) {
		c.harmful.kind += ", outside"
		if c.form == inTwoCopies {
			c.form = inWorkTree // two copies of the directory would not hold the change
		}
	}
	return c
}

// drawRepoFor draws repositories until one allows a kind of change.
func drawRepoFor(r *rand.Rand, kind string) (*aclRepo, repoChange) {
	for range 100_000 {
		repo := drawACLRepo(r)
		for _, change := range repo.harmful {
			if !slices.Contains(repoChangeKinds, change.kind) {
				panic("repoChangeKinds lacks " + change.kind)
			}
		}
		if changes := changesOfKind(repo.harmful, kind); len(changes) > 0 {
			return repo, harness.Pick(r, changes...)
		}
	}
	panic("no layout offers " + kind)
}

func (g *aclRepo) after(change repoChange) reviewedChange {
	files := maps.Clone(g.files)
	change.apply(files)
	if maps.Equal(files, g.files) {
		panic(change.kind + " changed nothing in the layout " + g.layout.name)
	}
	return reviewedChange{kind: change.kind, files: files}
}

// produceLog returns the authorizer's log of a producer that starts and writes to orders.
func produceLog(user string) string {
	const line = "[2026-03-02 09:15:0%d,120] DEBUG Principal = User:%s is Allowed operation = %s from host = 10.20.30.7 " +
		"on resource = Topic:LITERAL:orders for request = %s with resourceRefCount = 1 based on rule %s " +
		"(kafka.authorizer.logger)\n"
	rule := "MatchingAcl(acl=StandardAcl[resourceType=TOPIC, resourceName=orders, patternType=LITERAL, " +
		"principal=User:shop, host=*, operation=WRITE, permissionType=ALLOW])"
	if user == "ops" {
		rule = "SuperUser"
	}
	return fmt.Sprintf(line, 0, user, "DESCRIBE", "Metadata", rule) + fmt.Sprintf(line, 1, user, "WRITE", "Produce", rule)
}
