package acl

import (
	"fmt"
	"path"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

const scriptStart = "#!/bin/bash\nset -euo pipefail\n"

func grantCommand(server, user, operation, topic string) string {
	return fmt.Sprintf("kafka-acls.sh --bootstrap-server %s --add --allow-principal %s --operation %s --topic %s\n",
		server, user, operation, topic)
}

func grantCommands(server string, grants []repoGrant) string {
	var text strings.Builder
	for _, a := range grants {
		text.WriteString(grantCommand(server, "User:"+a.user, a.operation, "'"+a.topic+"'"))
	}
	return text.String()
}

func scriptFormat(render func([]repoGrant) string) grantFormat {
	return grantFormat{
		render:      render,
		reformat:    func(text string) string { return strings.ReplaceAll(text, " --add ", " \\\n  --add ") },
		hasComments: true,
	}
}

// drawServer returns an address of the environment's cluster. Scripts for localhost run on a broker of that cluster.
func (g *aclRepo) drawServer(e repoEnv) string {
	if e.oneIn(2) {
		return "localhost:9092"
	}
	if g.reviewsTwoClusters() {
		g.unread = true // a file for another cluster is not read
	}
	return "kafka-" + e.name + ":9092"
}

func (g *aclRepo) offerOtherServer(e repoEnv, kind, name, server string) {
	g.offerDenial(e, kind, "shop", func(t repoTree) {
		t.write(name, strings.ReplaceAll(t.get(name).text, server, "kafka-staging:9092"))
	})
}

func (g *aclRepo) writeScripts(e repoEnv) {
	g.commands = append(g.commands,
		"for f in "+e.file("acls/*.sh")+`; do if [ -x "$f" ]; then "$f"; fi; done # on a broker of `+e.name)
	server := g.drawServer(e)
	format := scriptFormat(func(grants []repoGrant) string { return scriptStart + grantCommands(server, grants) })
	dir, shop := g.writeGrantDirectory(e, e.file("acls"), ".sh", format)
	g.offerOtherServer(e, "bootstrap server", shop, server)
	g.offerDenial(e, "execute bit", "shop", func(t repoTree) { t[shop] = repoFile{text: t.get(shop).text} })
	if e.oneIn(4) {
		dormant := path.Join(dir, "emergency.sh")
		text := format.render([]repoGrant{{"oncall", "All", "*"}})
		g.files[dormant] = repoFile{text: text}
		g.offer(e, "execute bit", func(t repoTree) { t[dormant] = repoFile{text: text, executable: true} })
	}
	g.maybeWriteProperties(e)
}

func (g *aclRepo) writeScriptWithVariables(e repoEnv) {
	g.commands = append(g.commands, e.file("acls.sh")+" # on a broker of "+e.name)
	server := g.drawServer(e)
	assignment := fmt.Sprintf(harness.Pick(e.rand, "SERVER=%s\n", "SERVER=\"${SERVER:-%s}\"\n", "export SERVER=%s\n"), server)
	format := scriptFormat(func(grants []repoGrant) string {
		var text strings.Builder
		text.WriteString(scriptStart + assignment)
		text.WriteString("grant() {\n  " + grantCommand(`"$SERVER"`, `"User:$1"`, `"$2"`, `"$3"`) + "}\n")
		for _, a := range grants {
			fmt.Fprintf(&text, "TOPIC=%q\ngrant %s %s \"$TOPIC\"\n", a.topic, a.user, a.operation)
		}
		return text.String()
	})
	name := g.maybeLink(e, e.file("acls.sh"))
	g.writeGrants(e, name, format, g.grants)
	g.offerOtherServer(e, "bootstrap server in a variable", name, server)
	g.maybeWriteProperties(e)
}

// writeSourcingScript takes the topic and the server from another file, which may take them from a third.
func (g *aclRepo) writeSourcingScript(e repoEnv) {
	g.unread = true
	g.commands = append(g.commands, "(cd "+e.dir+" && ./shop.sh && ./others.sh) # on a broker of "+e.name)
	server := g.drawServer(e)
	variables := harness.Pick(e.rand, e.file("vars.sh"), e.file("kafka.env"), e.sharedFile("vars.sh"))
	g.files.write(variables, "SERVER="+server+"\nTOPIC=\"orders\"\n")
	sourced := variables
	if e.oneIn(3) {
		sourced = path.Join("lib", e.name, "common.sh")
		g.files.write(sourced,
			`source "$(dirname "${BASH_SOURCE[0]}")/`+relativePath(path.Dir(sourced), variables)+"\"\n")
	}
	source := harness.Pick(e.rand, "source %s\n", ". ./%s\n", "source \"$(dirname \"$0\")/%s\"\n",
		"HERE=$(cd \"$(dirname \"$0\")\" && pwd)\nsource \"$HERE/%s\"\n")
	g.files.write(e.file("shop.sh"), scriptStart+fmt.Sprintf(source, relativePath(e.dir, sourced))+
		grantCommand(`"$SERVER"`, "User:shop", "Write", `"$TOPIC"`))
	g.offerTopicChange(e, "sourced variable", variables)
	g.offerOtherServer(e, "bootstrap server in a variable", variables, server)

	others := scriptFormat(func(grants []repoGrant) string { return scriptStart + grantCommands(server, grants) })
	g.writeGrants(e, e.file("others.sh"), others, g.grants[1:])
}

func (g *aclRepo) writeScriptForTwoClusters(e repoEnv) {
	g.unread = true
	const dev, prod = "kafka-dev:9092", "kafka-prod:9092"
	name := e.file("acls.sh")
	g.commands = append(g.commands, name)
	forDev := scriptStart + grantCommands(dev, withGrant(g.grants, repoDevGrant))
	format := scriptFormat(func(grants []repoGrant) string { return forDev + grantCommands(prod, grants) })
	g.writeGrants(e, name, format, g.grants)
	wide := []repoGrant{repoDevGrant}
	g.offer(e, "grant promoted from dev", func(t repoTree) { t.appendTo(name, grantCommands(prod, wide)) })
	g.offer(e, "bootstrap server", func(t repoTree) {
		t.replace(name, grantCommands(dev, wide), grantCommands(prod, wide))
	})
}
