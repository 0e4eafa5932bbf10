package batch

import (
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

// The part of a Produce that runs on the caller's goroutine.
func BenchmarkGuardProduce(b *testing.B) {
	records := batchtest.Make(1000, -1, -1, -1)[HeaderSize:]
	var judge Validator
	for codec, name := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		b.Run(name, func(b *testing.B) {
			batch := batchtest.Make(1000, -1, -1, -1)
			if codec != codecNone {
				batch = batchtest.Pack(b, codec, records, 1000)
			}
			b.SetBytes(int64(len(records)))
			b.ReportAllocs()
			for b.Loop() {
				if v := judge.check(batch, 9, new(int64(MaxInflatedRequest))); v.err != nil {
					b.Fatal(v.why)
				}
			}
		})
	}
}
