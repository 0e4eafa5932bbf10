package batch

import (
	"encoding/binary"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/brokerlab/brokerlab/broker/internal/engine/batch/batchtest"
)

func TestBatchesAreValidatedAsInKafka(t *testing.T) {
	t.Parallel()
	change := func(at int, b ...byte) func([]byte) []byte {
		return func(batch []byte) []byte {
			copy(batch[at:], b)
			return batchtest.UpdateCRC(batch)
		}
	}
	tests := map[string]struct {
		change  func([]byte) []byte
		version int16
		want    *kerr.Error
	}{
		"a good batch passes":               {want: nil},
		"no batch":                          {change: func([]byte) []byte { return nil }, want: kerr.InvalidRecord},
		"cut off in the header":             {change: func(b []byte) []byte { return b[:10] }, want: kerr.CorruptMessage},
		"cut off in the records":            {change: func(b []byte) []byte { return b[:len(b)-1] }, want: kerr.CorruptMessage},
		"two batches":                       {change: func(b []byte) []byte { return append(b, b...) }, want: kerr.InvalidRecord},
		"an old message format":             {change: change(MagicAt, 1), want: kerr.InvalidRecord},
		"a wrong checksum":                  {change: func(b []byte) []byte { b[CRCAt] ^= 1; return b }, want: kerr.CorruptMessage},
		"an unknown codec":                  {change: change(AttributesAt, 0, 5), want: kerr.CorruptMessage},
		"zstd before version 7":             {change: change(AttributesAt, 0, 4), version: 6, want: kerr.UnsupportedCompressionType},
		"zstd that is not zstd":             {change: change(AttributesAt, 0, 4), version: 7, want: kerr.InvalidRecord},
		"a control batch":                   {change: change(AttributesAt, 0, 0x20), want: kerr.InvalidRecord},
		"no record":                         {change: change(CountAt, 0, 0, 0, 0), want: kerr.InvalidRecord},
		"a negative count":                  {change: change(CountAt, 0xff, 0xff, 0xff, 0xfe), want: kerr.InvalidRecord},
		"a last offset that does not match": {change: change(LastDeltaAt, 0, 0, 0, 9), want: kerr.InvalidRecord},
		"more records counted than there are": {change: func(b []byte) []byte {
			return change(LastDeltaAt, 0, 0, 0, 3)(change(CountAt, 0, 0, 0, 4)(b))
		}, want: kerr.InvalidRecord},
		"a base offset":                    {change: change(7, 1), want: kerr.InvalidRecord},
		"a negative sequence":              {change: change(ProducerIDAt, 0, 0, 0, 0, 0, 0, 0, 1), want: kerr.InvalidRecord},
		"a transaction without a producer": {change: change(AttributesAt, 0, 0x10), want: kerr.InvalidRecord},
		"a record with a wrong length":     {change: change(HeaderSize, 0x7e), want: kerr.InvalidRecord},
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			b := batchtest.Plain(3)
			if test.change != nil {
				b = test.change(b)
			}
			version := test.version
			if version == 0 {
				version = 9
			}
			got := new(Validator).check(b, version, new(int64(MaxDecompressedRequest)))
			if got.err != test.want {
				t.Errorf("check() = %v %q, want %v", got.err, got.message, test.want)
			}
		})
	}
}

func FuzzCheckBatchAcceptsOnlyWhatKmsgReads(f *testing.F) {
	for n := range int32(4) {
		f.Add(batchtest.Plain(n + 1))
	}
	var validator Validator
	f.Fuzz(func(t *testing.T, b []byte) {
		if len(b) > HeaderSize {
			b = batchtest.UpdateCRC(b)
		}
		if validator.check(b, 9, new(int64(MaxDecompressedRequest))).err != nil {
			return
		}
		var batch kmsg.RecordBatch
		if err := batch.ReadFrom(b); err != nil {
			t.Fatalf("an accepted batch can't be read: %v", err)
		}
		if batch.Attributes&AttrCodec != 0 {
			return
		}
		rest := batch.Records
		for i := range batch.NumRecords {
			r := kmsg.NewRecord()
			if err := r.ReadFrom(rest); err != nil {
				t.Fatalf("record %d of an accepted batch can't be read: %v", i, err)
			}
			rest = rest[min(len(rest), varintLen(r.Length)+int(r.Length)):]
		}
	})
}

