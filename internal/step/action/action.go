// Package action describes the traits of each scenario action. The parser, the plan and the runner test for a trait
// instead of listing actions, so that none of them can miss a new action.
package action

import (
	"fmt"
	"maps"
	"slices"
)

// Scope is which brokers an action sends admin requests to.
type Scope int

// The scopes.
const (
	NoBroker     Scope = iota
	NamedBrokers       // those among the step's names
	AllBrokers
)

// Traits is what an action does to the groups, nodes or programs that its step names.
type Traits struct {
	Connects, Disconnects bool // client groups
	Ends, Starts          bool // a node's process; an action with both ends it first
	Pauses, Resumes       bool // a node's process
	Runs                  bool // a user's program

	// Waits is set if the action waits for a program or node to end by itself. Clients are observed meanwhile.
	Waits bool
	// ChecksExit is set if the step may have the keys status and output.
	ChecksExit bool
	// TakesTime is set if counters count during the action, so that the step may assert them without waiting.
	TakesTime bool
	// Administers selects the brokers to which the action needs the runner's admin connection.
	Administers Scope
	// Disturbs is set if the action may break connections without telling their clients.
	Disturbs bool
	// ChangesCredentials is set if the next connection of some group depends on the action.
	ChangesCredentials bool
	// KeepsResponses is set if responses to requests from before the action still count. Otherwise only later requests
	// do.
	KeepsResponses bool
	// KeepsErrors is set if errors from before the action count, because ending a process may cause them.
	KeepsErrors bool
}

// Stops reports whether a node has no process after the action.
func (t Traits) Stops() bool { return t.Ends && !t.Starts }

// Signals reports whether the action ends a process itself, which also ends a pause.
func (t Traits) Signals() bool { return t.Ends && !t.Waits }

// table has a row for each action, by its key in a file.
//
//nolint:gochecknoglobals // immutable
var table = map[string]Traits{
	"":           {KeepsResponses: true},                    // the step only waits or asserts
	"connect":    {Connects: true, KeepsResponses: true},    // no network path changes
	"disconnect": {Disconnects: true, KeepsResponses: true}, // no network path changes
	"stop":       {Ends: true, ChecksExit: true, TakesTime: true, KeepsErrors: true},
	"kill":       {Ends: true, TakesTime: true, KeepsErrors: true},
	"start":      {Starts: true},
	"restart":    {Ends: true, Starts: true, TakesTime: true, KeepsErrors: true},
	// the step measures the time spent waiting
	"await": {Ends: true, Waits: true, ChecksExit: true, KeepsResponses: true},
	// the step measures the time spent waiting
	"exec":         {Runs: true, Waits: true, ChecksExit: true, KeepsResponses: true},
	"pause":        {Pauses: true, Disturbs: true},
	"resume":       {Resumes: true},
	"cut":          {Disturbs: true},
	"heal":         {},
	"link":         {Disturbs: true},
	"config":       {Administers: NamedBrokers},
	"acls":         {Administers: AllBrokers},
	"quota":        {Administers: AllBrokers},
	"certificate":  {Administers: NamedBrokers, ChangesCredentials: true},
	"trust":        {Administers: NamedBrokers, ChangesCredentials: true},
	"password":     {Administers: AllBrokers, ChangesCredentials: true},
	"use-password": {ChangesCredentials: true},
}

// Of returns the traits of an action. It panics for one without a row, which would otherwise seem to do nothing.
func Of[Name ~string](name Name) Traits {
	traits, ok := table[string(name)]
	if !ok {
		panic(fmt.Sprintf("action %q has no row in the table of package action", name))
	}
	return traits
}

// Names returns the actions that have a row, sorted.
func Names() []string { return slices.Sorted(maps.Keys(table)) }
