package testenv

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
)

// Binary is like [testbinary.UnderTest], but fails tb on an error.
func Binary(tb testing.TB) string {
	tb.Helper()
	path, err := testbinary.UnderTest()
	if err != nil {
		tb.Fatal(err)
	}
	return path
}
