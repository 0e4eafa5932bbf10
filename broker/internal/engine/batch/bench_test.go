package batch

import (
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

// BenchmarkGuardProduce measures batch validation, the part of a Produce request that runs on the caller's goroutine.
func BenchmarkGuardProduce(b *testing.B) {
	records := batchtest.Make(1000, -1, -1, -1)[HeaderSize:]
	var validator Validator
	for codec, name := range []string{"none", "gzip", "snappy", "lz4", "zstd"} {
		b.Run(name, func(b *testing.B) {
			batch := batchtest.Make(1000, -1, -1, -1)
			if codec != codecNone {
				batch = batchtest.Compressed(b, codec, records, 1000)
			}
			b.SetBytes(int64(len(records)))
			b.ReportAllocs()
			for b.Loop() {
				if v := validator.check(batch, 9, new(int64(MaxDecompressedRequest))); v.err != nil {
					b.Fatal(v.message)
				}
			}
		})
	}
}
