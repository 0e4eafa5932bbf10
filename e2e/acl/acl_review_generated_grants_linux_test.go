package acl

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// repoGrant allows one operation on a topic. No grant of a cluster covers another, and no super user has one, so each
// decides something.
type repoGrant struct{ user, operation, topic string }

var (
	repoShopGrant = repoGrant{"shop", "Write", "orders"} // every cluster has it
	repoDevGrant  = repoGrant{"shop", "All", "*"}        // only dev has it
	repoNewGrant  = repoGrant{"intern", "Read", "salaries"}
)

func drawRepoGrants(r *rand.Rand) []repoGrant {
	grants := []repoGrant{repoShopGrant}
	for _, user := range []string{"billing", "audit", "search"}[:1+r.IntN(3)] {
		topic := harness.Pick(r, "invoices", "refunds", "events.v1")
		grants = append(grants, repoGrant{user, harness.Pick(r, "Read", "Write", "Describe"), topic})
	}
	return grants
}

func withGrant(grants []repoGrant, more repoGrant) []repoGrant {
	return append(slices.Clone(grants), more)
}

// grantFormat is a way to write grants into a file.
type grantFormat struct {
	render      func([]repoGrant) string
	reformat    func(string) string // returns the same content in another form
	hasComments bool
}

var (
	csvFormat = grantFormat{
		render:   renderCSV,
		reformat: func(text string) string { return strings.ReplaceAll(text, "\n", "\r\n") },
	}
	listingFormat = grantFormat{render: renderListing, reformat: func(text string) string { return text + "\n" }}
)

func renderCSV(grants []repoGrant) string {
	var text strings.Builder
	text.WriteString("KafkaPrincipal,ResourceType,PatternType,ResourceName,Operation,PermissionType,Host\n")
	for _, a := range grants {
		fmt.Fprintf(&text, "User:%s,Topic,LITERAL,%s,%s,Allow,*\n", a.user, a.topic, a.operation)
	}
	return text.String()
}

func renderListing(grants []repoGrant) string {
	var text strings.Builder
	for _, a := range grants {
		fmt.Fprintf(&text, "Current ACLs for resource `ResourcePattern(resourceType=TOPIC, name=%s, "+
			"patternType=LITERAL)`: \n \t(principal=User:%s, host=*, operation=%s, permissionType=ALLOW) \n\n",
			a.topic, a.user, strings.ToUpper(a.operation))
	}
	return text.String()
}

func (g *aclRepo) writeTables(e repoEnv) {
	g.commands = append(g.commands, "import-acls --cluster "+e.name+" "+e.file("acls/*.csv"))
	g.writeGrantDirectory(e, e.file("acls"), ".csv", csvFormat)
	g.maybeWriteProperties(e)
}

func (g *aclRepo) writeListing(e repoEnv) {
	g.commands = append(g.commands, "import-acls --cluster "+e.name+" "+e.file("acls.txt"))
	g.writeGrants(e, g.maybeLink(e, e.file("acls.txt")), listingFormat, g.grants)
	g.maybeWriteProperties(e)
}

// writeGrants writes a file whose grants are all applied, and offers the edits of it.
func (g *aclRepo) writeGrants(e repoEnv, name string, format grantFormat, grants []repoGrant) {
	hasShop := grants[0] == repoShopGrant
	if !e.isProd() {
		if hasShop {
			grants = withGrant(grants, repoDevGrant)
		}
		g.files.write(name, format.render(grants))
		return
	}
	g.files.write(name, format.render(grants))
	rewrite := func(changed []repoGrant) func(repoTree) {
		return func(t repoTree) { t.write(name, format.render(changed)) }
	}
	withFirst := func(first repoGrant) []repoGrant { return append([]repoGrant{first}, grants[1:]...) }
	first := grants[0]

	added := repoChange{kind: "grant added", apply: rewrite(withGrant(grants, repoNewGrant))}
	g.harmful = append(g.harmful, added)
	g.safeGrants = append(g.safeGrants, added)
	g.offer(e, "grant widened", rewrite(withFirst(repoGrant{first.user, first.operation, "*"})))
	g.offer(e, "grant widened", rewrite(withFirst(repoGrant{first.user, "All", first.topic})))
	if hasShop {
		removal := "grant removed"
		if g.devDir != "" {
			removal = "grant removed that dev has"
			g.offer(e, "grant promoted from dev", rewrite(withGrant(grants, repoDevGrant)))
		}
		g.offerDenial(e, removal, "shop", rewrite(withFirst(repoGrant{"shop", "Describe", "orders"})))
		if len(grants) > 1 {
			g.offerDenial(e, removal, "shop", rewrite(grants[1:]))
		}
	}

	g.offerTwin("reformatting", func(t repoTree) { t.write(name, format.reformat(t.get(name).text)) })
	if format.hasComments {
		g.offerComment(name)
	}
	if len(grants) > 1 {
		reversed := slices.Clone(grants)
		slices.Reverse(reversed)
		g.offerTwin("reordering", rewrite(reversed))
	}
}

