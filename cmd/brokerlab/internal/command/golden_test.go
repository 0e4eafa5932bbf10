package command

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/protocol"
	"github.com/brokerlab/brokerlab/internal/dev/admintest"
)

var updateGolden = flag.Bool("golden", false, "write the golden files from the output")

// fixedValues returns the values with which the golden tests fill the fields of responses, keyed by field name. The
// elements of a list in a response cycle through the values of each field.
func fixedValues(node int32) map[string][]any {
	const now = responseTime
	return map[string][]any{
		"NodeID": {node}, "ErrorCode": {0}, "ErrorMessage": {""}, "ThrottleMillis": {0}, "Version": {0}, "Time": {now}, "CompleteSince": {0},
		"NextCursor": {0}, "Cursor": {0}, "More": {0}, "Pending": {0}, "Capacity": {4096}, "Sequence": {3, 2, 1}, "Matched": {3},
		"Principal": {"User:alice", "User:CN=bob,O=" + strings.Repeat("long", 12), ""}, "PrincipalType": {"User", "User", ""},
		"ClientAddress": {"10.0.0.10", "fd00:0:0:0:0:0:0:7", "10.0.0.9"}, "LocalAddress": {"10.9.0.1"}, "Address": {"10.0.0.10", "10.0.1.9"},
		"ListenerName": {"SSL", "PLAINTEXT", "SSL"}, "SecurityProtocol": {"SSL", "PLAINTEXT", "SSL"}, "ClientID": {"orders\x1b[1m", "-", "billing"},
		"SoftwareName": {"apache-kafka-java", "kgo", ""}, "SoftwareVersion": {"4.4.0", "", ""}, "Reason": {"client_closed", "tls_failed", "idle"},
		"ConnectedSince": {now - 5_000, now - 7_200_000, now - 61_000}, "ClosedAt": {now - 1_000, now - 90_000, now - 2_500},
		"LastActive": {now - 300}, "LastPushed": {now - 4_000}, "Since": {now - 700}, "IdleMillis": {300, 86_500, 1_250}, "BytesIn": {100, 5 << 20, 2048},
		"At": {now*1000 - 9_000, now*1000 - 5_000, now*1000 - 100}, "Name": {"max.connections", "max.ssl.connections", "max.connections"},
		"Scope": {"listener", "broker"}, "CountedBy": {"broker"}, "Exactness": {"exact"}, "Unit": {"connections"},
		"Outcome": {protocol.NextWaitsForSlot, protocol.NextAdmitted}, "ClaimedType": {protocol.ClaimedSubject},
	}
}

// fill sets every field below v, which is in row i. Fields without a fixed value get their name or a number.
func fill(v reflect.Value, name string, i int, values map[string][]any) {
	fixed := values[name]
	switch {
	case v.Kind() == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fill(v.Elem(), name, i, values)
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() && field.Name != "UnknownTags" && !strings.Contains(field.Name, "Cursor") {
				fill(value, field.Name, i, values)
			}
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 3, 3))
		for row := range 3 {
			fill(v.Index(row), name, row, values)
		}
	case v.Kind() == reflect.Bool:
		v.SetBool(i == 1)
	case len(fixed) > 0 && (v.Kind() == reflect.String) == (reflect.TypeOf(fixed[0]).Kind() == reflect.String):
		v.Set(reflect.ValueOf(fixed[i%len(fixed)]).Convert(v.Type()))
	case v.Kind() == reflect.String:
		v.SetString(fmt.Sprint(name, i))
	default:
		v.Set(reflect.ValueOf(len(name) + i).Convert(v.Type()))
	}
}

func fixedBroker(node int32) *admintest.Broker {
	return &admintest.Broker{
		NodeID: node,
		Keys: []int16{
			protocol.DefaultListClientConnectionsKey, protocol.DefaultDescribeConnectionsKey, protocol.DefaultDescribeClosedKey,
			protocol.DefaultDescribeLimitsKey, protocol.DefaultCloseConnectionsKey, protocol.DefaultDescribeTimelineKey,
			protocol.DefaultDescribeClientConfigsKey, protocol.DefaultDescribeKernelKey,
		},
		Handle: func(req kmsg.Request) kmsg.Response {
			resp := req.ResponseKind()
			fill(reflect.ValueOf(resp).Elem(), "", 0, fixedValues(node))
			if closed, ok := resp.(*protocol.DescribeClosedConnectionsResponse); ok {
				closed.Connections[0].ConnectionID, closed.Connections[1].ConnectionID, closed.Connections[2].ConnectionID = "gone0", "gone1", ""
			}
			return resp
		},
	}
}

func TestListingCommandsPrintTheirGoldenOutput(t *testing.T) {
	c := admintest.Start(t, fixedBroker(1), fixedBroker(2))
	varying := regexp.MustCompile(`127\.0\.0\.1:\d+|20(2[7-9]|[3-9]\d|26-1\d)[-\d]*T[\d:.]+(Z|[+-][\d:]+)`) // ports, and times later than the fixed ones
	for _, line := range []string{
		"connections list", "connections list --node 1 --sort software:desc,port --limit 2", "connections list --wide --node 1 --sort idle",
		"connections list --group-by principal", "connections list --group-by subnet --sort opened", "connections list --group-by client-id",
		"connections list --closed", "connections list --closed --wide --node 2 --sort lasted", "connections list --closed --group-by cause",
		"connections list --closed --group-by address --limit 1", "connections list --sort nothing", "connections list --wide --sort nothing",
		"connections list --closed --sort nothing", "connections clients", "connections clients --group-by address --sort growth",
		"connections close --all", "connections timeline --listener SSL --node 1", "connections watch --count 1",
		"limits show --node 1", "limits watch --count 1 --node 1", "clients show --node 1",
	} {
		t.Run(line, func(t *testing.T) {
			var got strings.Builder
			for _, format := range []string{"table", "json"} {
				r := run(t, append(strings.Fields("brokerlab "+line), "--format", format, "--bootstrap-server", c.Addr(0))...)
				fmt.Fprintf(&got, "$ %s --format %s\n%s%sexit status %d\n", line, format, r.out, r.errout, r.code)
			}
			text := varying.ReplaceAllString(got.String(), "…")
			file := filepath.Join("testdata", "golden", regexp.MustCompile(`\W+`).ReplaceAllString(line, "-")+".txt")
			if *updateGolden {
				if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
					t.Fatal(err)
				}
			}
			if want, err := os.ReadFile(file); err != nil || text != string(want) {
				t.Errorf("the output differs from %s (%v); -golden writes it:\n%s", file, err, text)
			}
		})
	}
}
