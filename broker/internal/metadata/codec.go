package metadata

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// entry is one atomic change in the metadata log. It is stored as the value of one Kafka record:
//
//	entry  = format(0) node incarnation sequence count record…
//	record = type version length body
//
// node and incarnation are signed (zigzag) varints, and the other numbers are unsigned varints. body has length bytes.
// Within a body, strings and byte slices are prefixed with their length, a nullable value is prefixed with a byte that
// is 0 or 1, and a float is stored as its big-endian IEEE 754 bits. Trailing bytes after the last field of a body or an
// entry are an error, and so is an unknown record type or version.
type entry struct {
	node        int32
	incarnation int64
	sequence    uint64
	records     []Record
}

const entryFormat = 0

// The record types. They are stored in the log, so a number must never be reused.
const (
	typeSetCluster  = 1
	typeSetFeature  = 2
	typeSetScram    = 3
	typeRemoveScram = 4
	typeSetConfig   = 5
	typeSetQuota    = 6
	typeAddACL      = 7
	typeRemoveACL   = 8

	typeRegisterBroker   = 9
	typeFenceBroker      = 10
	typeUnregisterBroker = 11
	typeSnapshotTaken    = 12
)

// errMalformed is the error for an entry or a snapshot record that cannot be decoded.
var errMalformed = errors.New("malformed metadata entry")

// maxHeaderSize is an upper bound for the number of bytes that appendHeader appends.
const maxHeaderSize = 1 + 3*binary.MaxVarintLen64

// appendHeader appends the fields that precede the record count.
func (e *entry) appendHeader(dst []byte) []byte {
	dst = append(dst, entryFormat)
	dst = binary.AppendVarint(dst, int64(e.node))
	dst = binary.AppendVarint(dst, e.incarnation)
	return binary.AppendUvarint(dst, e.sequence)
}

// appendRecords appends the number of records and the records.
func appendRecords(dst []byte, records []Record) []byte {
	w := writer{buf: binary.AppendUvarint(dst, uint64(len(records)))}
	var body writer
	for _, r := range records {
		appendFramedRecord(&w, &body, r)
	}
	return w.buf
}

// appendFramedRecord appends a record to w, with its type, version and length. body is scratch space.
func appendFramedRecord(w, body *writer, r Record) {
	body.buf = body.buf[:0]
	kind := appendRecordBody(body, r)
	w.uvarint(uint64(kind))
	w.uvarint(0) // the record's version, which is 0 for all types
	w.bytes(body.buf)
}

// minRecordSize is a lower bound for the size of an encoded record: one byte each for its type, version and length. It
// bounds the allocation that a corrupt record count can cause.
const minRecordSize = 3

// decodeEntry decodes the output of appendHeader and appendRecords. The result does not alias b. An unknown format,
// record type or version yields [ErrUnknownRecord].
func decodeEntry(b []byte) (*entry, error) {
	r := reader{buf: b}
	if format := r.byte(); !r.failed && format != entryFormat {
		return nil, fmt.Errorf("%w: entry format %d", ErrUnknownRecord, format)
	}
	e := &entry{node: r.int32(), incarnation: r.varint(), sequence: r.uvarint()}
	if r.failed {
		return nil, errMalformed
	}
	var err error
	e.records, err = decodeRecords(r.buf)
	return e, err
}

// decodeRecords decodes the output of appendRecords.
func decodeRecords(b []byte) ([]Record, error) {
	r := reader{buf: b}
	n := r.uvarint()
	if r.failed || n > uint64(len(r.buf)/minRecordSize) {
		return nil, errMalformed
	}
	records := make([]Record, 0, n)
	for range n {
		kind, version := r.uvarint(), r.uvarint()
		body := reader{buf: r.take(r.uvarint())}
		if r.failed {
			return nil, errMalformed
		}
		if version != 0 {
			return nil, fmt.Errorf("%w: type %d, version %d", ErrUnknownRecord, kind, version)
		}
		rec := readRecord(&body, kind)
		if rec == nil {
			return nil, fmt.Errorf("%w: type %d", ErrUnknownRecord, kind)
		}
		if body.failed || len(body.buf) > 0 {
			return nil, fmt.Errorf("%w: body of type %d", errMalformed, kind)
		}
		records = append(records, rec)
	}
	if len(r.buf) > 0 {
		return nil, errMalformed
	}
	return records, nil
}

