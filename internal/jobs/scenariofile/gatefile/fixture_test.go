package gatefile_test

import (
	"bytes"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/gatefile"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/inputs"
	"github.com/brokerlab/brokerlab/internal/jobs/scenariofile/plan"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
)

const (
	authorizer  = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"
	plainKey    = "listener.name.clients.plain.sasl.jaas.config"
	plainModule = `org.apache.kafka.common.security.plain.PlainLoginModule required user_app="MARKER";`

	// Apache Kafka starts with this file, if the store exists.
	healthy = `process.roles=broker,controller
node.id=1
controller.quorum.voters=1@kafka1.invalid:9093
controller.listener.names=CONTROLLER
listeners=INTERNAL://:9092,CONTROLLER://:9093,CLIENTS://:9094
advertised.listeners=INTERNAL://kafka1.invalid:9092,CLIENTS://kafka1.invalid:9094
listener.security.protocol.map=INTERNAL:PLAINTEXT,CONTROLLER:PLAINTEXT,CLIENTS:SASL_SSL
inter.broker.listener.name=INTERNAL
ssl.keystore.location=/nowhere/broker.jks
ssl.keystore.password=MARKER
sasl.enabled.mechanisms=PLAIN
offsets.topic.replication.factor=1
` + plainKey + "=" + plainModule + "\n"
)

// edited applies edits, one on each line, to a properties file: KEY=VALUE sets a key, and KEY alone removes it.
func edited(properties string, edits ...string) string {
	lines := slices.Collect(strings.Lines(properties))
	for edit := range strings.SplitSeq(strings.Join(edits, "\n"), "\n") {
		key, _, sets := strings.Cut(edit, "=")
		lines = slices.DeleteFunc(lines, func(line string) bool { return strings.HasPrefix(line, key+"=") })
		if sets {
			lines = append(lines, edit+"\n")
		}
	}
	return strings.Join(lines, "")
}

// service returns a service of a Compose file with these properties. fields are its other lines.
func service(name, properties string, fields ...string) string {
	var text strings.Builder
	fmt.Fprintf(&text, "  %s:\n    %s\n    environment:\n", name, strings.Join(append(fields, "image: apache/kafka:4.3.0"), "\n    "))
	for line := range strings.Lines(properties) {
		key, value, _ := strings.Cut(strings.TrimSuffix(line, "\n"), "=")
		fmt.Fprintf(&text, "      KAFKA_%s: %q\n", strings.ToUpper(strings.ReplaceAll(key, ".", "_")), value)
	}
	return text.String()
}

// gate is a directory with the files "config" and "gate.yaml".
type gate struct {
	*gatefile.Gate

	t   *testing.T
	dir string
}

func newGate(t *testing.T, config string, overrides ...string) *gate {
	t.Helper()
	g := &gate{t: t, dir: t.TempDir()}
	g.init(config, overrides...)
	return g
}

func (g *gate) init(config string, overrides ...string) {
	g.t.Helper()
	source := gatefile.Source{Properties: g.write("config", config), Overrides: overrides, Name: "gate", Path: g.path()}
	if strings.Contains(config, "\n  kafka1:\n") {
		source.Service = "kafka1"
	}
	var err error
	if g.Gate, err = gatefile.New(source); err != nil {
		g.t.Fatalf("New = %v for:\n%s", err, config)
	}
	g.write("gate.yaml", string(g.Text))
}

func (g *gate) path() string { return filepath.Join(g.dir, "gate.yaml") }

func (g *gate) write(name, text string) string {
	g.t.Helper()
	path := filepath.Join(g.dir, name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		g.t.Fatal(err)
	}
	return path
}

// replace edits the gate.
func (g *gate) replace(old, replacement string) {
	g.t.Helper()
	if !bytes.Contains(g.Text, []byte(old)) {
		g.t.Fatalf("the gate lacks %q:\n%s", old, g.Text)
	}
	g.Text = bytes.Replace(g.Text, []byte(old), []byte(replacement), 1)
	g.write("gate.yaml", string(g.Text))
}

// record returns the gate's "accepted" with its entries.
func (g *gate) record() string {
	return regexp.MustCompile(` {4}accepted:.*\n( {6}.*\n)*`).FindString(string(g.Text))
}

func (g *gate) removeAccepted() {
	g.t.Helper()
	g.replace(g.record(), "")
}

func (g *gate) override(config map[string]string) {
	g.t.Helper()
	var entries []string
	for _, key := range slices.Sorted(maps.Keys(config)) {
		entries = append(entries, fmt.Sprintf("%s: %q", key, config[key]))
	}
	g.replace("    accepted:", "    config: {"+strings.Join(entries, ", ")+"}\n    accepted:")
}

