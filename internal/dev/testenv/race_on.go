//go:build race

package testenv

// Race reports whether the test was built with the race detector, which slows computation about tenfold.
const Race = true
