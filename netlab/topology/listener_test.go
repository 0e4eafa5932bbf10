package topology

import (
	"slices"
	"testing"
)

func TestCommasSeparateListeners(t *testing.T) {
	for _, listeners := range []string{
		"PLAINTEXT://:9092,SSL://:9093,SASL_SSL://[::]:9095",
		"PLAINTEXT://:9092, SSL://:9093,\n      SASL_SSL://[::]:9095",
		`["PLAINTEXT://:9092,SSL://:9093", "SASL_SSL://[::]:9095"]`,
	} {
		lab, err := Parse("lab.yaml", []byte("name: x\nnodes:\n  b:\n    kind: broker\n    listeners: "+listeners+"\n"))
		if err != nil || !slices.Equal(lab.Nodes[0].Ports, []uint16{9092, 9093, 9095}) {
			t.Errorf("Parse with listeners %s = %+v, %v, want three listeners", listeners, lab, err)
		}
	}
}
