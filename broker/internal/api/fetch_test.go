package api

import (
	"encoding/binary"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// makeBatches returns consecutive record batches of the given sizes in bytes. Only their length fields are set.
func makeBatches(sizes ...int) (all []byte) {
	const lengthOffset, lengthEnd = 8, 12 // the length field counts the bytes after itself
	for _, size := range sizes {
		b := make([]byte, size)
		binary.BigEndian.PutUint32(b[lengthOffset:], uint32(size-lengthEnd))
		all = append(all, b...)
	}
	return all
}

func TestTrimmedFetchResponseKeepsFirstBatch(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		room int64
		want [3]int
	}{
		{1000, [3]int{0, 300, 200}},
		{500, [3]int{0, 300, 200}},
		{499, [3]int{0, 300, 0}},
		{299, [3]int{0, 100, 0}},
		{-1, [3]int{0, 100, 0}},
	} {
		resp := kmsg.NewPtrFetchResponse()
		resp.Topics = []kmsg.FetchResponseTopic{
			{Partitions: []kmsg.FetchResponseTopicPartition{{}, {RecordBatches: makeBatches(100, 200)}}},
			{Partitions: []kmsg.FetchResponseTopicPartition{{RecordBatches: makeBatches(200)}}},
		}
		trimFetchResponse(resp, c.room)
		got := [3]int{
			len(resp.Topics[0].Partitions[0].RecordBatches), len(resp.Topics[0].Partitions[1].RecordBatches),
			len(resp.Topics[1].Partitions[0].RecordBatches),
		}
		if got != c.want {
			t.Errorf("with room for %d bytes: records of %v bytes, want %v", c.room, got, c.want)
		}
	}
	for _, short := range [][]byte{nil, {1}, make([]byte, 11), makeBatches(100)[:50]} {
		if got := firstBatch(short); len(got) > len(short) {
			t.Errorf("first batch of %d bytes has %d", len(short), len(got))
		}
	}
}
