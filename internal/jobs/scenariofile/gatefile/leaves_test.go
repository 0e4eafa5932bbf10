package gatefile_test

import (
	"bytes"
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"go.yaml.in/yaml/v4"

	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/gatefile"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
	"github.com/brokerlab/brokerlab/netlab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// deployment is a copy of a directory, with a gate, and the documents of its YAML files.
type deployment struct {
	*gate

	documents map[string][]*yaml.Node // by file
}

// leaf is a value without members, or a mapping to which one can be added.
type leaf struct {
	file, path   string
	parent, node *yaml.Node
}

func newDeployment(t *testing.T, source, properties, service string) *deployment {
	t.Helper()
	d := &deployment{gate: &gate{t: t, dir: t.TempDir()}, documents: map[string][]*yaml.Node{}}
	if err := os.CopyFS(filepath.Join(d.dir, "files"), os.DirFS(source)); err != nil {
		t.Fatal(err)
	}
	properties = filepath.Join(d.dir, "files", properties)
	files, _ := filepath.Glob(filepath.Join(properties, "*.y*ml"))
	if len(files) == 0 {
		files = []string{properties}
	}
	for _, file := range files {
		content, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		decoder := yaml.NewDecoder(bytes.NewReader(content))
		for document := new(yaml.Node); decoder.Decode(document) == nil; document = new(yaml.Node) {
			d.documents[file] = append(d.documents[file], document)
		}
	}
	var err error
	if d.Gate, err = gatefile.New(gatefile.Source{Properties: properties, Service: service, Name: "gate", Path: d.path()}); err != nil {
		t.Fatal(err)
	}
	d.Text, _, _ = bytes.Cut(d.Text, []byte("\n# Everything below")) // so that the gate loads whatever its listeners become
	return d
}

func testDeployments(t *testing.T, check func(d *deployment)) {
	t.Helper()
	for name, c := range map[string][2]string{"compose": {"compose.yaml", "k1"}, "strimzi": {".", ""}} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			check(newDeployment(t, filepath.Join("testdata", "deployments", name), c[0], c[1]))
		})
	}
}

// leaves returns the scalars and mappings. A path begins with the kind and name of its resource, if it has them.
func (d *deployment) leaves() (all []leaf) {
	var walk func(l leaf)
	walk = func(l leaf) {
		if l.node.Kind != yaml.SequenceNode && l.node.Kind != yaml.AliasNode {
			all = append(all, l)
		}
		for i, child := range l.node.Content {
			if l.node.Kind == yaml.SequenceNode {
				walk(leaf{l.file, l.path, l.node, child})
			} else if i%2 == 1 {
				walk(leaf{l.file, l.path + " " + l.node.Content[i-1].Value, l.node, child})
			}
		}
	}
	for file, documents := range d.documents {
		for _, document := range documents {
			var head struct {
				Kind     string
				Metadata struct{ Name string }
			}
			_ = document.Decode(&head) // a Compose file has neither
			walk(leaf{file, head.Kind + "/" + head.Metadata.Name, document, document.Content[0]})
		}
	}
	return all
}

func (d *deployment) save(file string) {
	var text bytes.Buffer
	for _, document := range d.documents[file] {
		encoded, err := yaml.Marshal(document)
		if err != nil {
			d.t.Fatal(err)
		}
		text.WriteString("---\n" + strings.ReplaceAll(string(encoded), "!!merge ", ""))
	}
	if err := os.WriteFile(file, text.Bytes(), 0o600); err != nil {
		d.t.Fatal(err)
	}
}

// compare returns the differences, and whether the run would stop for them or for an error.
func (d *deployment) compare() (differences labconfig.Differences, stops bool) {
	lab, err := topology.Parse(d.path(), d.Text)
	if err != nil {
		return nil, true
	}
	differences = labconfig.FindUntested(netlab.Localize(lab)).Differences
	return differences, len(differences) > 0
}

// try compares the deployment with another content or value of one node. It reports whether the gate stops that edit, and
// also its reversal after the edit was accepted.
func (d *deployment) try(l leaf, n *yaml.Node, edit func()) (stops, stopsReversal bool) {
	d.t.Helper()
	node, text := *n, d.Text
	defer func() { d.Text = text }()
	edit()
	d.save(l.file)
	differences, stops := d.compare()
	d.accept(differences.Edits())
	if left, _ := d.compare(); len(left) > 0 {
		d.t.Errorf("%s: differences after pasting = %v", l.path, left)
	}
	*n = node
	d.save(l.file)
	if len(differences) == 0 {
		return stops, stops
	}
	_, stopsReversal = d.compare()
	return stops, stopsReversal
}

func otherValue(value string) string {
	if number, err := strconv.Atoi(value); err == nil {
		return strconv.Itoa(number + 1)
	}
	return cmp.Or(map[string]string{"true": "false", "false": "true"}[value], value+"1")
}

func scalar(value string) *yaml.Node {
	return &yaml.Node{Kind: yaml.ScalarNode, Tag: "!!str", Value: value}
}

