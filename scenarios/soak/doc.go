// Package soak holds long-running tests, which repeat an operation for minutes to find leaks and rare races. They kill
// labs while they are being built, and open a million connections to a broker, with and without connection limits. The
// test files have the build tag "soak", and `make soak` runs them.
package soak
