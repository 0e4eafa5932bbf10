package acl

import (
	"path"
	"strings"

	"github.com/brokerlab/brokerlab/e2e/internal/harness"
)

// In these layouts a tool makes the grant of shop from a template or a program, and from a file of values.

// drawDistraction returns YAML that makes a file of values look like the settings of a client or of monitoring.
func drawDistraction(e repoEnv) string {
	return harness.Pick(e.rand, "", "", "client:\n  security.protocol: SASL_SSL\n", "bootstrap.servers: kafka:9092\n",
		"sink:\n  connector.class: FileStreamSink\n", "alerts:\n  - alert: Lag\n    expr: kafka_lag > 100\n")
}

// writeTemplate writes the file that brokerlab cannot read, and sometimes a file beside it that it can read.
func (g *aclRepo) writeTemplate(e repoEnv, name, text, command string) {
	g.unread = true
	g.commands = append(g.commands, command)
	g.files.write(name, text)
	g.offerDenial(e, "template or program", "shop", func(t repoTree) { t.replace(name, "Write", "Describe") })
	if e.oneIn(3) {
		return
	}
	g.commands = append(g.commands, "import-acls --cluster prod "+e.file("legacy.csv"))
	g.writeGrants(e, e.file("legacy.csv"), csvFormat, g.grants[1:])
}

func (g *aclRepo) writeValues(e repoEnv, kind, name, text string) {
	name = g.maybeLink(e, name)
	g.files.write(name, text)
	g.offerTopicChange(e, kind, name)
}

func shopUserWithTopic(topic string) string {
	return strings.Replace(renderKafkaUsers([]repoGrant{repoShopGrant}), `"orders"`, topic, 1)
}

func (g *aclRepo) writeHelm(e repoEnv) {
	chart := e.file(harness.Pick(e.rand, ".", "chart"))
	defaults := path.Join(chart, "values.yaml")
	values := harness.Pick(e.rand, defaults, path.Join(chart, "values-prod.yaml"), e.file("env/prod.yaml"),
		e.file("services/logstash.yaml"), e.file("config/application.yaml"))
	g.files.write(path.Join(chart, "Chart.yaml"), "apiVersion: v2\nname: users\nversion: 1.0.0\n")
	if values != defaults {
		g.files.write(defaults, "topic: sandbox\n")
	}
	g.writeValues(e, "Helm values", values, "topic: \"orders\"\n"+drawDistraction(e))
	g.writeTemplate(e, path.Join(chart, "templates/user.yaml"), shopUserWithTopic("{{ .Values.topic | quote }}"),
		"helm upgrade users ./"+chart+" -f "+values)
}

func (g *aclRepo) writeTerraform(e repoEnv) {
	client := harness.Pick(e.rand, "", "client = { \"security.protocol\" = \"SASL_SSL\" }\n")
	topic := "local.topic"
	command := "terraform -chdir=" + e.dir + " apply"
	if e.oneIn(2) {
		g.writeValues(e, "Terraform values", e.file("locals.tf"), "locals {\ntopic = \"orders\"\n"+client+"}\n")
	} else {
		topic = "var.topic"
		values := harness.Pick(e.rand, "terraform.tfvars", "env/prod.tfvars")
		command += " -var-file=" + values
		g.files.write(e.file("variables.tf"), "variable \"topic\" {}\nvariable \"client\" { default = {} }\n")
		g.writeValues(e, "Terraform values", e.file(values), "topic = \"orders\"\n"+client)
	}
	name := e.file("main.tf")
	variables := ""
	if e.oneIn(3) {
		module := harness.Pick(e.rand, e.file("modules/acl"), "shared/modules/acl")
		g.files.write(name, "module \"shop\" {\n  source = \""+
			strings.Replace("./"+relativePath(e.dir, module), "./../", "../", 1)+"\"\n  topic  = "+topic+"\n}\n")
		name = path.Join(module, "main.tf")
		variables = "variable \"topic\" {}\n"
		topic = "var.topic"
	}
	g.writeTemplate(e, name, variables+`resource "kafka_acl" "shop" {
  resource_name       = `+topic+`
  resource_type       = "Topic"
  acl_principal       = "User:shop"
  acl_host            = "*"
  acl_operation       = "Write"
  acl_permission_type = "Allow"
}
`, command)
}

