package kit

import (
	"testing"

	"github.com/brokerlab/brokerlab/internal/dev/testenv/testbinary"
)

// Binary is like [FindBinary], but fails tb on an error.
func Binary(tb testing.TB) string {
	tb.Helper()
	path, err := FindBinary()
	if err != nil {
		tb.Fatal(err)
	}
	return path
}

// FindBinary returns the path of the brokerlab under test, as [testbinary.UnderTest] describes.
func FindBinary() (string, error) { return testbinary.UnderTest() }
