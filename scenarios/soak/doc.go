// Package soak repeats for minutes what elsewhere is tested a few times: labs killed while they are built, and connections by
// the million, with limits and without. Its files have the build tag soak. `make soak` runs them after the model test of
// e2e/storage, which kills brokers while they are written to.
package soak
