// Package e2e has black-box tests that run the built brokerlab binary and real clients. It imports no brokerlab code.
// It tests the guides, examples, packages and scripts. Each other subject has a subdirectory.
// Set BROKERLAB_BINARY to test an existing binary. Otherwise the tests build one, once per run.
package e2e
