package topology

import (
	"fmt"
	"strings"
	"testing"
)

// The names are classified by how glibc's getaddrinfo and Java 17's InetAddress.getByName treat them.
func TestBrokerNamesThatReadAsAddressesAreRefused(t *testing.T) {
	const text = "name: \"1\"\nnodes: {%q: {kind: broker}}\nsubnets: {\"2\": {cidr: 10.1.0.0/24}}\n"
	for name := range strings.FieldsSeq("101 0 089 0101 0x7f 0X7F 4294967295 04294967295 0xffffffff 037777777777 000000000000089 0x00000000000000000001") {
		want := fmt.Sprintf("lab.yaml:2:9: clients read the name %q as an IPv4 address", name)
		if _, err := Parse("lab.yaml", fmt.Appendf(nil, text, name)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("Parse with node %s = %v, want %q", name, err, want)
		}
	}
	for name := range strings.FieldsSeq("0x 0xg 4294967296 0x100000000 040000000000 0000000000000089 1e3 1-2 0b1 0o7 1a beef") {
		if lab, err := Parse("lab.yaml", fmt.Appendf(nil, text, name)); err != nil || len(lab.NameWarnings()) > 0 {
			t.Errorf("Parse with node %s = %v, want no error and no warning", name, err)
		}
	}
}

func TestANumberedNodeThatWorksWithoutItsNameGetsAWarning(t *testing.T) {
	for _, text := range []string{
		`nodes: {"101": {kind: exec, cmd: sleep 9}}`,
		`nodes: {"101": {kind: broker, expose: [29192]}}`,
		`nodes: {"101": {kind: broker, addresses: 10.0.0.1, listeners: "PLAINTEXT://10.0.0.1:9092"}}`,
		`nodes: {"101": {kind: broker, config: {advertised.listeners: "PLAINTEXT://198.18.0.1:9092"}}}`,
		"nodes: {\"101\": {kind: broker}}\nsubnets: {s: {cidr: 10.1.0.0/24}}\nexpect: [" + expectEntry + "]",
	} {
		lab, err := Parse("lab.yaml", []byte("name: x\n"+text))
		if err != nil || len(lab.NameWarnings()) != 1 {
			t.Errorf("Parse(%s) = %v, want a lab with one warning", text, err)
		}
	}
}