func varintLen(v int32) int { return len(binary.AppendVarint(nil, int64(v))) }

func TestCompressedBatchesAreDecompressedAndValidated(t *testing.T) {
	t.Parallel()
	records := batchtest.Plain(500)[HeaderSize:]
	var validator Validator
	for codec := codecGzip; codec <= codecZstd; codec++ {
		if v := validator.check(batchtest.Compressed(t, codec, records, 500), 9, new(int64(MaxDecompressedRequest))); v.err != nil {
			t.Errorf("codec %d: a good batch = %v %q", codec, v.err, v.message)
		}
		for _, n := range []int32{499, 501, 1 << 30} {
			if v := validator.check(batchtest.Compressed(t, codec, records, n), 9, new(int64(MaxDecompressedRequest))); v.err != kerr.InvalidRecord {
				t.Errorf("codec %d: %d records said to be 500 = %v, want %v", codec, n, v.err, kerr.InvalidRecord)
			}
		}
		cut := batchtest.Compressed(t, codec, records, 500)
		cut = cut[:len(cut)-9]
		binary.BigEndian.PutUint32(cut[LengthAt:], uint32(len(cut)-LogOverhead))
		if v := validator.check(batchtest.UpdateCRC(cut), 9, new(int64(MaxDecompressedRequest))); v.err == nil {
			t.Errorf("codec %d: a batch that is cut off was accepted", codec)
		}
	}
}

// Java cannot read LZ4 frames whose blocks depend on each other, so Java consumers could not read such a batch.
func TestDependentLZ4BlocksAreRejectedAsInKafka(t *testing.T) {
	t.Parallel()
	linked := batchtest.Compressed(t, codecLz4, batchtest.Plain(500)[HeaderSize:], 500)
	linked[HeaderSize+4] &^= 1 << 5
	var validator Validator
	if v := validator.check(batchtest.UpdateCRC(linked), 9, new(int64(MaxDecompressedRequest))); v.err != kerr.UnknownServerError {
		t.Errorf("a batch with linked blocks = %v %q, want %v", v.err, v.message, kerr.UnknownServerError)
	}
}

func TestABatchTooLargeAfterDecompressionIsRejected(t *testing.T) {
	t.Parallel()
	const size = 1 << 20
	r := kmsg.NewRecord()
	r.Value = make([]byte, size)
	r.Length = int32(len(r.AppendTo(nil)[1:]))
	records := r.AppendTo(nil)
	var validator Validator
	for codec := codecGzip; codec <= codecZstd; codec++ {
		b := batchtest.Compressed(t, codec, records, 1)
		budget := int64(2*size + size/2)
		for i, want := range []*kerr.Error{nil, nil, kerr.MessageTooLarge, kerr.MessageTooLarge} {
			if v := validator.check(b, 9, &budget); v.err != want {
				t.Errorf("codec %d: batch %d of %d bytes that unpack to %d = %v, want %v", codec, i, len(b), len(records), v.err, want)
			}
		}
	}
}

func TestABatchThatClaimsLogAppendTimeIsRefused(t *testing.T) {
	b, budget := batchtest.Plain(1), int64(MaxDecompressedRequest)
	b[AttributesAt+1] |= AttrLogAppendTime
	if got := new(Validator).check(batchtest.UpdateCRC(b), 9, &budget); !errors.Is(got.err, kerr.InvalidTimestamp) {
		t.Errorf("check = %v, want INVALID_TIMESTAMP", got)
	}
}

func TestKeysAreCheckedInCompressedBatches(t *testing.T) {
	for codec := codecGzip; codec <= codecZstd; codec++ {
		validator := new(Validator)
		if validator.allRecords(batchtest.Compressed(t, codec, batchtest.Keyless()[HeaderSize:], 1), hasKey) || !validator.allRecords(batchtest.Compressed(t, codec, batchtest.Plain(2)[HeaderSize:], 2), hasKey) {
			t.Errorf("keys are not seen in a batch packed with codec %d", codec)
		}
	}
}
