package topology

import "testing"

func TestAZeroByteInACommentIsAccepted(t *testing.T) {
	if _, err := Parse("lab.yaml", []byte("name: l # a \x00 b\nnodes: {b: {kind: broker}}\n")); err != nil {
		t.Errorf("Parse() = %v, want no error", err)
	}
}
