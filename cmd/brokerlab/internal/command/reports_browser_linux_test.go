package command

import (
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"

	"github.com/brokerlab/brokerlab/internal/dev/browsertest"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
	"github.com/brokerlab/brokerlab/internal/kafka/kafkahome"
	"github.com/brokerlab/brokerlab/scenarios/report"
)

// These tests give each command that writes a report the names that production has, and read the page in a browser.

// reportOf runs brokerlab with --report, and returns the page's path.
func reportOf(t *testing.T, wantStatus int, args ...string) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), testenv.Binary(t), slices.Concat(args, []string{"--report", dir})...)
	cmd.Env = append(os.Environ(), "BROKERLAB_WAIT=no")
	if out, err := cmd.CombinedOutput(); cmd.ProcessState.ExitCode() != wantStatus {
		t.Fatalf("%v = %v, want exit %d:\n%s", args, err, wantStatus, out)
	}
	return filepath.Join(dir, report.HTMLFile)
}

// checkReport opens a page with all its details, at each width and in both colour schemes. All of its text must be
// legible, and the names must be on it. The page stays open at the last width.
func checkReport(t *testing.T, b *browsertest.Browser, name, path string, names ...string) {
	t.Helper()
	for _, width := range browsertest.Widths() {
		b.Open("file://"+path, width)
		browsertest.Eval[any](b, `document.querySelectorAll("details").forEach(d => d.open = true)`)
		b.CheckNoOverlap(name)
		b.CheckDistinct(name, names...)
		for _, scheme := range []string{"dark", "light"} {
			features := []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: scheme}}
			must(chromedp.Call(b.Context(), emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: features}))
			b.CheckFits(name + "-" + scheme)
		}
	}
	const scrolling = `[...document.querySelectorAll(".scroll")].filter(e => e.scrollWidth > e.clientWidth).map(e => e.innerText)`
	for _, table := range browsertest.Eval[[]string](b, scrolling) {
		t.Errorf("%s: columns are out of view on a desktop, in the table\n%.300s", name, table)
	}
}

// expectOnPage fails t unless the open page has visible elements for each selector.
func expectOnPage(t *testing.T, b *browsertest.Browser, selectors ...string) {
	t.Helper()
	for _, selector := range selectors {
		if !browsertest.Eval[bool](b, fmt.Sprintf(`[...document.querySelectorAll(%q)].some(e => e.checkVisibility())`, selector)) {
			t.Errorf("the page has no %s", selector)
		}
	}
}

// forBothBrokers runs a long test for brokerlab's broker and for Apache Kafka. target is the value of --target.
func forBothBrokers(t *testing.T, test func(t *testing.T, b *browsertest.Browser, target string)) {
	t.Helper()
	testenv.Long(t, "it runs labs, also with Apache Kafka")
	testenv.NeedRoot(t)
	t.Run("brokerlab", func(t *testing.T) { test(t, browsertest.Start(t), "brokerlab") })
	t.Run("kafka", func(t *testing.T) {
		testkafka.Need(t, kafkahome.Default)
		test(t, browsertest.Start(t), "kafka")
	})
}

// productionACLs writes a file of ACLs, and returns its path and the names in it.
func productionACLs(t *testing.T) (path string, names []string) {
	t.Helper()
	topics, principals, addresses, long := browsertest.Topics(), browsertest.Principals(), browsertest.Addresses(), browsertest.LongName()
	var text strings.Builder
	for _, row := range [][]any{
		{"ALLOW", principals[0], topics[0], addresses[0]},
		{"DENY", principals[0], topics[1], addresses[1]},
		{"ALLOW", principals[0], long, "10.20.0.0/16"},
		{"ALLOW", principals[1], topics[1], "*"},
		{"ALLOW", "User:" + long, topics[0], "*"},
	} {
		fmt.Fprintf(&text, `{"permissionType":%q,"principal":%q,"name":%q,"host":%q,"resourceType":"TOPIC","patternType":"LITERAL","operation":"READ"}`+"\n", row...)
	}
	for i := range 6 { // so many networks that the cells of a row wrap
		fmt.Fprintf(&text, `{"permissionType":"ALLOW","principal":"User:ann","name":%q,"host":"fd00:1234:5678:9abc:aaaa:bbbb:cccc:eee%d",`+
			`"resourceType":"TOPIC","patternType":"LITERAL","operation":"READ"}`+"\n", topics[0], i)
	}
	return fileWith(t, "acls.json", text.String()), slices.Concat(topics, principals, addresses, []string{long})
}

