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

// Transactions journals what kfake keeps in memory until a transaction has ended: the offsets sent with it, and that its commit
// was requested. It has one file per transactional ID. A nil Transactions journals nothing. Safe for concurrent use.
type Transactions struct {
	dir  string
	sync bool

	mu      sync.Mutex
	pending map[string]*pending // by file name
}

// Producer identifies a transactional producer.
type Producer struct {
	TransactionalID string
	ID              int64
	Epoch           int16
}

// Offset is a consumer offset that was sent with a transaction, as an entry of kfake's groups.log has it.
type Offset struct {
	Group       string  `json:"g"`
	Topic       string  `json:"t"`
	Partition   int32   `json:"p"`
	Offset      int64   `json:"o"`
	LeaderEpoch int32   `json:"e"`
	Metadata    *string `json:"m,omitempty"`
}

// pending is the journal of one transaction. Version is 0 if a kill tore the file.
type pending struct {
	Version  int      `json:"version"`
	PID      int64    `json:"pid"`
	Epoch    int16    `json:"epoch"`
	Offsets  []Offset `json:"offsets,omitempty"`
	CommitAt int64    `json:"commit_at,omitempty"` // Unix milliseconds, while an EndTxn that commits is in flight
}

// pendingFile names the file of a transactional ID, which may be any text.
func pendingFile(transactionalID string) string {
	return fmt.Sprintf("%x.json", sha256.Sum256([]byte(transactionalID)))
}

func readTransactions(dir string, durable bool) (*Transactions, error) {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return nil, err
	}
	files, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	t := &Transactions{dir: dir, sync: durable, pending: map[string]*pending{}}
	for _, f := range files {
		p := &pending{}
		if ReadJSON(filepath.Join(dir, f.Name()), p) != nil {
			p = &pending{}
		}
		t.pending[f.Name()] = p
	}
	return t, nil
}

// forgetCommits drops the commit requests that were in flight at a clean stop: kfake has done each whole or not at all.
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

// AddOffsets records offsets that kfake has accepted for a transaction.
func (t *Transactions) AddOffsets(by Producer, offsets []Offset) error {
	type key struct {
		group, topic string
		partition    int32
	}
	return t.change(by, func(p *pending) {
		newestFirst := slices.Concat(p.Offsets, offsets)
		slices.Reverse(newestFirst)
		p.Offsets = link.Distinct(newestFirst, func(o *Offset) key { return key{o.Group, o.Topic, o.Partition} })
	})
}

// BeginCommit records the decision to commit. It is called before kfake writes the first marker.
func (t *Transactions) BeginCommit(by Producer) error {
	return t.change(by, func(p *pending) { p.CommitAt = time.Now().UnixMilli() })
}

// Finish records the outcome of an EndTxn request: the transaction has ended, or the request was refused.
func (t *Transactions) Finish(by Producer, ended bool) error {
	return t.change(by, func(p *pending) {
		p.CommitAt = 0
		if ended {
			p.Offsets = nil
		}
	})
}

// change edits the journal of a producer's transaction. A fenced producer changes nothing.
func (t *Transactions) change(by Producer, edit func(*pending)) error {
	if t == nil {
		return nil
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	name := pendingFile(by.TransactionalID)
	p := t.pending[name]
	switch {
	case p == nil || p.PID != by.ID || p.Epoch < by.Epoch:
		p = &pending{Version: version, PID: by.ID, Epoch: by.Epoch}
	case p.Epoch > by.Epoch:
		return nil
	}
	edit(p)
	return t.save(name, p)
}

// save writes a journal in place, or removes it if nothing is pending. A torn file is safe: it aborts the transaction.
func (t *Transactions) save(name string, p *pending) error {
	raw, err := json.Marshal(p)
	if err != nil {
		return err
	}
	if file := filepath.Join(t.dir, name); len(p.Offsets) == 0 && p.CommitAt == 0 {
		delete(t.pending, name)
		err = remove(file)
	} else {
		t.pending[name] = p
		err = write(file, os.O_TRUNC, raw, t.sync)
	}
	if err != nil || !t.sync {
		return err
	}
	return syncDir(t.dir)
}

// clear removes all journals.
func (t *Transactions) clear() error {
	for name := range t.pending {
		if err := t.save(name, &pending{}); err != nil {
			return err
		}
	}
	return nil
}
