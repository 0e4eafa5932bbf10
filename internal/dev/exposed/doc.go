// Package exposed guards the internal types that other modules can reach through the public API, such as the type of
// the field fleet.Tally.Health. apidiff does not compare them. The tests compare their exported fields and methods with
// compat/exposed.txt. That list has no import paths, so an internal package may move.
//
// The tests run `go list`, whose inputs the test cache does not see. Use `make compat`, or -count=1.
package exposed
