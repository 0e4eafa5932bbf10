// Package plan works out the state of a scenario's lab at each step, before the run, and refuses a scenario that could pass without
// having tested anything. It needs no lab and no root, and its result is the same on every machine.
//
// This is the only package that loops over a scenario's steps to learn a state. The runner and package verdict read a [Step].
package plan