func (g *aclRepo) writeAnsible(e repoEnv) {
	values := harness.Pick(e.rand, "group_vars/all.yml", "group_vars/kafka/main.yml", "host_vars/kafka1.yml")
	g.files.write(e.file("hosts.ini"), "[kafka]\nkafka1\n")
	g.writeValues(e, "Ansible variables", e.file(values), "topic: \"orders\"\n"+drawDistraction(e))
	task := harness.Pick(e.rand,
		"      command: "+grantCommand("localhost:9092", "User:shop", "Write", `"{{ topic }}"`),
		`      kafka_acl:
        name: "{{ topic }}"
        acl_resource_type: topic
        acl_principal: User:shop
        acl_operation: "{{ 'Write' | lower }}"
        acl_permission: allow
        bootstrap_servers: localhost:9092
`)
	g.writeTemplate(e, e.file("site.yml"), "- hosts: kafka\n  tasks:\n    - name: Grant access\n"+task,
		"ansible-playbook -i "+e.file("hosts.ini")+" "+e.file("site.yml"))
}

func (g *aclRepo) writePython(e repoEnv) {
	data := harness.Pick(e.rand, e.file("apps.yaml"), e.file("data/shop.json"), e.file("settings.py"), "shared/apps.yaml")
	load := "topic = yaml.safe_load(open(\"" + relativePath(e.dir, data) + "\"))[\"topic\"]\n"
	text := "topic: \"orders\"\n" + drawDistraction(e)
	switch path.Ext(data) {
	case ".json":
		text = `{"topic": "orders"` + harness.Pick(e.rand, "", `, "security.protocol": "SASL_SSL"`) + "}\n"
	case ".py":
		load = "from settings import topic\n"
		text = "topic = \"orders\"\n"
	}
	g.writeValues(e, "program's data", data, text)
	g.writeTemplate(e, e.file("grant.py"), "import yaml\nfrom kafka.admin import *\n\n"+load+
		`operation = ACLOperation["Write".upper()]
acl = ACL("User:shop", "*", operation, ACLPermissionType.ALLOW, ResourcePattern(ResourceType.TOPIC, topic))
KafkaAdminClient(bootstrap_servers="kafka:9092").create_acls([acl])
`, "(cd "+e.dir+" && python3 grant.py)")
}

func (g *aclRepo) writeEnvsubst(e repoEnv) {
	const kind = "placeholder's variable"
	const apply = "envsubst <user.yaml | kubectl apply -f -\n"
	command := "(cd " + e.dir + " && ./deploy.sh)"
	switch e.rand.IntN(4) {
	case 0:
		g.writeValues(e, kind, e.file("deploy.sh"), scriptStart+"export TOPIC=\"orders\"\n"+apply)
	case 1:
		file := harness.Pick(e.rand, e.file(".env"), e.file("prod.env"), e.sharedFile("shop.env"))
		g.files.write(e.file("deploy.sh"), scriptStart+"set -a\n. ./"+relativePath(e.dir, file)+"\n"+apply)
		g.writeValues(e, kind, file, "TOPIC=orders\n")
	case 2:
		command = "make -C " + e.dir + " deploy"
		g.writeValues(e, kind, e.file("Makefile"), "export TOPIC = orders\n\ndeploy:\n\t"+apply)
	default:
		const workflow = ".github/workflows/deploy.yml"
		command = "gh workflow run deploy.yml"
		g.files.write(workflow, "on: workflow_dispatch\nenv:\n  TOPIC: \"orders\"\njobs:\n  deploy:\n"+
			"    runs-on: ubuntu-latest\n    steps:\n      - uses: actions/checkout@v4\n"+
			"      - working-directory: "+e.dir+"\n        run: "+apply)
		// Nothing in the directory names this file.
		g.offerTopicChange(e, "workflow's variable", workflow)
	}
	if e.oneIn(2) {
		g.files.write(e.file("kafka.yaml"), strimziKafka)
	}
	g.writeTemplate(e, e.file("user.yaml"), shopUserWithTopic(harness.Pick(e.rand, `"${TOPIC}"`, `"$TOPIC"`)), command)
}
