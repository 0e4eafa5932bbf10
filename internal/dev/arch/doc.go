// Package arch enforces the rules of ARCHITECTURE.md. Its tests parse the sources and fail if, for example, a package
// has a forbidden import, a package comment is missing, or a spec is focused.
//
// The tests parse the files themselves. A test that ran `go list` would be cached incorrectly, because the test cache
// does not see the files that a child process reads.
package arch