// appendRecordBody appends the body of r and returns its type.
func appendRecordBody(w *writer, r Record) int {
	switch r := r.(type) {
	case setCluster:
		w.string(r.ID)
		return typeSetCluster
	case SetFeature:
		w.string(r.Name)
		w.varint(int64(r.Level))
		return typeSetFeature
	case SetScram:
		w.string(r.User)
		w.string(r.Mechanism)
		w.bytes(r.Salt)
		w.bytes(r.StoredKey)
		w.bytes(r.ServerKey)
		w.varint(int64(r.Iterations))
		return typeSetScram
	case RemoveScram:
		w.string(r.User)
		w.string(r.Mechanism)
		return typeRemoveScram
	case SetConfig:
		w.buf = append(w.buf, byte(r.Resource.Type))
		w.string(r.Resource.Name)
		w.string(r.Name)
		w.nullableString(r.Value)
		return typeSetConfig
	case SetQuota:
		w.uvarint(uint64(len(r.Entity)))
		for _, p := range r.Entity {
			w.string(string(p.Type))
			w.nullableString(p.Name)
		}
		w.string(r.Name)
		w.nullableFloat(r.Value)
		return typeSetQuota
	case AddACL:
		w.binding(r.Binding)
		w.bool(r.Ungated)
		return typeAddACL
	case RemoveACL:
		w.binding(r.Binding)
		return typeRemoveACL
	case RegisterBroker:
		w.broker(r.Broker)
		return typeRegisterBroker
	case FenceBroker:
		w.varint(int64(r.ID))
		w.varint(r.Epoch)
		return typeFenceBroker
	case UnregisterBroker:
		w.varint(int64(r.ID))
		return typeUnregisterBroker
	case snapshotTaken:
		w.varint(r.Offset)
		w.varint(r.FirstPart)
		w.varint(r.Bytes)
		return typeSnapshotTaken
	}
	return 0 // unreachable: no other package can implement Record, and a test encodes every type
}

// readRecord decodes the body of a record of type kind. It returns nil for an unknown type.
func readRecord(r *reader, kind uint64) Record {
	switch kind {
	case typeSetCluster:
		return setCluster{ID: r.string()}
	case typeSetFeature:
		return SetFeature{Name: r.string(), Level: r.int16()}
	case typeSetScram:
		return SetScram{User: r.string(), ScramCredential: r.credential()}
	case typeRemoveScram:
		return RemoveScram{User: r.string(), Mechanism: r.mechanism()}
	case typeSetConfig:
		rec := SetConfig{Resource: Resource{Type: ResourceType(r.byte()), Name: r.string()}}
		rec.Name, rec.Value = r.string(), r.nullableString()
		return rec
	case typeSetQuota:
		rec := SetQuota{Entity: r.entity()}
		rec.Name, rec.Value = r.string(), r.nullableFloat()
		return rec
	case typeAddACL:
		return AddACL{Binding: r.binding(), Ungated: r.bool()}
	case typeRemoveACL:
		return RemoveACL{Binding: r.binding()}
	case typeRegisterBroker:
		return RegisterBroker{Broker: r.broker()}
	case typeFenceBroker:
		return FenceBroker{ID: r.int32(), Epoch: r.varint()}
	case typeUnregisterBroker:
		return UnregisterBroker{ID: r.int32()}
	case typeSnapshotTaken:
		return snapshotTaken{Offset: r.varint(), FirstPart: r.varint(), Bytes: r.varint()}
	}
	return nil
}
