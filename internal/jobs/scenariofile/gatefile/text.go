package gatefile

import (
	"bytes"
	"fmt"

	"github.com/brokerlab/brokerlab/internal/base/textfmt"
	"github.com/brokerlab/brokerlab/internal/lab/labconfig"
)

// nodeName is unlikely to be a host of the file, whose advertised port the lab would then keep.
const nodeName = "my-broker"

// printer writes one line of the scenario.
type printer func(format string, args ...any)

func (d *draft) text() []byte {
	var b bytes.Buffer
	line := func(format string, args ...any) { fmt.Fprintf(&b, format+"\n", args...) }
	line("# Written by brokerlab lab init. Run it when the config-file changes: brokerlab run FILE")
	line("name: %s", textfmt.YAMLQuote(d.Name))
	d.writeNode(line)
	line("\n# Everything below is made up. Edit the counts and the subnet to match your applications.")
	line("subnets:\n  apps: {cidr: %s}", d.clients.Subnet())
	b.WriteString(d.clients.Text("connect all", nil))
	line("  - restart: %s\n    until: {working: 100%%}\n    timeout: 60s", nodeName)
	return b.Bytes()
}

func (d *draft) writeNode(line printer) {
	line("nodes:\n  %s:\n    kind: broker\n    config-file: %s", nodeName, textfmt.YAMLQuote(d.configFile))
	if d.Service != "" {
		line("    config-service: %s", textfmt.YAMLQuote(d.Service))
	}
	if len(d.config)+len(d.stores) > 0 {
		line("    config:")
	}
	for _, c := range d.config.Last() {
		line("      %s: %s", textfmt.YAMLQuote(c.Key), textfmt.YAMLQuote(c.Value))
	}
	for _, key := range d.stores {
		line(`      %s: "" # selects the lab's store, which matches its clients`, textfmt.YAMLQuote(key))
	}
	line("    # Review each change here. For \"present\", only adding or removing the key counts.")
	if len(d.record) == 0 {
		line("    accepted: {}")
		return
	}
	line("    accepted:")
	for _, e := range d.record {
		line("      %s", labconfig.YAMLEntry(e.Key, e.Value))
	}
}
