package main

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"github.com/goccy/go-yaml"
	"github.com/santhosh-tekuri/jsonschema/v6"

	"github.com/brokerlab/brokerlab/netlab/topology"
)

const (
	topologyDir = "../.." // the directory of package topology, relative to this one
	schemaPath  = "../../docs/lab.schema.json"
)

func TestCommittedSchemaIsFresh(t *testing.T) {
	t.Chdir(topologyDir)
	want, err := generate()
	if err != nil {
		t.Fatal(err)
	}
	got, err := os.ReadFile(schemaPath)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s is not what the source says: run go generate ./netlab/topology", schemaPath)
	}
}

func compileSchema(t *testing.T) *jsonschema.Schema {
	t.Helper()
	schema, err := jsonschema.NewCompiler().Compile(schemaPath)
	if err != nil {
		t.Fatalf("compile the schema: %v", err)
	}
	return schema
}

func TestExamplesResolveAndMatchTheSchema(t *testing.T) {
	t.Chdir(topologyDir)
	schema := compileSchema(t)
	files, err := filepath.Glob("../../examples/*.yaml")
	if err != nil || len(files) == 0 {
		t.Fatalf("Glob = %v, %v, want examples", files, err)
	}
	scenarios, _ := filepath.Glob("../../examples/*/*.yaml")
	for _, file := range append(files, scenarios...) {
		if _, err := topology.Load(file); err != nil {
			t.Errorf("Load(%s) = %v, want nil", file, err)
		}
		text, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		if err := validate(schema, text); err != nil {
			t.Errorf("validate(%s) = %v, want nil", file, err)
		}
	}
}

func TestSchemaRefusesWhatTheParserRefuses(t *testing.T) {
	t.Chdir(topologyDir)
	schema := compileSchema(t)
	for _, text := range []string{
		"nodes: {b: {kind: broker}}",
		"name: x\nbrokers: many",
		"name: x\nbrokers: 1\nsteps: [{assert: {kernel.servd: 1}}]",
		"name: x\nnode: {b: {kind: broker}}",
		"name: x\nnodes: {b: {kind: brocker}}",
		"name: x\nnodes: {b: {kind: exec, cmd: true, ports: [0]}}",
		"name: x\nsubnets: {a: {cidr: {a: 1}}}",
	} {
		if err := validate(schema, []byte(text)); err == nil {
			t.Errorf("validate(%q) = nil, want an error", text)
		}
		if _, err := topology.Parse("lab.yaml", []byte(text)); err == nil {
			t.Errorf("Parse(%q) = nil, want an error", text)
		}
	}
}

func validate(schema *jsonschema.Schema, text []byte) error {
	asJSON, err := yaml.YAMLToJSON(text)
	if err != nil {
		return err
	}
	value, err := jsonschema.UnmarshalJSON(bytes.NewReader(asJSON))
	if err != nil {
		return err
	}
	return schema.Validate(value)
}

func TestSchemaAcceptsRangesVariablesAndNamedPrograms(t *testing.T) {
	t.Chdir(topologyDir)
	const text = `name: x
subnets: {dc: {cidr: 10.1.0.0/24}}
vars: {n: 3, kind: broker, library: java}
nodes: {b: {kind: $kind, expose: [$n]}}
clients: {a: {count: "${n}", reconnect: $library}}
steps:
  - {connect: a, until: {connected: 100%, a.admission.p99.9: "< 1s"}}
  - {exec: {name: app, in: dc, cmd: x, background: true}, until: {dc.kernel.established: [">= 3", "<= 6"]}}
  - {await: app, status: 3, output: done, assert: {dc.kernel.attempts: [">= 3", "<= 6"]}}
`
	if err := validate(compileSchema(t), []byte(text)); err != nil {
		t.Errorf("validate = %v, want nil", err)
	}
	if _, err := topology.Parse("lab.yaml", []byte(text)); err != nil {
		t.Errorf("Parse = %v, want nil", err)
	}
}
