// Command methodgen generates methods_gen.go in package protocol. That file has the methods that kmsg's interfaces
// require, which are the same for every message. "go generate" runs it in that package's directory. With -check, it
// writes nothing and fails if the file is out of date.
package main

import (
	"bytes"
	_ "embed" // for the go:embed directive below
	"errors"
	"flag"
	"go/format"
	"os"
	"text/template"
)

const output = "methods_gen.go"

//go:embed methods.tmpl
var methods string

// api names a request and response pair, and the constant of its default key.
type api struct{ Name, Key string }

// Types returns the names of the API's request and response structs.
func (a api) Types() []string { return []string{a.Name + "Request", a.Name + "Response"} }

func apis() []api {
	return []api{
		{"ListClientConnections", "DefaultListClientConnectionsKey"},
		{"PushConfig", "DefaultPushConfigKey"},
		{"DescribeConnections", "DefaultDescribeConnectionsKey"},
		{"DescribeKernel", "DefaultDescribeKernelKey"},
		{"DescribeClosedConnections", "DefaultDescribeClosedKey"},
		{"DescribeLimits", "DefaultDescribeLimitsKey"},
		{"CloseConnections", "DefaultCloseConnectionsKey"},
		{"DescribeConnectionTimeline", "DefaultDescribeTimelineKey"},
		{"DescribeClientConfigs", "DefaultDescribeClientConfigsKey"},
		{"DescribeMetadata", "DefaultDescribeMetadataKey"},
	}
}

func main() {
	check := flag.Bool("check", false, "fail if "+output+" is stale, and write nothing")
	flag.Parse()
	if err := run(*check); err != nil {
		_, _ = os.Stderr.WriteString("methodgen: " + err.Error() + "\n")
		os.Exit(1) //nolint:forbidigo // main sets the exit status
	}
}

func run(check bool) error {
	var raw bytes.Buffer
	if err := template.Must(template.New(output).Parse(methods)).Execute(&raw, apis()); err != nil {
		return err
	}
	source, err := format.Source(raw.Bytes())
	if err != nil {
		return err
	}
	if !check {
		return os.WriteFile(output, source, 0o600)
	}
	committed, err := os.ReadFile(output)
	if err == nil && !bytes.Equal(committed, source) {
		return errors.New(output + " is stale: run go generate ./broker/protocol")
	}
	return err
}
