package keystore

import (
	"encoding/asn1"
	"encoding/binary"
	"errors"
	"fmt"
)

// The libraries that read stores trust the sizes in a file, even an entry length of 4 GB or two billion password hash
// iterations. The checks in this file run first, and reject a damaged file with impossible JKS lengths or too many
// iterations for its PKCS12 MAC.

// maxIterations limits the hash iterations for the MAC of a PKCS12 file. Five million iterations take a few seconds,
// and are far above Java's default of 10,000.
const maxIterations = 5_000_000

var errTruncated = errors.New("the file is damaged: an entry is truncated")

// jksBody returns a JKS file up to its digest. It returns an error if a length exceeds the rest of the file, or an
// entry has an unknown type. The format is that of sun.security.provider.JavaKeyStore.
func jksBody(content []byte) ([]byte, error) {
	const (
		magicSize                     = 4
		privateKeyTag, trustedCertTag = 1, 2
		timestampSize                 = 8
		firstVersionWithCertType      = 2
	)
	r := lengthReader{remaining: content}
	r.skip(magicSize)
	hasCertificateType := r.uint32() >= firstVersionWithCertType
	skipCertificate := func() {
		if hasCertificateType {
			r.skip(int64(r.uint16())) // the certificate's type, which has a 16-bit length
		}
		r.skip(int64(r.uint32())) // the certificate, which has a 32-bit length
	}
	for entriesLeft := r.uint32(); entriesLeft > 0 && !r.truncated; entriesLeft-- {
		tag := r.uint32()
		r.skip(int64(r.uint16())) // the entry's alias, which has a 16-bit length
		r.skip(timestampSize)
		switch tag {
		case privateKeyTag:
			r.skip(int64(r.uint32())) // the encrypted key
			for certsLeft := r.uint32(); certsLeft > 0 && !r.truncated; certsLeft-- {
				skipCertificate()
			}
		case trustedCertTag:
			skipCertificate()
		default:
			return nil, fmt.Errorf("the file is damaged: unknown entry type %d", tag)
		}
	}
	if r.truncated {
		return nil, errTruncated
	}
	return content[:len(content)-len(r.remaining)], nil
}

// lengthReader reads big-endian integers and skips bytes. After a read past the end, the "truncated" field is true and
// all reads return 0.
type lengthReader struct {
	remaining []byte
	truncated bool
}

// skip consumes n bytes and returns them. If fewer remain, it marks the input as truncated and returns nil.
func (r *lengthReader) skip(n int64) []byte {
	if r.truncated || n > int64(len(r.remaining)) {
		r.truncated = true
		return nil
	}
	skipped := r.remaining[:n]
	r.remaining = r.remaining[n:]
	return skipped
}

// uint16 reads two bytes. It returns 0 if the input is truncated.
func (r *lengthReader) uint16() uint16 {
	if b := r.skip(2); b != nil {
		return binary.BigEndian.Uint16(b)
	}
	return 0
}

// uint32 reads four bytes. It returns 0 if the input is truncated.
func (r *lengthReader) uint32() uint32 {
	if b := r.skip(4); b != nil {
		return binary.BigEndian.Uint32(b)
	}
	return 0
}

// checkPKCS12Iterations returns an error if the MAC of a PKCS12 file needs more than maxIterations (RFC 7292, MacData).
func checkPKCS12Iterations(content []byte) error {
	var pfx struct {
		Version  int
		AuthSafe asn1.RawValue
		MacData  struct {
			Mac        asn1.RawValue
			Salt       []byte
			Iterations int `asn1:"optional,default:1"`
		} `asn1:"optional"`
	}
	if _, err := asn1.Unmarshal(content, &pfx); err != nil {
		return nil //nolint:nilerr // the PKCS12 library reports the syntax error later
	}
	if n := pfx.MacData.Iterations; n > maxIterations {
		return fmt.Errorf("its checksum needs %d iterations (allowed: up to %d)", n, maxIterations)
	}
	return nil
}