func TestTheMatrixReportHoldsProductionNames(t *testing.T) {
	b := browsertest.Start(t)
	acls, names := productionACLs(t)
	path := filepath.Join(t.TempDir(), "matrix.html")
	if got := run(t, "brokerlab", "acls", "matrix", acls, "--kafka-version", "4.4", "--report", path); got.code != 0 {
		t.Fatalf("acls matrix = %+v, want exit 0", got)
	}
	checkReport(t, b, "matrix-names", path, names...)
	for _, width := range browsertest.Widths() {
		b.Open("file://"+path, width)
		// The panel of a selected cell is meant to cover the grid, so the grid is removed.
		browsertest.Eval[any](b, `document.querySelector("td button:has(.slate)").click();
			document.querySelectorAll("main > :not(#acl-grid, style), #acl-grid > :not(aside)").forEach(e => e.remove())`)
		b.CheckFits("matrix-cell")
		b.CheckNoOverlap("matrix-cell")
		b.CheckDistinct("matrix-cell", browsertest.Principals()[0], browsertest.Topics()[1], browsertest.Addresses()[1])
	}
}

func TestTheCheckReportHoldsProductionNames(t *testing.T) {
	forBothBrokers(t, func(t *testing.T, b *browsertest.Browser, target string) {
		t.Helper()
		acls, names := productionACLs(t)
		properties := fileWith(t, "server.properties", `listeners=CLIENTS://:9094,MACHINES://:9095
listener.security.protocol.map=CLIENTS:SASL_SSL,MACHINES:SSL
ssl.client.auth=required
sasl.enabled.mechanisms=PLAIN
authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer
super.users=User:CN=admin,OU=Operations,O=Example
`)
		lab := filepath.Join(t.TempDir(), fmt.Sprintf("names%d.yaml", os.Getpid()))
		if got := run(t, "brokerlab", "lab", "init", "--acls", acls, "--properties", properties, "--kafka-version", "4.4", "-o", lab); got.code != 0 {
			t.Fatalf("lab init = %+v, want exit 0", got)
		}
		oneWrong := strings.Replace(string(must(os.ReadFile(lab))), "READ: deny", "READ: allow", 1)
		path := reportOf(t, 1, "check", fileWith(t, filepath.Base(lab), oneWrong), "--target", target)
		checkReport(t, b, "check-"+target, path, names...)
		expectOnPage(t, b, ".verdict.failed", ".sheet .red", ".sheet .green")
	})
}

// productionScenario has two groups that connect, and a third that fails its step, because it may not write.
const productionScenario = `name: names
nodes:
  broker1:
    kind: broker
    config:
      authorizer.class.name: org.apache.kafka.metadata.authorizer.StandardAuthorizer
      ssl.principal.mapping.rules: DEFAULT
      max.connections.per.ip.overrides: "${address0}:5,${address1}:6"
subnets:
  eu: {cidr: "${address0}/128"}
  us: {cidr: "${address1}/128"}
users:
  dublin: {dn: "${subject0}"}
  denver: {dn: "${subject1}"}
topics: {${topic0}: {}, ${topic1}: {}, ${long}: {}}
acls:
  - {principal: "User:${subject0}", operation: WRITE, resource: "Topic:${topic0}"}
  - {principal: "User:${subject1}", operation: WRITE, resource: "Topic:${topic1}"}
  - {principal: "User:${subject1}", permission: DENY, operation: ALL, resource: "Topic:${long}"}
clients:
  payments-eu: {count: 3, from: eu, listener: SSL, user: dublin, behaviour: produce, every: 200ms, topic: ${topic0}}
  payments-us: {count: 2, from: us, listener: SSL, user: denver, behaviour: produce, every: 200ms, topic: ${topic1}}
  denied: {count: 1, from: us, listener: SSL, user: denver, behaviour: produce, every: 200ms, topic: ${long}, client-id: ${long}}
steps:
  - {name: "${subject0} writes ${topic0}", connect: payments-eu, until: {connected: 3}, timeout: 1m}
  - {name: "${subject1} writes ${topic1}", connect: payments-us, until: {connected: 5}, timeout: 1m}
  - {name: ${long}, connect: denied, for: 3s, assert: {denied: 0}}
`

