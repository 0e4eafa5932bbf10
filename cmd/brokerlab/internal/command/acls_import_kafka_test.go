//go:build linux

package command

import (
	"strings"
	"testing"
	"time"

	"github.com/onsi/gomega"

	"github.com/brokerlab/brokerlab/internal/dev/testenv"
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testkafka"
)

func TestLongImportLocksNobodyOutOfApacheKafka(t *testing.T) {
	testenv.Long(t, "it starts Apache Kafka")
	type attempt struct {
		flags string
		rows  []string
		want  int
	}
	first := []string{idempotentWriteRow}
	const alter, clusterAction, allow = "Alter", "ClusterAction", "Allow"
	for name, c := range map[string]struct {
		version    string
		properties []string
		attempts   []attempt
	}{
		"super users":            {"4.4.0", []string{anonymousSuperUserProperty}, []attempt{{rows: first}}},
		"super users on Kafka 3": {"3.7.2", []string{anonymousSuperUserProperty}, []attempt{{rows: first}}},
		"open with super users":  {"4.4.0", []string{anonymousSuperUserProperty, allowEveryoneProperty}, []attempt{{rows: first, want: 2}, {"--properties FILE", first, 0}}},
		"open": {"4.4.0", []string{allowEveryoneProperty}, []attempt{
			{rows: first, want: 2},
			{"--properties FILE", first, 2},
			{rows: []string{clusterRow("ANONYMOUS", alter, allow)}, want: 2},
			{rows: []string{clusterRow("ANONYMOUS", clusterAction, allow)}, want: 2},
			{rows: []string{clusterRow("ANONYMOUS", alter, allow), clusterRow("broker", clusterAction, allow)}, want: 2},
			{rows: []string{clusterRow("ANONYMOUS", alter, allow), clusterRow("ANONYMOUS", clusterAction, allow)}},
			{rows: []string{clusterRow("*", clusterAction, "Deny")}, want: 2}, // without DESCRIBE_CONFIGS
		}},
	} {
		t.Run(name, func(t *testing.T) {
			kafka := testkafka.New(t, c.version)
			kafka.Start(append(c.properties, standardAuthorizerProperty)...)
			live := " --yes --bootstrap-server " + kafka.Addr
			eventuallyImports := func(rows ...string) {
				t.Helper()
				gomega.NewWithT(t).Eventually(func(g gomega.Gomega) {
					code, errs := importRows(t, live, rows...)
					g.Expect(code).To(gomega.BeZero(), errs)
				}).WithTimeout(3 * time.Minute).WithPolling(time.Second).Should(gomega.Succeed())
			}
			eventuallyImports("User:app,Topic,LITERAL,before,Read,Allow,*")
			for _, a := range c.attempts {
				code, errs := importRows(t, strings.ReplaceAll(a.flags, "FILE", kafka.PropertiesFile)+live, a.rows...)
				if code != a.want {
					t.Fatalf("import %s of %q = %d, want %d: %s", a.flags, a.rows, code, a.want, errs)
				}
				if code != 0 {
					continue
				}
				gomega.NewWithT(t).Eventually(func() string {
					_, out, _ := runBrokerlab(t, "acls", "export", "--to", "jsonl", "--bootstrap-server", kafka.Addr)
					return out
				}).WithTimeout(time.Minute).Should(gomega.ContainSubstring("kafka-cluster"))
			}
			eventuallyImports("User:app,Topic,LITERAL,after,Read,Allow,*")
		})
	}
}
