// Package topology parses and validates lab files, the YAML files that describe a lab's nodes and subnets, and
// optionally a scenario to run in it.
//
// A file is processed in two steps. Parsing produces a [File], which holds the keys as written and is described by
// docs/lab.schema.json. Resolving turns that into a [Lab]: it applies defaults, assigns addresses and ports, and checks
// that names are unique and references are valid. A [Lab] from [Load], [Parse] or [File.Resolve] is ready to be built.
// All problems of a file are reported together in an [InvalidError], each with its line and column.
//
// The package only reads files. Package netlab builds the lab.
package topology

//go:generate go run ./internal/schema ../../docs/lab.schema.json
