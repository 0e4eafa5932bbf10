package acl

import (
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

func (g *aclRepo) writeCompose(e repoEnv) {
	name := e.file(harness.Pick(e.rand, "compose.yaml", "docker-compose.yml"))
	g.commands = append(g.commands, "docker compose -f "+name+" up # on the host of "+e.name)
	start := "services:\n  kafka:\n    image: apache/kafka:4.1.0\n" + g.drawComposeSettings(e, name) +
		"  init:\n    image: apache/kafka:4.1.0\n    depends_on: [kafka]\n"
	if e.oneIn(3) {
		g.writeGrants(e, name, inlineComposeFormat(start), g.grants)
		return
	}

	script := harness.Pick(e.rand, e.file("acls.sh"), e.file("scripts/acls.sh"), e.file("scripts/acls.sh"),
		e.file(".docker/acls.sh"), e.sharedFile("acls.sh"))
	g.uses(e, script)
	if strings.Contains(script, ".docker/") {
		g.unread = true // no ACLs are taken from hidden directories
	}
	source := relativePath(e.dir, script)
	if !strings.HasPrefix(source, "../") {
		source = "./" + source
	}
	mount := harness.Pick(e.rand,
		"      - "+source+":/init/acls.sh:ro\n",
		"      - type: bind\n        source: "+source+"\n        target: /init/acls.sh\n")
	const command = "    command: [bash, /init/acls.sh]\n"
	g.files.write(name, start+"    environment:\n      TOPIC: \"orders\"\n    volumes:\n"+mount+command)
	g.offerDenial(e, "script no longer run", "shop", func(t repoTree) {
		t.replace(name, command, "    command: [sleep, infinity]\n")
	})

	const server = "kafka:9092"
	head := scriptStart
	grants := g.grants
	if e.oneIn(2) {
		head += grantCommand(server, "User:shop", "Write", `"$TOPIC"`)
		grants = grants[1:]
		g.offerTopicChange(e, "container's variable", name)
	}
	format := scriptFormat(func(grants []repoGrant) string { return head + grantCommands(server, grants) })
	g.writeGrants(e, script, format, grants)
	g.offerOtherServer(e, "bootstrap server", script, server)
}

// inlineComposeFormat has the grants in the command of the last service.
func inlineComposeFormat(start string) grantFormat {
	const indent = "        "
	return grantFormat{
		render: func(grants []repoGrant) string {
			commands := strings.TrimSuffix(grantCommands("kafka:9092", grants), "\n")
			return start + "    command:\n      - bash\n      - -c\n      - |\n" +
				indent + strings.ReplaceAll(commands, "\n", "\n"+indent) + "\n"
		},
		reformat:    func(text string) string { return strings.Replace(text, " [kafka]", "\n      - kafka", 1) },
		hasComments: true,
	}
}

// drawComposeSettings returns the keys that give the broker its settings, and writes the files that they name.
func (g *aclRepo) drawComposeSettings(e repoEnv, compose string) string {
	environment := "    environment:\n" + repoBrokerSettings.variables("      %s: '%s'\n")
	switch e.rand.IntN(3) {
	case 0:
		g.offerSettings(e, compose)
		return environment
	case 1:
		dotEnv := e.file(".env")
		g.files.write(dotEnv, "SUPER_USERS=User:admin\n")
		g.offer(e, "super user in .env", func(t repoTree) { t.replace(dotEnv, "admin", "admin;User:billing") })
		return strings.Replace(environment, "User:admin", "${SUPER_USERS}", 1)
	default:
		file := harness.Pick(e.rand, e.file("kafka.env"), e.sharedFile("kafka.env"))
		g.files.write(file, repoBrokerSettings.variables("%s=%s\n"))
		g.offerSettings(e, file)
		return "    env_file:" + harness.Pick(e.rand, " ", "\n      - ") + relativePath(e.dir, file) + "\n"
	}
}
