package aclgrid

import (
	"slices"
	"testing"

	"github.com/brokerlab/brokerlab/broker/acl"
)

func TestACellCreditsAnACLOnlyWithTheOperationsThatItDecides(t *testing.T) {
	v := newGridView(&Grid{Results: []Result{{Label: "denied", Symbol: "✓"}, {Label: "not checked"}}})
	got := v.lines([]Decision{{Operation: acl.Write}, {Operation: acl.Read, ACLs: []int{15}}})
	if want := []lineView{{Text: "✓ denied: READ (#15)"}, {Text: "✓ denied: WRITE"}}; !slices.Equal(got, want) {
		t.Errorf("lines = %v, want %v", got, want)
	}
}
