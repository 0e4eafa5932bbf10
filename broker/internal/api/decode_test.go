package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// Kafka's message classes refuse null for a non-nullable array, but kmsg decodes it as an empty array.
func TestHasNullArrayDetectsNullInNonNullableArray(t *testing.T) {
	t.Parallel()
	nullArray := []byte{0xff, 0xff, 0xff, 0xff}
	emptyArray := []byte{0, 0, 0, 0}
	for _, c := range []struct {
		name    string
		req     kmsg.Request
		version int16
		body    []byte
		want    bool
	}{
		{"metadata of no topics before nulls", kmsg.NewPtrMetadataRequest(), 0, nullArray, true},
		{"metadata of empty topics", kmsg.NewPtrMetadataRequest(), 0, emptyArray, false},
		{"metadata of all topics", kmsg.NewPtrMetadataRequest(), 1, nullArray, false},
		{"metadata of none", kmsg.NewPtrMetadataRequest(), 1, emptyArray, false},
		{"groups", kmsg.NewPtrDescribeGroupsRequest(), 0, nullArray, true},
		{"no groups", kmsg.NewPtrDescribeGroupsRequest(), 0, emptyArray, false},
		{"groups of a flexible version", kmsg.NewPtrDescribeGroupsRequest(), 5, []byte{0, 0, 0}, true},
		{"no groups of a flexible version", kmsg.NewPtrDescribeGroupsRequest(), 5, []byte{1, 0, 0}, false},
		{"all topics of a flexible version", kmsg.NewPtrMetadataRequest(), 9, []byte{0, 1, 0, 0, 0}, false},
		{"what is behind the end", kmsg.NewPtrDescribeGroupsRequest(), 0, append(emptyArray, nullArray...), false},
	} {
		c.req.SetVersion(c.version)
		if err := c.req.ReadFrom(c.body); err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if got := hasNullArray(c.req, c.body); got != c.want {
			t.Errorf("%s: hasNullArray = %t, want %t", c.name, got, c.want)
		}
	}
}
