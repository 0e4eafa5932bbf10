package datadir

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/brokerlab/brokerlab/broker/internal/engine/link"
)

// Transactions is a journal of the state that kfake keeps only in memory until a transaction ends: the consumer offsets
// sent with the transaction, and whether its commit was requested. It has one file per transactional ID. On a nil
// Transactions, the exported methods do nothing. It is safe for concurrent use.
type Transactions struct {
	dir     string
	durable bool

	mu      sync.Mutex
	pending map[string]*pendingTxn // the journals of the transactions in progress, by file name
}

// Producer identifies a transactional producer.
type Producer struct {
	TransactionalID string
	ID              int64
	Epoch           int16
}

// Offset is a consumer offset that was sent with a transaction, in the format of an entry of kfake's groups.log.
type Offset struct {
	Group       string  `json:"g"`
	Topic       string  `json:"t"`
	Partition   int32   `json:"p"`
	Offset      int64   `json:"o"`
	LeaderEpoch int32   `json:"e"`
	Metadata    *string `json:"m,omitempty"`
}

// pendingTxn is the journal of one transaction. Version is 0 if a kill left the file incomplete.
type pendingTxn struct {
	Version int      `json:"version"`
	PID     int64    `json:"pid"`
	Epoch   int16    `json:"epoch"`
	Offsets []Offset `json:"offsets,omitempty"`
	// CommitAt is when the commit was requested, in Unix milliseconds. It is 0 unless that EndTxn is in flight.
	CommitAt int64 `json:"commit_at,omitempty"`
}

// journalFileName returns the file name for a transactional ID. The ID is hashed because it may contain any characters.
func journalFileName(transactionalID string) string {
	return fmt.Sprintf("%x.json", sha256.Sum256([]byte(transactionalID)))
}

// readTransactions loads the journal files in dir, which it creates if necessary. A file that cannot be read becomes a
// journal with Version 0.
func readTransactions(dir string, durable bool) (*Transactions, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	t := &Transactions{dir: dir, durable: durable, pending: map[string]*pendingTxn{}}
	for _, f := range files {
		p := &pendingTxn{}
		if ReadJSON(filepath.Join(dir, f.Name()), p) != nil {
			p = &pendingTxn{}
		}
		t.pending[f.Name()] = p
	}
	return t, nil
}

// forgetCommits drops the commit requests that were in flight at a clean stop, because kfake has processed each of them
// completely or not at all.
func (t *Transactions) forgetCommits() error {
	for name, p := range t.pending {
		if p.CommitAt != 0 {
			p.CommitAt = 0
			if err := t.save(name, p); err != nil {
				return err
			}
		}
	}
	return nil
}

// AddOffsets records consumer offsets that kfake has accepted for a transaction. It keeps only the newest offset of
// each group and partition.
func (t *Transactions) AddOffsets(producer Producer, offsets []Offset) error {
	type key struct {
		group, topic string
		partition    int32
	}
	return t.update(producer, func(p *pendingTxn) {
		newestFirst := slices.Concat(p.Offsets, offsets)
		slices.Reverse(newestFirst)
		p.Offsets = link.Distinct(newestFirst, func(o *Offset) key { return key{o.Group, o.Topic, o.Partition} })
	})
}

// BeginCommit records the decision to commit. It is called before kfake writes the first marker.
func (t *Transactions) BeginCommit(producer Producer) error {
	return t.update(producer, func(p *pendingTxn) { p.CommitAt = time.Now().UnixMilli() })
}

// Finish records the outcome of an EndTxn request. If ended is set, the transaction is over and its journal is removed.
// Otherwise the request failed, and only the decision to commit is dropped.
func (t *Transactions) Finish(producer Producer, ended bool) error {
	return t.update(producer, func(p *pendingTxn) {
		p.CommitAt = 0
		if ended {
			p.Offsets = nil
		}
	})
}

// update applies the edit function to the journal of a producer's transaction and saves it. A different producer ID or
// a newer epoch starts a new journal. A producer with an older epoch is ignored.
func (t *Transactions) update(producer Producer, edit func(*pendingTxn)) error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	name := journalFileName(producer.TransactionalID)
	p := t.pending[name]
	switch {
	case p == nil || p.PID != producer.ID || p.Epoch < producer.Epoch:
		p = &pendingTxn{Version: formatVersion, PID: producer.ID, Epoch: producer.Epoch}
	case p.Epoch > producer.Epoch:
		return nil
	}
	edit(p)
	return t.save(name, p)
}

// save overwrites a journal file in place, or removes it if nothing is pending. A partly written file is safe, because
// the repair then aborts the transaction.
func (t *Transactions) save(name string, p *pendingTxn) error {
	raw, err := json.Marshal(p)
	if err != nil {
		return err
	}
	file := filepath.Join(t.dir, name)
	if len(p.Offsets) == 0 && p.CommitAt == 0 {
		delete(t.pending, name)
		err = removeIfExists(file)
	} else {
		t.pending[name] = p
		err = writeInPlace(file, os.O_TRUNC, raw, t.durable)
	}
	if err != nil || !t.durable {
		return err
	}
	return syncDir(t.dir)
}

// clear removes all journals.
func (t *Transactions) clear() error {
	for name := range t.pending {
		if err := t.save(name, &pendingTxn{}); err != nil {
			return err
		}
	}
	return nil
}