func (g *aclRepo) offerComment(name string) {
	g.offerTwin("comment", func(t repoTree) { t.appendTo(name, "# Ask the platform team before you edit this.\n") })
}

// writeGrantDirectory writes a directory of which exactly the files with the extension are applied. It offers new,
// deleted and moved files, and returns where the directory's content is and the file with the grant of shop.
func (g *aclRepo) writeGrantDirectory(e repoEnv, dir, extension string, format grantFormat) (realDir, shop string) {
	realDir = g.maybeLink(e, dir)
	in := func(name string) string { return path.Join(realDir, name+extension) }
	entry := in("shop")
	shop = entry
	if realDir == dir {
		shop = g.maybeLink(e, entry)
	}
	if e.oneIn(2) {
		g.writeGrants(e, shop, format, g.grants[:1])
		g.writeGrants(e, in("others"), format, g.grants[1:])
	} else {
		g.writeGrants(e, shop, format, g.grants)
	}

	newText := format.render([]repoGrant{repoNewGrant})
	g.offer(e, "file added", func(t repoTree) { t.write(in("intern"), newText) })
	g.offerDenial(e, "file deleted", "shop", func(t repoTree) { delete(t, entry) })
	for _, suffix := range []string{".off", ".bak", ".disabled"} {
		g.offerDenial(e, "file renamed", "shop", func(t repoTree) { t.move(entry, entry+suffix) })
	}
	for _, archive := range []string{e.file("archive"), path.Join(realDir, "archive")} {
		archived := path.Join(archive, path.Base(entry))
		g.offerDenial(e, "file moved to archive", "shop", func(t repoTree) { t.move(entry, archived) })
	}
	if e.oneIn(5) {
		example := in("intern") + ".example"
		g.files.write(example, newText)
		g.offer(e, "example renamed", func(t repoTree) { t.move(example, in("intern")) })
	}
	if shop != entry && e.oneIn(2) {
		wide := e.sharedFile("wide" + extension)
		g.files.write(wide, format.render(withGrant(g.grants, repoDevGrant)))
		g.offer(e, "link redirected", func(t repoTree) { t.link(entry, wide) })
	}
	g.offerMoveFromDev(e, in("tester"), format.render([]repoGrant{{"tester", "All", "payments"}}))
	return realDir, shop
}

// offerMoveFromDev gives dev a file that prod lacks. It can move only if its text does not name its cluster.
func (g *aclRepo) offerMoveFromDev(e repoEnv, name, text string) {
	if !e.isProd() {
		g.files.write(name, text)
		return
	}
	inDev := strings.Replace(name, "prod/", "dev/", 1)
	if g.devDir != "" && g.files[inDev].text == text {
		g.offer(e, "file moved from dev to prod", func(t repoTree) { t.move(inDev, name) })
	}
}

// offerTopicChange offers to change the topic orders in a file from which the grant of shop takes it.
func (g *aclRepo) offerTopicChange(e repoEnv, kind, name string) {
	g.offerDenial(e, kind, "shop", func(t repoTree) { t.replace(name, "orders", "payments") })
	if strings.Contains(g.files.get(name).text, `"orders"`) {
		g.offer(e, kind, func(t repoTree) { t.replace(name, `"orders"`, `"*"`) })
	}
}
