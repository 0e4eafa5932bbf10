package metadata

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"iter"
	"slices"
)

// digest is an order-independent hash of a set: the sum of its elements' hashes. Removing an element exactly undoes
// adding it.
type digest [sha256.Size / 8]uint64

func (d *digest) add(o digest) {
	for i := range d {
		d[i] += o[i]
	}
}

func (d *digest) remove(o digest) {
	for i := range d {
		d[i] -= o[i]
	}
}

// recordDigest returns the digest of one record. scratch is a reusable buffer.
func recordDigest(scratch *writer, r Record) digest {
	scratch.buf = append(scratch.buf[:0], 0) // placeholder for the record type
	scratch.buf[0] = byte(appendRecordBody(scratch, r))
	sum := sha256.Sum256(scratch.buf)
	var d digest
	for i := range d {
		d[i] = binary.BigEndian.Uint64(sum[8*i:])
	}
	return d
}

// Hash returns a hexadecimal hash of the image's contents: ACLs, SCRAM users, configs, quotas, features, registrations
// and the cluster ID. Images with equal contents have equal hashes, whatever their history. The hash is computed on
// first use, which can be slow with very many users.
func (i *Image) Hash() string { return i.hash() }

// computeHash adds the digests of the image's records to the digest of its ACLs, and returns the sum in hexadecimal.
func (i *Image) computeHash() string {
	sum := i.aclDigest
	var scratch writer
	for r := range i.records() {
		sum.add(recordDigest(&scratch, r))
	}
	var b []byte
	for _, part := range sum {
		b = binary.BigEndian.AppendUint64(b, part)
	}
	return hex.EncodeToString(b)
}

// records iterates over the image's contents, except ACLs, as records. Snapshots and the image's hash are made from
// them.
func (i *Image) records() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, group := range []iter.Seq[Record]{i.clusterRecords(), i.scramRecords(), i.configRecords(), i.quotaRecords()} {
			for r := range group {
				if !yield(r) {
					return
				}
			}
		}
	}
}

// clusterRecords returns the records for the cluster ID, the features and the broker registrations.
func (i *Image) clusterRecords() iter.Seq[Record] {
	var records []Record
	if i.clusterID != "" {
		records = append(records, setCluster{ID: i.clusterID})
	}
	for name, level := range i.features {
		records = append(records, SetFeature{Name: name, Level: level})
	}
	for _, b := range i.brokers {
		records = append(records, RegisterBroker{Broker: b})
	}
	return slices.Values(records)
}

func (i *Image) scramRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for user, credentials := range i.scram.all() {
			for _, c := range credentials {
				if c != nil && !yield(SetScram{User: user, ScramCredential: *c}) {
					return
				}
			}
		}
	}
}

func (i *Image) configRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for resource, configs := range i.configs.all() {
			for name, value := range configs {
				if !yield(SetConfig{Resource: resource, Name: name, Value: &value}) {
					return
				}
			}
		}
	}
}

func (i *Image) quotaRecords() iter.Seq[Record] {
	return func(yield func(Record) bool) {
		for _, q := range i.quotas.all() {
			entity := q.Entity.sorted()
			for name, value := range q.Values {
				if !yield(SetQuota{Entity: entity, Name: name, Value: &value}) {
					return
				}
			}
		}
	}
}