func TestTheRunReportHoldsProductionNames(t *testing.T) {
	forBothBrokers(t, func(t *testing.T, b *browsertest.Browser, target string) {
		t.Helper()
		values := map[string]string{"long": browsertest.LongName()}
		for kind, names := range map[string][]string{
			"topic": browsertest.Topics(), "subject": browsertest.Principals(), "address": browsertest.Addresses(),
		} {
			for i, name := range names {
				values[fmt.Sprint(kind, i)] = strings.TrimPrefix(name, "User:")
			}
		}
		file := fileWith(t, "names.yaml", os.Expand(productionScenario, func(key string) string { return values[key] }))
		checkReport(t, b, "run-"+target, reportOf(t, 1, "run", file, "--target", target), slices.Collect(maps.Values(values))...)
		expectOnPage(t, b, ".verdict.failed", ".failure .cause", ".plot path.series")
	})
}

func TestTheBenchmarkReportsHoldProductionNames(t *testing.T) {
	forBothBrokers(t, func(t *testing.T, b *browsertest.Browser, target string) {
		t.Helper()
		names := append(browsertest.Principals(), browsertest.LongName())
		flags := []string{
			"--set", "broker.rack=" + browsertest.LongName(),
			"--set", "super.users=User:admin;" + strings.Join(browsertest.Principals(), ";"),
		}
		for _, address := range browsertest.Addresses() {
			flags = append(flags, "--set", "max.connections.per.ip.overrides="+address+":5")
		}
		saved := t.TempDir()
		comparison := reportOf(t, 0, slices.Concat([]string{
			"bench", "connections", "--target", target, "--listener", "SSL", "--steps", "20,100", "--settle", "0", "--timeout", "1m",
			"--save", filepath.Join(saved, "run.json"),
		}, flags)...)
		checkReport(t, b, "comparison-"+target, comparison, slices.Concat(names, browsertest.Addresses())...)
		expectOnPage(t, b, ".headlines", ".plot path.series")

		// A saved run has the name of its file.
		compare := []string{"bench", "connections", "--assert", "connected=100"}
		for i, file := range must(filepath.Glob(filepath.Join(saved, "*.json"))) {
			renamed := fileWith(t, browsertest.Topics()[i]+".json", string(must(os.ReadFile(file))))
			compare = append(compare, "--compare", renamed)
		}
		checkReport(t, b, "saved-"+target, reportOf(t, 0, compare...), browsertest.Topics()...)
		checkReport(t, b, "bench-"+target, reportOf(t, 0, compare[:len(compare)-2]...), names...)
	})
}

func TestTheSizeReportHoldsProductionNames(t *testing.T) {
	forBothBrokers(t, func(t *testing.T, b *browsertest.Browser, target string) {
		t.Helper()
		listener := strings.ToUpper(browsertest.LongName())
		properties := fileWith(t, browsertest.LongName()+".properties", fmt.Sprintf(`listeners=INTERNAL://:9092,%[1]s://:9093
listener.security.protocol.map=INTERNAL:PLAINTEXT,%[1]s:SSL
inter.broker.listener.name=INTERNAL
`, listener))
		flags, names := []string{"--memory", "256MiB"}, []string{properties}
		if target == "kafka" { // it gets a limit for the listener
			flags = []string{"--heap", "512m", "--settle", "1ms"}
			names = append(names, "listener.name."+browsertest.LongName()+".max.connections")
		}
		path := reportOf(t, 0, slices.Concat([]string{"limits", "size", "--target", target, "--properties", properties}, flags)...)
		checkReport(t, b, "size-"+target, path, names...)
		expectOnPage(t, b, ".headlines", ".plot path.series", ".plot path.limit")
	})
}
