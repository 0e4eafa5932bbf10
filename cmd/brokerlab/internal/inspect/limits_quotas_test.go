package inspect

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
)

// printedQuotas returns the tables and the JSON.
func printedQuotas(t *testing.T, quotas *protocol.DescribeLimitsResponseClientQuotas) (tables, doc string) {
	t.Helper()
	var text strings.Builder
	if err := writeQuotas(&text, quotas); err != nil {
		t.Fatal(err)
	}
	encoded, err := json.Marshal(quotasToJSON(quotas))
	if err != nil {
		t.Fatal(err)
	}
	return text.String(), string(encoded)
}

func TestQuotasAreShownWithUsageAndThrottledClients(t *testing.T) {
	tables, doc := printedQuotas(t, &protocol.DescribeLimitsResponseClientQuotas{
		QuotaCount: 2, ThrottledCount: 1,
		Quotas: []protocol.DescribeLimitsResponseQuota{
			{Name: "producer_byte_rate", User: "alice", DefaultClientID: true, Value: 1e6, Enforced: true, Groups: 3, InUse: 1.2e6, BusiestUser: "alice", BusiestClientID: "etl"},
			{Name: "request_percentage", User: "<default>", Value: 12.5},
		},
		Throttled: []protocol.DescribeLimitsResponseThrottled{{User: "alice", ClientID: "etl", Cause: "producer_byte_rate", Connections: 4, RemainingMillis: 2000}},
	})
	for _, want := range []string{
		"producer_byte_rate alice <default> 1000000 B/s 1200000 B/s alice, etl (of 3)",
		`request_percentage "<default>" - 12.5 not enforced -`,
		"alice etl producer_byte_rate 4 2",
	} {
		if !strings.Contains(strings.Join(strings.Fields(tables), " "), want) {
			t.Errorf("the tables lack %q:\n%s", want, tables)
		}
	}
	for _, want := range []string{`"entity":{"client-id":null,"user":"alice"}`, `"inUse":1200000`, `"enforced":false,"usage":null`, `"remainingMs":2000`} {
		if !strings.Contains(doc, want) {
			t.Errorf("the JSON lacks %s: %s", want, doc)
		}
	}
}

func TestUnknownQuotaUsageIsNotShownAsZero(t *testing.T) {
	tables, doc := printedQuotas(t, &protocol.DescribeLimitsResponseClientQuotas{
		QuotaCount: 1, ThrottledCount: -1,
		Quotas: []protocol.DescribeLimitsResponseQuota{{Name: "consumer_byte_rate", DefaultUser: true, Value: 5, Enforced: true, InUse: math.NaN()}},
	})
	if strings.Contains(tables, "0 B/s") || !strings.HasSuffix(doc, `"usage":null}],"throttledCount":null,"throttled":null}`) {
		t.Errorf("got\n%s%s\nwant no usage", tables, doc)
	}
	if tables, doc := printedQuotas(t, nil); tables != "" || doc != "null" {
		t.Errorf("without quotas from the broker: %q and %s, want nothing and null", tables, doc)
	}
}

func TestQuotaTablesAreBoundedAndShowNamesAsText(t *testing.T) {
	name := "\x1b[2J\r" + strings.Repeat("ü", 200)
	quotas := &protocol.DescribeLimitsResponseClientQuotas{QuotaCount: 5000, ThrottledCount: 5000}
	for range 1000 {
		quotas.Quotas = append(quotas.Quotas, protocol.DescribeLimitsResponseQuota{
			Name: "producer_byte_rate", User: name, DefaultClientID: true, Value: math.MaxInt64, Enforced: true, Groups: 9, InUse: 1e9, BusiestClientID: name,
		})
		quotas.Throttled = append(quotas.Throttled, protocol.DescribeLimitsResponseThrottled{User: name, ClientID: name, Cause: "upstream", RemainingMillis: math.MaxInt32})
	}
	tables, _ := printedQuotas(t, quotas)
	if strings.ContainsAny(tables, "\x1b\r") || strings.Count(tables, "20 of 5000") != 2 {
		t.Errorf("got\n%s\nwant escaped names and 20 of 5000 rows", tables)
	}
	for line := range strings.Lines(tables) {
		if n := textfmt.Width(strings.TrimSpace(line)); n > textfmt.TableWidth {
			t.Errorf("a line has %d columns: %s", n, line)
		}
	}
}
