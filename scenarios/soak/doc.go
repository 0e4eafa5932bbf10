// Package soak holds tests that repeat for minutes what other tests do a few times. They kill labs while they are being
// built, and open a million connections to a broker, with and without limits. The test files have the build tag soak.
// `make soak` runs them after the model test of e2e/storage, which kills brokers during writes.
package soak