// accept deletes and pastes the lines that an output prints.
func (g *gate) accept(output string) {
	g.t.Helper()
	heading := ""
	for line := range strings.Lines(output) {
		switch {
		case !strings.HasPrefix(line, " "):
			heading = line
		case heading == "Delete:\n":
			g.replace(line, "")
		case heading == "Paste:\n":
			g.replace("accepted:\n", "accepted:\n"+line)
		}
	}
}

// addToSections adds the entries of printed sections at the end of the gate's sections of those names.
func (g *gate) addToSections(printed string) {
	g.t.Helper()
	section := regexp.MustCompile(`(?m)^(\w+):\n(?: .*\n)*`)
	for _, added := range section.FindAllStringSubmatch(printed, -1) {
		own := regexp.MustCompile(`(?m)^` + added[1] + `:\n( .*\n)*`).Find(g.Text)
		if own == nil {
			g.replace("\nsteps:\n", "\n"+added[0]+"steps:\n")
		} else {
			g.replace(string(own), string(own)+strings.TrimPrefix(added[0], added[1]+":\n"))
		}
	}
}

var marker = regexp.MustCompile(`.{0,80}(MARKER|marker\.example)`)

// expectNoMarker checks the gate, and what a run prints of its plan or of that plan's error.
func (g *gate) expectNoMarker(p *plan.Plan, err error) {
	g.t.Helper()
	shown := fmt.Sprint(string(g.Text), g.Notes, g.Warnings, err)
	if p != nil {
		shown += fmt.Sprint(p.Warnings, p.Unchecked, p.Untested, p.IdleListeners)
	}
	if found := marker.FindString(shown); found != "" {
		g.t.Errorf("a secret is shown: %s", found)
	}
}

// runWithoutMarker is run, which also checks the output and each file of the report for secrets.
func (g *gate) runWithoutMarker(wantStatus int, flags ...string) string {
	g.t.Helper()
	output := g.run(wantStatus, append(flags, "--report", filepath.Join(g.dir, "report"))...)
	texts := map[string]string{"the gate": string(g.Text), "the output": output}
	err := filepath.WalkDir(filepath.Join(g.dir, "report"), func(path string, entry os.DirEntry, err error) error {
		if err != nil || entry.IsDir() {
			return err
		}
		content, err := os.ReadFile(path)
		texts[path] = string(content)
		return err
	})
	isRefused := strings.Contains(output, "cannot run") // it has no report
	if err != nil && !isRefused {
		g.t.Errorf("read the report: %v", err)
	}
	for name, text := range texts {
		if found := marker.FindString(text); found != "" {
			g.t.Errorf("%s has a secret: %s", name, found)
		}
	}
	return output
}

// tryPlan plans the gate as a run does. That exits 2 on an error, and if the plan has something in Unchecked.
func (g *gate) tryPlan() (*plan.Plan, error) {
	variants, _, err := inputs.Read([]string{g.path()}, nil)
	if err != nil {
		return nil, err
	}
	if variants[0].Err != nil {
		return nil, variants[0].Err
	}
	return plan.New(g.path(), variants[0].Lab, plan.Flags{})
}

func (g *gate) plan() *plan.Plan {
	g.t.Helper()
	p, err := g.tryPlan()
	if err != nil {
		g.t.Fatalf("plan = %v for:\n%s", err, g.Text)
	}
	return p
}

func (g *gate) expectNothingUnchecked() {
	g.t.Helper()
	if p := g.plan(); len(p.Unchecked) > 0 {
		g.t.Errorf("unchecked = %q, want nothing for:\n%s", p.Unchecked, g.Text)
	}
}

// run runs the gate in a lab, and returns its output.
func (g *gate) run(wantStatus int, flags ...string) string {
	g.t.Helper()
	testenv.NeedRoot(g.t)
	cmd := exec.Command(testenv.Binary(g.t), append([]string{"run", g.path(), "--wait", "no"}, flags...)...)
	output, err := cmd.CombinedOutput()
	if cmd.ProcessState.ExitCode() != wantStatus {
		g.t.Errorf("run = %v, want exit %d:\n%s\n%s", err, wantStatus, output, g.Text)
	}
	return string(output)
}

func needKafka(t *testing.T) {
	t.Helper()
	testenv.Long(t, "it starts Apache Kafka")
	if _, err := kafkahome.Find(kafkahome.Default); err != nil {
		t.Skip("missing dependency:", err)
	}
}
