// Package suitekit holds the fixture and the helpers that several suites share.
//
// A suite can embed [Fixture] in a fixture of its own, and add the steps that only that suite needs. Like a stage, a
// fixture belongs to one spec and is removed when that spec ends. The package also builds the requests and formats the
// figures that more than one suite uses.
//
// It registers no specs and sets no labels. Helpers that suites outside this module need belong in package stage.
package suitekit
