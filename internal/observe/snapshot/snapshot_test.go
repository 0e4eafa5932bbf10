package snapshot

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"github.com/brokerlab/brokerlab/internal/observe/kafkaversion"
)

// One connection as the plain list, --wide and the kernel have it.
const (
	plainRow = `{"nodeId": 1, "connectionId": "10.0.0.1:9094-10.1.0.5:4000-0-1", "principal": "User:zoë", "clientAddress": "10.1.0.5",
		"clientPort": 4000, "listenerName": "CLIENTS", "securityProtocol": "SASL_SSL", "softwareName": "kgo", "softwareVersion": "1"}`
	wideRow = `{"nodeId": 1, "principal": "User:zoë", "clientAddress": "10.1.0.5", "clientPort": 4000, "localAddress": "10.0.0.1", "localPort": 9094,
		"listenerName": "CLIENTS", "softwareName": "kgo", "softwareVersion": "1", "state": "open", "sasl": {"mechanism": "GSSAPI"}, "kernel": null}`
	kernelRow = `{"nodeId": -1, "connectionId": null, "principal": null, "clientAddress": "::ffff:10.1.0.5", "clientPort": 4000,
		"localAddress": "::ffff:10.0.0.1", "localPort": 9094, "listenerName": null, "securityProtocol": null, "kernel": {"protocol": "tls"}}`
)

func list(rows ...string) string {
	return `{"connections": [` + strings.Join(rows, ",\n") + `], "errors": []}` + "\n"
}

// with returns a document with more members.
func with(doc, members string) string { return strings.Replace(doc, `"errors": []`, members, 1) }

