package batch

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"io"
	"math"
	"sync"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
	"github.com/pierrec/lz4/v4"
	"github.com/twmb/franz-go/pkg/kerr"
)

// Compression codecs of record batches.
const (
	codecNone = iota
	codecGzip
	codecSnappy
	codecLz4
	codecZstd
)

const (
	// maxDecompressedBatch limits the size of one batch after decompression, because kfake decompresses a whole batch
	// in memory to look up a timestamp. A larger batch gets MESSAGE_TOO_LARGE, which makes producers split it.
	maxDecompressedBatch = 128 << 20
	// MaxDecompressedRequest limits the decompressed size of all batches of one request, which bounds its CPU time.
	MaxDecompressedRequest = 4 * maxDecompressedBatch
)

// errTooLarge means that a batch exceeds its size limit after decompression.
var errTooLarge = errors.New("the batch is too large after decompression")

// decompressors decompresses record batches in order to validate them, and pools the decoders. The zero value is ready
// to use.
type decompressors struct {
	gzip, snappy, lz4, zstd, bufferedReaders sync.Pool
}

// check decompresses and validates records. There must be exactly count records, each must pass isValid, and their
// decompressed size must exceed neither *budget nor maxDecompressedBatch. check subtracts the decompressed size from
// *budget.
func (d *decompressors) check(
	compressed []byte, codec uint16, count int32, budget *int64, isValid recordCheck,
) rejection {
	if codec == codecLz4 && hasDependentBlocks(compressed) {
		return rejection{kerr.UnknownServerError, "Dependent block stream is unsupported."}
	}
	src, release, err := d.newReader(compressed, codec)
	if err == nil {
		defer release()
		err = d.checkWithinBudget(src, count, budget, isValid)
	}
	switch {
	case err == nil:
		return rejection{}
	case errors.Is(err, errTooLarge), errors.Is(err, zstd.ErrDecoderSizeExceeded),
		errors.Is(err, zstd.ErrWindowSizeExceeded):
		return rejection{kerr.MessageTooLarge, "The record batch is too large after decompression."}
	default:
		return rejection{kerr.InvalidRecord, "The records do not match the batch that holds them."}
	}
}

// hasDependentBlocks reports whether an LZ4 frame declares that its blocks depend on each other. Java consumers cannot
// read such frames, so Kafka rejects them.
func hasDependentBlocks(frame []byte) bool {
	const flagsOffset, independentBlocks = 4, 1 << 5 // the flags follow the magic number
	return len(frame) > flagsOffset && frame[flagsOffset]&independentBlocks == 0
}

// newReader returns a reader of the decompressed records. When the caller has finished reading, it must call release to
// return the decoder to its pool.
func (d *decompressors) newReader(compressed []byte, codec uint16) (src io.Reader, release func(), err error) {
	in := bytes.NewReader(compressed)
	switch codec {
	case codecGzip:
		decoder, ok := d.gzip.Get().(*gzip.Reader)
		if !ok {
			decoder = new(gzip.Reader)
		}
		if err = decoder.Reset(in); err != nil {
			d.gzip.Put(decoder)
			return nil, nil, err
		}
		return decoder, func() { d.gzip.Put(decoder) }, nil
	case codecSnappy:
		decoder, ok := d.snappy.Get().(*snappyReader)
		if !ok {
			decoder = new(snappyReader)
		}
		decoder.reset(compressed)
		return decoder, func() {
			decoder.reset(nil)
			d.snappy.Put(decoder)
		}, nil
	case codecLz4:
		decoder, ok := d.lz4.Get().(*lz4.Reader)
		if !ok {
			decoder = lz4.NewReader(nil)
		}
		decoder.Reset(in)
		return decoder, func() { d.lz4.Put(decoder) }, nil
	case codecZstd:
		decoder, ok := d.zstd.Get().(*zstd.Decoder)
		if !ok {
			// With a concurrency of 1 the decoder starts no goroutines, so nothing leaks when the pool drops it.
			decoder, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderLowmem(true),
				zstd.WithDecoderMaxMemory(maxDecompressedBatch))
			if err != nil {
				return nil, nil, err
			}
		}
		err = decoder.Reset(in)
		if err != nil {
			return nil, nil, err
		}
		return decoder, func() { d.zstd.Put(decoder) }, nil
	default:
		return nil, nil, errors.New("unknown codec")
	}
}