// editEachLeaf changes and deletes each leaf, adds it again, and adds one to each mapping.
func (d *deployment) editEachLeaf(report func(l leaf, edit string, stops bool)) {
	d.t.Helper()
	for _, l := range d.leaves() {
		if l.node.Kind == yaml.MappingNode {
			stops, _ := d.try(l, l.node, func() { l.node.Content = append(slices.Clip(l.node.Content), scalar("future"), scalar("a")) })
			report(leaf{path: l.path + " future", node: scalar("a")}, "add", stops)
		} else {
			stops, _ := d.try(l, l.node, func() { l.node.Value, l.node.Tag = otherValue(l.node.Value), "" })
			report(l, "change", stops)
		}
		if len(l.node.Content) > 0 || l.parent.Kind == yaml.DocumentNode {
			continue
		}
		i := slices.Index(l.parent.Content, l.node)
		first := i
		if l.parent.Kind == yaml.MappingNode {
			first--
		}
		stops, stopsReversal := d.try(l, l.parent, func() { l.parent.Content = slices.Delete(slices.Clone(l.parent.Content), first, i+1) })
		report(l, "delete", stops)
		report(l, "add", stopsReversal)
	}
}

// shortList is the manual's list of what passes unseen, as patterns of a leaf's path.
var shortList = regexp.MustCompile(strings.Join([]string{
	`\A/ version\z`, ` (restart|healthcheck|logging|metricsConfig|kafkaExporter|gcLoggingEnabled|KAFKA_LOG4J_ROOT_LOGLEVEL)( |\z)`,
	` labels (team|backup|a|future)\z`, `\AKafka\w*/\S+ metadata annotations (example\.com/owner|future)\z`,
}, "|"))

func TestAGateShowsEachEditOfALeafOutsideTheShortList(t *testing.T) {
	t.Parallel()
	testDeployments(t, func(d *deployment) {
		edits := 0
		d.editEachLeaf(func(l leaf, edit string, stops bool) {
			edits++
			isSecretsValue := edit == "change" && l.node.Value == "MARKER"
			isOfOthers := strings.Contains(l.path, "other-") || l.path == "/ services future"
			mayBreakFile := isOfOthers || strings.HasSuffix(l.path, " future") // for Compose, some text must be a mapping
			switch isUnseen := shortList.MatchString(l.path) || isSecretsValue || isOfOthers; {
			case !stops && !isUnseen:
				d.t.Errorf("%s %s: the gate passes", edit, l.path)
			case stops && isUnseen && !mayBreakFile, stops && isOfOthers && edit == "change":
				d.t.Errorf("%s %s: the gate stops", edit, l.path)
			}
		})
		if edits < 300 {
			d.t.Errorf("only %d edits were tried", edits)
		}
	})
}

var passwordForms = []string{
	"-Djavax.net.ssl.keyStorePassword=%s", `user_bob="%s x"`, `password=\"%s x\"`, "--password %s", "-storepass '%s x'", "-passin pass:%s",
	"https://bob:%s@example.com/", "https://example.com/?access_token=%s", "Authorization: Bearer %s", `{"secret": "%s"}`, "curl -u bob:%s",
	"SCRAM-SHA-256=[name=bob,password=%s]", "echo %s > /etc/kafka/secrets/creds", "export API_KEY=%s", "${DB_PASSWORD:-%s}",
	"-Dzookeeper.DigestAuthenticationProvider.superDigest=super:%s", "PGPASS=%s",
	"-----BEGIN PRIVATE KEY-----\n%s\n-----END PRIVATE KEY-----",
}

// expectNoTrace plants two passwords in turn. Neither may be in the gate, and nothing that follows from it, as a digest.
func (d *deployment) expectNoTrace(l leaf, form string, plant func(text string)) {
	d.t.Helper()
	node := *l.node
	var edits []string
	for _, password := range []string{"hunter", "MARKER2/+x"} {
		plant(fmt.Sprintf(form, password))
		d.save(l.file)
		*l.node = node
		differences, _ := d.compare()
		edits = append(edits, differences.Edits())
		if shown := fmt.Sprint(differences.Lines(), differences.Edits()); strings.Contains(shown, password) {
			d.t.Errorf("%s shows the password of %s: %s", l.path, form, shown)
		}
	}
	d.save(l.file)
	if edits[0] != edits[1] {
		d.t.Errorf("%s depends on the password of %s: %q", l.path, form, edits)
	}
}

// ownSyntax matches the leaves that name something, or are a config of Kafka. No password is usual in them.
var ownSyntax = regexp.MustCompile(` (KAFKA_[A-Z_]+|CLUSTER_ID|name|superUsers|maxConnections|networks|config [\w.]+)\z`)

func TestNoGateHoldsAPasswordOrItsDigest(t *testing.T) {
	t.Parallel()
	testDeployments(t, func(d *deployment) {
		for i, l := range d.leaves() {
			if l.node.Kind == yaml.MappingNode {
				name, form := []string{"password", "API_TOKEN", "clientSecret", "KAFKA_CLIENT_PASSWORDS", "db.pin"}[i%5], "%s"
				if strings.HasSuffix(l.path, "k2 environment") {
					name, form = "SCRAM_USERS", "ann=%[1]s,bob:%[1]s"
				}
				d.expectNoTrace(l, form, func(text string) { l.node.Content = append(slices.Clip(l.node.Content), scalar(name), scalar(text)) })
				continue
			}
			forms := passwordForms
			isFreeText := regexp.MustCompile(` (command|KAFKA_OPTS|KAFKA_EXAMPLE_MODE|TZ|content|value|example\.com/internal)\z`).MatchString(l.path)
			if !isFreeText && ownSyntax.MatchString(l.path) {
				continue
			}
			if !isFreeText {
				forms = forms[i%len(forms):][:1]
			}
			for _, form := range forms {
				d.expectNoTrace(l, form, func(text string) { *l.node = *scalar(l.node.Value + " " + text) })
			}
		}
	})
}
