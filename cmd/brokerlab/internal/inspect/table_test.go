package inspect

import (
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/cmd/brokerlab/internal/cli"
	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/observe/history"
	"github.com/brokerlab/brokerlab/internal/observe/kafkalist"
	"github.com/brokerlab/brokerlab/internal/observe/view"
)

const (
	longID   = "payments-reconciliation-7f9c8d6b5-x2x9z-0b1c2d3e-aaaa-bbbb-0b1c2d3e-aaaa-bbbb-0b1c2d3e-StreamThread-1-producer"
	longName = "CN=payments-service,OU=platform,O=Example Corp,C=US"
	longIPv6 = "2001:1db8:1234:3400:a1b2:c3d4:e5f6:1001"
)

func wantTable(t *testing.T, table string, wants ...string) {
	t.Helper()
	for line := range strings.Lines(table) {
		if textfmt.Width(line) > textfmt.TableWidth {
			t.Errorf("a line is too wide: %s", line)
		}
	}
	for _, want := range wants {
		if !strings.Contains(table, want) {
			t.Errorf("the table lacks %q:\n%s", want, table)
		}
	}
}

func TestAClosedConnectionShowsItsWholeAddress(t *testing.T) {
	for address, want := range map[string]string{"192.168.100.101": "192.168.100.101:54321", longIPv6: "[" + longIPv6 + "]:54321"} {
		for _, reason := range protocol.CloseReasons() {
			var text strings.Builder
			rows := kafkalist.Closed(&protocol.DescribeClosedConnectionsResponse{Time: 3_599_000, Connections: []protocol.DescribeClosedConnectionsResponseConnection{{
				Reason: reason, Principal: "User:" + longName, ClientAddress: address, ClientPort: 54321, ListenerName: "SASL_PLAINTEXT",
				BytesIn: 1500, BytesOut: 2500,
			}}})
			if err := new(connectionsOptions).writeClosed(cli.Env{Stdout: &text}, rows); err != nil {
				t.Fatal(err)
			}
			wantTable(t, text.String(), want, reason, "User:CN=pay", "SASL_PLAIN", "1.5 KiB", "2.4 KiB")
		}
	}
}

func TestALongClientIDKeepsItsStartAndItsEnd(t *testing.T) {
	tables, _ := printedQuotas(t, &protocol.DescribeLimitsResponseClientQuotas{
		ThrottledCount: 1, Throttled: []protocol.DescribeLimitsResponseThrottled{{User: longName, ClientID: longID, Cause: "producer_byte_rate"}},
	})
	wantTable(t, tables, "  payments…", "Thread-1-producer")
	var text strings.Builder
	o := connectionsOptions{query: view.Query{GroupBy: history.ByClientID}}
	if err := o.printGroupTable(&text, o.groupRows(view.GroupTable, []*history.Group{{Name: longID}, {Name: strings.Repeat("日本", 50) + "語"}}), true); err != nil {
		t.Fatal(err)
	}
	wantTable(t, text.String(), "\npayments", "StreamThread-1-producer", "日本語")
}

func TestSeveralKeysFitATerminal(t *testing.T) {
	var text strings.Builder
	o := connectionsOptions{query: view.Query{GroupBy: "principal,address"}}
	if err := o.printGroupTable(&text, o.groupRows(view.GroupCounts, []*history.Group{{Name: "User:" + longName + "\x00" + longIPv6}}), true); err != nil {
		t.Fatal(err)
	}
	wantTable(t, text.String(), "\nUser:CN=payments-service", "…  "+longIPv6)
}

func TestAClientIDThatLooksLikeAnotherIsQuoted(t *testing.T) {
	o := connectionsOptions{query: view.Query{GroupBy: history.ByClientID}}
	for name, want := range map[string]string{"": "-", "-": `"-"`, `"-"`: `"\"-\""`, "orders ": `"orders "`, " ": `" "`, "a b": "a b"} {
		if got := o.groupRows(view.GroupTable, []*history.Group{{Name: name}})[1][0]; got != want {
			t.Errorf("the group of %q = %s, want %s", name, got, want)
		}
	}
}
