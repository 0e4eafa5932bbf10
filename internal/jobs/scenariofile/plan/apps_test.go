package plan

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	. "github.com/onsi/gomega"
)

// loadGroup loads a scenario with one group, a, in line 5, and one condition.
func loadGroup(t *testing.T, config, group, until string) (*Plan, error) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "s.yaml")
	text := "name: s\nnodes: {broker1: {kind: broker, config: {" + config + "}}, lb: {kind: exec, cmd: [sleep, '9'], ports: [9092]}}\n" +
		"subnets: {dc: {cidr: 10.1.0.0/24}}\ntopics: {t: {}}\nclients: {a: {count: 2, " + group + "}}\nsteps: [{connect: a, until: {" + until + "}}]\n"
	NewWithT(t).Expect(os.WriteFile(file, []byte(text), 0o600)).To(Succeed())
	return Load(file, Options{})
}

func TestKeysThatAnApplicationWouldIgnoreAreRefused(t *testing.T) {
	for group, want := range map[string]string{
		"app: java-consumr, topic: t":                                    `did you mean "java-consumer"?`,
		"app: java-consumer":                                             "app java-consumer needs a topic",
		"app: java-consumer, topic: t, behaviour: idle":                  "the library of app decides behaviour",
		"app: java-consumer, topic: t, reconnect: java":                  "the library of app decides reconnect",
		"app: java-consumer, topic: t, request-timeout: 1s":              "set the library's own config under properties",
		"app: java-consumer, topic: t, record-size: 1":                   "record-size has no effect with app java-consumer",
		"app: java-producer, topic: t, record-size: 1MiB":                "the default max.request.size",
		"app: librdkafka-producer, topic: t, record-size: 1020000":       "the default message.max.bytes",
		"app: java-producer, topic: t, group: g":                         "has no effect with app java-producer",
		"app: java-producer, topic: t, real: maybe":                      `invalid real "maybe"`,
		"app: java-producer, topic: t, version: 3.9.1":                   "add real: true",
		"app: librdkafka-producer, topic: t, version: 3.9.1":             "version chooses a release of the Java client",
		"app: java-producer, topic: t, properties: {linger.ms: 5}":       `does not implement "linger.ms"`,
		"behaviour: consume, topic: t, group: g":                         "group needs the key app",
		"behaviour: consume, topic: t, properties: {request.timeout: 1}": "properties needs the key app",
	} {
		_, err := loadGroup(t, "", group, "connected: 2")
		NewWithT(t).Expect(err).To(MatchError(And(ContainSubstring("s.yaml:5:"), ContainSubstring(want))), group)
	}
	_, err := loadGroup(t, "", "behaviour: consume, topic: t", "working: 2")
	NewWithT(t).Expect(err).To(MatchError(ContainSubstring("s.yaml:6:30: working is a metric of applications")))
}

func TestGroupThatIgnoresAdvertisedListenersIsUnchecked(t *testing.T) {
	const viaLB, wrong = `advertised.listeners: "PLAINTEXT://lb:9092"`, `advertised.listeners: "PLAINTEXT://localhost:9092"`
	for _, c := range []struct{ config, group, want string }{
		{"", "to: lb, behaviour: produce, topic: t", "group a stays at lb, but real clients would go on to broker1:9092"},
		{wrong, "behaviour: metadata", "group a stays at broker1, but real clients would go on to localhost:9092"},
		{`listeners: "PLAINTEXT://127.0.0.1:9092"`, "to: lb, behaviour: idle", "real clients would go on to 127.0.0.1:9092"},
		{viaLB, "to: lb, behaviour: produce, topic: t", ""},
		{wrong, "behaviour: produce, topic: t", ""},
		{"", "to: lb, app: java-producer, topic: t", ""},
		{"", "behaviour: idle", ""},
		{wrong, "behaviour: idle}, apps: {count: 1, app: java-producer, topic: t", "group a stays at broker1"},
	} {
		s, err := loadGroup(t, c.config, c.group, "connected: 2")
		NewWithT(t).Expect(err).NotTo(HaveOccurred())
		if got := strings.Join(s.Unchecked, "\n"); !strings.Contains(got, c.want) || c.want == "" && got != "" {
			t.Errorf("warnings of {%s} with {%s} = %q, want %q", c.group, c.config, got, c.want)
		}
	}
}

func TestApplicationsThatMustWorkTestTheAdvertisedAddressForOtherGroups(t *testing.T) {
	for until, unchecked := range map[string]int{"connected: 2, apps.working: 1": 0, "connected: 2, apps.working: 0": 1} {
		p, err := loadGroup(t, "", "to: lb}, apps: {count: 1, to: lb, app: java-producer, topic: t", until)
		NewWithT(t).Expect(p, err).To(HaveField("Unchecked", HaveLen(unchecked)), until)
	}
}

func TestAShareWarnsOfAGroupThatNoStepConnects(t *testing.T) {
	for until, warnings := range map[string]int{"connected: 100%": 1, "a.connected: 100%": 0, "connected: 2": 0} {
		p, err := loadGroup(t, "", "behaviour: idle}, forgotten: {count: 50", until)
		NewWithT(t).Expect(p, err).To(HaveField("Warnings", HaveLen(warnings)), until)
	}
}
