package datadir

import (
	"bufio"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"math"
	"slices"
)

// pidEntry is an entry of kfake's pids.log.
type pidEntry struct {
	Type  string `json:"type"` // init, endtx or timeout
	PID   int64  `json:"pid"`
	Epoch int16  `json:"epoch"`
	TxID  string `json:"txid,omitempty"`
}

// endEntry sets a producer's epoch and the outcome that kfake compares a repeated EndTxn with.
type endEntry struct {
	pidEntry

	Commit bool `json:"commit"`
}

// commitEntry is a committed offset in kfake's groups.log.
type commitEntry struct {
	Offset

	Type string `json:"type"`
	At   int64  `json:"lc"`
}

// producer is what pids.log, the segments and the journal say about one producer ID.
type producer struct {
	id         int64
	logged     pidEntry   // its last entry in pids.log, with the transactional ID of its first
	batchEpoch int16      // the highest in its batches
	lastCommit marker     // in any partition
	open       []*scanner // the partitions in which it has an open transaction
	pending    *pending
}

// repair rebuilds what kfake saves only at a clean stop, and ends every transaction that was in progress.
func (d *Dir) repair(partitions []*partition, log *slog.Logger) error {
	pids, _, _, err := readStateLog(d.file(pidsFile))
	if err != nil {
		return err
	}
	producers := d.loggedProducers(pids)
	if failed := d.scanAll(partitions, producers, log); failed != nil {
		return failed
	}
	var pidEntries, groupEntries []any
	ordered := slices.SortedFunc(maps.Values(producers), func(a, b *producer) int { return cmp.Compare(a.id, b.id) })
	for _, p := range ordered {
		pidEntries = append(pidEntries, p.entries()...)
		if p.commits() {
			for _, o := range p.pending.Offsets {
				if o.Topic == "" { // an earlier release journaled TxnOffsetCommit v6 so
					log.Warn("an offset of an interrupted commit is lost: its journal names no topic", slog.String("group", o.Group),
						slog.Int("partition", int(o.Partition)), slog.Int64("offset", o.Offset))
					continue
				}
				groupEntries = append(groupEntries, commitEntry{o, "commit", p.pending.CommitAt})
			}
		}
	}
	// The markers come last, and the journal goes after them: a repair that is killed decides the same way again.
	err = errors.Join(appendEntries(d.file(pidsFile), pidEntries), appendEntries(d.file(groupsFile), groupEntries), d.dropSessionTransactions())
	if err != nil {
		return err
	}
	for _, p := range ordered {
		if err := p.endTransaction(log); err != nil {
			return err
		}
	}
	return errors.Join(d.Transactions.clear(), WriteJSON(d.file(windowsFile), keptWindows{version, d.Windows}))
}

func (d *Dir) loggedProducers(pids [][]byte) map[int64]*producer {
	producers := map[int64]*producer{}
	for _, data := range pids {
		var entry pidEntry
		if json.Unmarshal(data, &entry) != nil {
			continue // as kfake does
		}
		if before := producers[entry.PID]; before != nil {
			entry.TxID = before.logged.TxID
		}
		producers[entry.PID] = &producer{id: entry.PID, logged: entry}
	}
	for _, p := range producers {
		if j := d.Transactions.pending[pendingFile(p.logged.TxID)]; j != nil && (j.PID == p.id || j.Version == 0) {
			p.pending = j
		}
	}
	return producers
}

// scanAll scans every partition, and adds what it finds to d.Windows and producers.
func (d *Dir) scanAll(partitions []*partition, producers map[int64]*producer, log *slog.Logger) error {
	if len(partitions) > 0 {
		log.Info("the last stop was not clean: checking all segments", slog.String("dir", d.path), slog.Int("partitions", len(partitions)))
	}
	const readAhead = 256 << 10
	r := bufio.NewReaderSize(nil, readAhead)
	for _, part := range partitions {
		s, err := part.scan(r, log)
		if err != nil {
			return fmt.Errorf("partition %s-%d: %w", part.topic, part.id.Partition, err)
		}
		for pid, w := range s.windows {
			d.Windows = append(d.Windows, w)
			if producers[pid] == nil {
				producers[pid] = &producer{id: pid}
			}
			p := producers[pid]
			p.batchEpoch = max(p.batchEpoch, w.Epoch)
			if _, open := s.open[pid]; open {
				p.open = append(p.open, s)
			}
		}
		for pid, m := range s.commits {
			if p := producers[pid]; p != nil && m.millis >= p.lastCommit.millis {
				p.lastCommit = m
			}
		}
	}
	return nil
}

// commits reports whether the kill interrupted a commit that must be completed: kfake had written a marker for it, or it has
// no records. If kfake had not begun, it might have refused the request.
func (p *producer) commits() bool {
	j := p.pending
	if j == nil || j.CommitAt == 0 || p.batchEpoch > j.Epoch {
		return false
	}
	begun := p.lastCommit.epoch == j.Epoch && p.lastCommit.millis >= j.CommitAt
	return begun || len(p.open) == 0 && p.logged.Epoch == j.Epoch
}

// aborts reports whether the kill interrupted a transaction that cannot go on, because kfake has forgotten it.
func (p *producer) aborts() bool {
	j := p.pending
	return !p.commits() && (len(p.open) > 0 || j != nil && (j.Version == 0 || j.Epoch == p.logged.Epoch))
}

// epoch is the producer's epoch after the repair. An abort fences it by two: kfake takes a request of the previous epoch for a
// repeated one (KIP-890).
func (p *producer) epoch() int16 {
	epoch := max(p.logged.Epoch, p.batchEpoch)
	if p.aborts() {
		return int16(min(int(epoch)+2, math.MaxInt16))
	}
	return epoch
}

// entries returns what pids.log lacks about the producer.
func (p *producer) entries() []any {
	var out []any
	if p.logged.Type == "" { // kfake would ignore its windows
		out = append(out, pidEntry{Type: "init", PID: p.id, Epoch: p.batchEpoch})
	}
	// After a timeout, kfake would load the outcome of the transaction before, and acknowledge a late commit.
	if p.commits() || p.aborts() || p.logged.Type == "timeout" {
		out = append(out, endEntry{pidEntry{Type: "endtx", PID: p.id, Epoch: p.epoch()}, p.commits()})
	}
	return out
}

// endTransaction writes the missing markers of the producer's open transaction.
func (p *producer) endTransaction(log *slog.Logger) error {
	if len(p.open) == 0 {
		return nil
	}
	log.Info("ending an interrupted transaction", slog.String("transactional_id", p.logged.TxID), slog.Bool("commit", p.commits()),
		slog.Int("partitions", len(p.open)))
	for _, s := range p.open {
		if err := s.end(p.id, p.epoch(), p.commits()); err != nil {
			return err
		}
	}
	return nil
}

// dropSessionTransactions keeps kfake from resuming the transactions of the last clean stop, which the repair ends. The file is
// still there only if the broker was killed while it started.
func (d *Dir) dropSessionTransactions() error {
	const key = "inProgressTxns"
	var session map[string]json.RawMessage
	if ReadJSON(d.file(sessionFile), &session) != nil || session[key] == nil {
		return nil //nolint:nilerr // kfake ignores a corrupt file
	}
	delete(session, key)
	return WriteJSON(d.file(sessionFile), session)
}
