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

const outputFile = "methods_gen.go"

//go:embed methods.tmpl
var methodsTemplate string

// api holds the name of an API and the name of the constant for its default key.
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
	check := flag.Bool("check", false, "fail if "+outputFile+" is stale, and write nothing")
	flag.Parse()
	if err := run(*check); err != nil {
		_, _ = os.Stderr.WriteString("methodgen: " + err.Error() + "\n")
		os.Exit(1) //nolint:forbidigo // main sets the exit status
	}
}

// run generates the methods and writes them to outputFile. With checkOnly, it writes nothing, and returns an error if
// the existing file differs.
func run(checkOnly bool) error {
	var raw bytes.Buffer
	tmpl := template.Must(template.New(outputFile).Parse(methodsTemplate))
	if err := tmpl.Execute(&raw, apis()); err != nil {
		return err
	}
	source, err := format.Source(raw.Bytes())
	if err != nil {
		return err
	}
	if !checkOnly {
		return os.WriteFile(outputFile, source, 0o600)
	}
	committed, err := os.ReadFile(outputFile)
	if err == nil && !bytes.Equal(committed, source) {
		return errors.New(outputFile + " is stale: run go generate ./broker/protocol")
	}
	return err
}
