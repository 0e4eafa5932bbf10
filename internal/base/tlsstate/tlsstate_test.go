package tlsstate

import "testing"

func TestCryptoTLSHasTheFieldsThatIdleConnectionsDrop(t *testing.T) {
	if _, err := Find(); err != nil {
		t.Error(err)
	}
}