func read(t *testing.T, files ...string) (*Snapshot, error) {
	t.Helper()
	dir := t.TempDir()
	var paths []string
	for i, text := range files {
		paths = append(paths, filepath.Join(dir, fmt.Sprintf("%d.json", i+1)))
		if err := os.WriteFile(paths[i], []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return Read(paths, nil)
}

func TestAConnectionCountsOnce(t *testing.T) {
	t.Parallel()
	utf16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(list(plainRow))
	if err != nil {
		t.Fatal(err)
	}
	other := func(row string, changes ...string) string { return list(strings.NewReplacer(changes...).Replace(row)) }
	const one = "0 10.1.0.5:4000 User:zoë kgo/1;"
	onLoopback := func(client string) string {
		return list(strings.ReplaceAll(kernelRow, "::ffff:10.0.0.1", "127.0.0.1"), strings.ReplaceAll(kernelRow, "10.0.0.1", client))
	}
	for name, c := range map[string]struct {
		files []string
		want  string
	}{
		"three kinds of list":    {[]string{list(kernelRow), list(plainRow), list(wideRow)}, "0 10.1.0.5:4000 User:zoë kgo/1GSSAPI;"},
		"joined in one line":     {[]string{"\ufeff" + list(plainRow) + "\ufeff" + list(kernelRow)}, one},
		"joined Windows files":   {[]string{"\ufeff" + list(plainRow) + "\r\n\ufeff" + list(kernelRow)}, one},
		"UTF-16":                 {[]string{utf16}, one},
		"kernel lists":           {[]string{list(kernelRow), list(kernelRow)}, "0 10.1.0.5:4000  ;"},
		"two brokers":            {[]string{other(plainRow, `"nodeId": 1`, `"nodeId": 2`), list(plainRow)}, "1" + one[1:] + one},
		"two unnamed brokers":    {[]string{onLoopback("10.0.0.1"), onLoopback("10.0.0.2")}, "0 10.1.0.5:4000  ;1 10.1.0.5:4000  ;"},
		"a port used again":      {[]string{list(plainRow), other(plainRow, "zoë", "bob")}, one + "0 10.1.0.5:4000 User:bob kgo/1;"},
		"Java's IPv6":            {[]string{other(plainRow, "10.1.0.5", "fe80:0:0:0:0:0:0:1%br-1")}, "0 [fe80::1%br-1]:4000 User:zoë kgo/1;"},
		"a custom builder":       {[]string{other(wideRow, `"state"`, `"principalSource": "sasl-name", "state"`)}, "0 10.1.0.5:4000  kgo/1GSSAPI;"},
		"not yet authenticated":  {[]string{other(wideRow, "open", "authenticating")}, "0 10.1.0.5:4000  kgo/1GSSAPI;"},
		"no software was stated": {[]string{other(plainRow, `"kgo"`, `"unknown"`, `"1"`, `"unknown"`)}, "0 10.1.0.5:4000 User:zoë ;"},
	} {
		s, err := read(t, c.files...)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		var got strings.Builder
		for _, c := range s.Connections {
			fmt.Fprintf(&got, "%d %s %s %s%s;", c.Broker, c.Client, c.Authorized(), strings.Trim(c.Software+"/"+c.SoftwareVersion, "/"), c.Mechanism)
		}
		if got.String() != c.want || len(s.Incomplete) > 0 {
			t.Errorf("%s = %q, incomplete %q, want %q", name, got.String(), s.Incomplete, c.want)
		}
	}
}

// kafka returns the members of a list of Kafka, whose listener 9094 has so many connections.
func kafka(version string, connections int) string {
	return fmt.Sprintf(`"sources": {"principal": "agent"}, "processes": [{"nodeId": 1, "clusterId": "a", "kafkaVersion": %q, "listeners": [
		{"listenerName": "CLIENTS", "port": 9094, "connections": %d}, {"listenerName": null, "port": 9999, "connections": 3}]}]`, version, connections)
}

func TestSnapshotReportsWhatIsMissing(t *testing.T) {
	t.Parallel()
	for members, want := range map[string]string{
		`"total": 9`: "1.json has only 1 of 9 connections: list them without --limit",
		`"errors": [{"nodeId": 2, "address": "b:9092", "error": "timed out"}]`: "1.json lacks connections of node 2: timed out",
		kafka("4.4.0", 5): "1.json has only 1 of 5 connections: list them without filters",
		kafka("4.4.0", 1): "",
	} {
		s, err := read(t, with(list(wideRow), members))
		if err != nil {
			t.Fatal(err)
		}
		if got := strings.Join(s.Incomplete, ";"); !strings.HasSuffix(got, want) || want == "" && got != "" {
			t.Errorf("with %s: incomplete = %q, want %q", members, got, want)
		}
	}
}

func TestOtherFilesAreRefusedWithTheirLine(t *testing.T) {
	t.Parallel()
	good := list(plainRow) // two lines
	changed := func(old, text string) string { return good + strings.Replace(good, old, text, 1) }
	for text, want := range map[string]string{
		" \n":                                        "1.json: the snapshot is empty",
		"CONNECTION-ID  PRINCIPAL\n":                 `1.json:1: not a snapshot: want a JSON object, found other text`,
		good + "brokerlab: node 2 failed":            "1.json:3: not a snapshot",
		"[" + plainRow + "]":                         "1.json:1: not a snapshot",
		plainRow:                                     "1.json:1: not a snapshot: the object has no list of connections",
		`{"groupBy": "subnet", "groups": []}`:        "the output of --group-by",
		`{"time": "x", "connections": 3}`:            "connections watch",
		`{"connections": [], "brokers": []}`:         "the output of --closed",
		good + good[:len(good)-3]:                    "1.json:4: the JSON is cut off",
		good + good[:40]:                             "1.json:3: the JSON is cut off",
		"{\"connections\": [\n":                      "1.json:1: the JSON is cut off",
		with(good, `"errors": [1]`):                  `1.json:2: "errors" has an invalid value (number)`,
		with(good, `"connections": []`):              `1.json:2: the key "connections" is repeated`,
		with(good, `"Total": 9`):                     `1.json:2: the key "Total" must be in lower case`,
		changed(": 4000", `: 4000, "clientPort": 1`): `1.json:4: the key "clientPort" is repeated`,
		changed("kgo", "\xe9"):                       "1.json:4: the line is not UTF-8",
		changed(`"kgo"`, "kgo"):                      "1.json:4: invalid JSON",
		changed(": 4000", ": 65536"):                 `1.json:4: "clientPort" has an invalid value (number 65536)`,
		changed(`"10.1.0.5"`, `"host1"`):             `1.json:3: invalid clientAddress "host1"`,
		changed("User:", ""):                         `1.json:3: invalid principal "zoë"`,
		changed("SASL_SSL", "TLS"):                   `1.json:3: invalid securityProtocol "TLS"`,

		changed(`"nodeId"`, `"closedAt": "2026-01-01T00:00:00.000Z", "nodeId"`):                   "1.json:3: not a snapshot: this is the output of --closed",
		with(good, kafka("", 1)) + strings.Replace(with(good, kafka("", 1)), `"a"`, `"other"`, 1): "a snapshot is of one cluster",
	} {
		if _, err := read(t, text); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Read(%q) = %v, want %q", text, err, want)
		}
	}
}

func TestAFileAboveTheLimitIsNotRead(t *testing.T) {
	t.Parallel()
	file, err := os.Create(filepath.Join(t.TempDir(), "large.json"))
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	if err = file.Truncate(MaxBytes + 1); err != nil {
		t.Fatal(err)
	}
	if _, err = Read([]string{"-"}, file); err == nil || !strings.Contains(err.Error(), "standard input: the snapshot is larger than the limit of 512 MiB") {
		t.Errorf("Read = %v, want the limit", err)
	}
}

func TestTheSnapshotsKafkaVersionReplacesAnAssumedOne(t *testing.T) {
	t.Parallel()
	flag := kafkaversion.Version{Name: "4.4", CIDR: true, Known: true, Source: kafkaversion.FromFlag}
	for _, c := range []struct {
		given    kafkaversion.Version
		versions []string
		want     string
		warns    bool
	}{
		{kafkaversion.Default(), []string{"3.9.1"}, "Kafka 3.9.1 (from the snapshot)", false},
		{kafkaversion.Default(), []string{""}, "Kafka 4.4 (assumed)", false},
		{kafkaversion.Default(), []string{"4.4.0", "4.3.0"}, "Kafka 4.4 (assumed)", true},
		{flag, []string{"3.9.1"}, "Kafka 4.4 (from --kafka-version)", true},
	} {
		var text strings.Builder
		for _, v := range c.versions {
			text.WriteString(with(list(wideRow), kafka(v, 1)))
		}
		s, err := Read([]string{"-"}, strings.NewReader(text.String()))
		if err != nil {
			t.Fatal(err)
		}
		if got, warning := s.Version(c.given); got.String() != c.want || (warning != "") != c.warns {
			t.Errorf("Version(%s) of %q = %s, %q, want %s", c.given, c.versions, got, warning, c.want)
		}
	}
}