// checkWithinBudget runs checkRecordStream on src, and subtracts the number of bytes read from *budget. It returns
// errTooLarge if src has more than *budget or maxDecompressedBatch bytes. To detect that, it reads up to one byte
// beyond the limit.
func (d *decompressors) checkWithinBudget(src io.Reader, count int32, budget *int64, isValid recordCheck) error {
	maxRead := min(*budget, maxDecompressedBatch) + 1
	limited := &io.LimitedReader{R: src, N: maxRead}
	defer func() {
		bytesRead := maxRead - limited.N
		*budget = max(0, *budget-bytesRead)
	}()
	r, ok := d.bufferedReaders.Get().(*bufio.Reader)
	if !ok {
		const bufferSize = 16 << 10
		r = bufio.NewReaderSize(nil, bufferSize)
	}
	r.Reset(limited)
	defer func() {
		r.Reset(nil)
		d.bufferedReaders.Put(r)
	}()
	err := checkRecordStream(r, limited, count, isValid)
	if err != nil && limited.N <= 0 {
		return errTooLarge
	}
	return err
}

// checkRecordStream reads the given number of records from r, checks each with isValid, and then expects the end of the
// stream. The limited parameter is the reader underneath r, which shows how much of the size limit is left.
func checkRecordStream(r *bufio.Reader, limited *io.LimitedReader, count int32, isValid recordCheck) error {
	errMismatch := errors.New("the records do not match their batch")
	var record []byte
	for i := range count {
		length, err := binary.ReadVarint(r)
		if err != nil {
			return err
		}
		switch {
		case length < 0 || length > math.MaxInt32:
			return errMismatch
		case length > limited.N+int64(r.Buffered()):
			return errTooLarge
		}
		if record, err = readGrowing(r, record[:0], int(length)); err != nil {
			return err
		}
		if !isValid(record, i) {
			return errMismatch
		}
	}
	switch _, err := r.ReadByte(); {
	case err == nil:
		return errMismatch
	case limited.N <= 0:
		return errTooLarge
	case errors.Is(err, io.EOF):
		return nil
	default:
		return err
	}
}

// readGrowing reads from r until buf has n bytes. It grows buf in steps as data arrives, so a record that declares a
// false length cannot cause a large allocation.
func readGrowing(r io.Reader, buf []byte, n int) ([]byte, error) {
	const step = 64 << 10
	for len(buf) < n {
		chunk := min(n-len(buf), step)
		start := len(buf)
		buf = append(buf, make([]byte, chunk)...)
		if _, err := io.ReadFull(r, buf[start:]); err != nil {
			return buf, err
		}
	}
	return buf, nil
}

// Java's snappy stream (xerial) starts with a magic string and two version numbers. Length-prefixed blocks follow.
const (
	xerialMagic      = "\x82SNAPPY\x00"
	xerialHeaderSize = len(xerialMagic) + 8
)

// snappyReader decompresses both snappy formats that Kafka accepts: a single raw block, and xerial's length-prefixed
// blocks.
type snappyReader struct {
	compressed []byte
	xerial     bool
	block      []byte // the current block, decompressed
	unread     []byte
}

// reset switches the reader to new input. It drops the block buffer if that has grown large.
func (s *snappyReader) reset(compressed []byte) {
	const maxRetainedBlock = 1 << 20
	s.compressed, s.unread = compressed, nil
	s.xerial = len(compressed) >= xerialHeaderSize && string(compressed[:len(xerialMagic)]) == xerialMagic
	if s.xerial {
		s.compressed = compressed[xerialHeaderSize:]
	}
	if cap(s.block) > maxRetainedBlock {
		s.block = nil
	}
}

// Read returns decompressed bytes. When the current block is used up, it checks the next block's declared size and
// decompresses that block.
func (s *snappyReader) Read(p []byte) (int, error) {
	for len(s.unread) == 0 {
		if len(s.compressed) == 0 {
			return 0, io.EOF
		}
		block := s.compressed
		s.compressed = nil
		if s.xerial {
			const prefixSize = 4
			if len(block) < prefixSize {
				return 0, io.ErrUnexpectedEOF
			}
			n := int64(binary.BigEndian.Uint32(block))
			if n > int64(len(block)-prefixSize) {
				return 0, io.ErrUnexpectedEOF
			}
			block, s.compressed = block[prefixSize:prefixSize+n], block[prefixSize+n:]
		}
		size, err := snappy.DecodedLen(block)
		if err != nil {
			return 0, err
		}
		if size > maxDecompressedBatch {
			return 0, errTooLarge
		}
		// No valid block expands by a larger factor: at best, snappy turns a 3-byte copy instruction into 64 bytes.
		const maxExpansion = 32
		if size > (len(block)+1)*maxExpansion {
			return 0, errors.New("a snappy block declares an impossible size")
		}
		if s.block, err = snappy.Decode(s.block[:cap(s.block)], block); err != nil {
			return 0, err
		}
		s.unread = s.block
	}
	n := copy(p, s.unread)
	s.unread = s.unread[n:]
	return n, nil
}
