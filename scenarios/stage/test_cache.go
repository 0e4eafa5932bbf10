package stage

import (
	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
	"github.com/brokerlab/brokerlab/internal/lab/templab"
	"github.com/brokerlab/brokerlab/netlab/topology"
)

// watchInputs makes `go test` run the suite again when a file or a variable that a lab uses has changed.
func watchInputs(lab *topology.Lab) {
	inputs := templab.InputsOf(lab)
	testbinary.WatchInputs(inputs.Files, inputs.Variables)
}

// watchRelease is like [watchInputs], for an Apache Kafka that runs outside a lab, or whose absence skips a spec.
func (p Product) watchRelease() {
	watchInputs(&topology.Lab{Nodes: []topology.Node{{Kind: topology.Kafka, Version: p.Kafka, Home: p.Home}}})
}
