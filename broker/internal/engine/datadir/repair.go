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

// endEntry is an "endtx" entry of pids.log. It sets a producer's epoch, and the outcome against which kfake checks a
// retried EndTxn.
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

// producer collects the state of one producer ID from pids.log, the segments and the journal.
type producer struct {
	id         int64
	logged     pidEntry     // its last entry in pids.log, but with TxID from its first entry
	batchEpoch int16        // the highest epoch in its batches
	lastCommit commitMarker // its latest commit marker in any partition
	open       []*scanner   // the partitions in which it has an open transaction
	pending    *pendingTxn
}

// repair rebuilds what kfake saves only at a clean stop, and ends every transaction that was in progress.
func (d *Dir) repair(partitions []*partition, log *slog.Logger) error {
	pids, _, _, err := readStateLog(d.file(pidsFile))
	if err != nil {
		return err
	}
	producers := d.loggedProducers(pids)
	if scanErr := d.scanAll(partitions, producers, log); scanErr != nil {
		return scanErr
	}
	var pidEntries, groupEntries []any
	ordered := slices.SortedFunc(maps.Values(producers), func(a, b *producer) int { return cmp.Compare(a.id, b.id) })
	for _, p := range ordered {
		pidEntries = append(pidEntries, p.missingEntries()...)
		if p.shouldCommit() {
			for _, o := range p.pending.Offsets {
				if o.Topic == "" { // an earlier release journaled TxnOffsetCommit v6 without topic names
					log.Warn("an offset of an interrupted commit is lost: its journal names no topic",
						slog.String("group", o.Group),
						slog.Int("partition", int(o.Partition)), slog.Int64("offset", o.Offset))
					continue
				}
				groupEntries = append(groupEntries, commitEntry{o, "commit", p.pending.CommitAt})
			}
		}
	}
	// The markers are written after the log entries, and the journal is cleared after the markers. A repair that is
	// killed therefore makes the same decisions when it runs again.
	err = errors.Join(appendEntries(d.file(pidsFile), pidEntries), appendEntries(d.file(groupsFile), groupEntries),
		d.dropSessionTransactions())
	if err != nil {
		return err
	}
	for _, p := range ordered {
		if err := p.endTransaction(log); err != nil {
			return err
		}
	}
	return errors.Join(d.Transactions.clear(), WriteJSON(d.file(windowsFile), savedWindows{version, d.Windows}))
}

// loggedProducers builds the producers from the entries of pids.log, and attaches their transaction journals.
func (d *Dir) loggedProducers(pids [][]byte) map[int64]*producer {
	producers := map[int64]*producer{}
	for _, data := range pids {
		var entry pidEntry
		if json.Unmarshal(data, &entry) != nil {
			continue // as kfake does
		}
		if previous := producers[entry.PID]; previous != nil {
			entry.TxID = previous.logged.TxID
		}
		producers[entry.PID] = &producer{id: entry.PID, logged: entry}
	}
	for _, p := range producers {
		if journal := d.Transactions.pending[journalFileName(p.logged.TxID)]; journal != nil &&
			(journal.PID == p.id || journal.Version == 0) {
			p.pending = journal
		}
	}
	return producers
}

// scanAll scans every partition, and adds what it finds to d.Windows and producers.
func (d *Dir) scanAll(partitions []*partition, producers map[int64]*producer, log *slog.Logger) error {
	if len(partitions) > 0 {
		log.Info("the last stop was not clean: checking all segments",
			slog.String("dir", d.path), slog.Int("partitions", len(partitions)))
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

// shouldCommit reports whether the kill interrupted a commit that must be completed. That is so if kfake had written a
// marker for it, or if the transaction has no records. A commit that kfake had not begun is not completed, because
// kfake might have rejected the request.
func (p *producer) shouldCommit() bool {
	journal := p.pending
	if journal == nil || journal.CommitAt == 0 || p.batchEpoch > journal.Epoch {
		return false
	}
	begun := p.lastCommit.epoch == journal.Epoch && p.lastCommit.millis >= journal.CommitAt
	return begun || len(p.open) == 0 && p.logged.Epoch == journal.Epoch
}

// shouldAbort reports whether the kill interrupted a transaction that must be aborted, because kfake has lost its
// state.
func (p *producer) shouldAbort() bool {
	journal := p.pending
	return !p.shouldCommit() &&
		(len(p.open) > 0 || journal != nil && (journal.Version == 0 || journal.Epoch == p.logged.Epoch))
}

// epochAfterRepair returns the producer's new epoch. An abort raises it by two to fence the producer, because kfake
// treats a request with the previous epoch as a retry (KIP-890).
func (p *producer) epochAfterRepair() int16 {
	epoch := max(p.logged.Epoch, p.batchEpoch)
	if p.shouldAbort() {
		return int16(min(int(epoch)+2, math.MaxInt16))
	}
	return epoch
}

// missingEntries returns the entries that the repair must append to pids.log for the producer.
func (p *producer) missingEntries() []any {
	var out []any
	if p.logged.Type == "" { // without an init entry, kfake would ignore the producer's windows
		out = append(out, pidEntry{Type: "init", PID: p.id, Epoch: p.batchEpoch})
	}
	// After a timeout entry, kfake would load the outcome of the previous transaction, and could acknowledge a late
	// commit.
	if p.shouldCommit() || p.shouldAbort() || p.logged.Type == "timeout" {
		out = append(out, endEntry{pidEntry{Type: "endtx", PID: p.id, Epoch: p.epochAfterRepair()}, p.shouldCommit()})
	}
	return out
}

// endTransaction writes the missing markers of the producer's open transaction.
func (p *producer) endTransaction(log *slog.Logger) error {
	if len(p.open) == 0 {
		return nil
	}
	log.Info("ending an interrupted transaction",
		slog.String("transactional_id", p.logged.TxID), slog.Bool("commit", p.shouldCommit()),
		slog.Int("partitions", len(p.open)))
	for _, s := range p.open {
		if err := s.appendMarker(p.id, p.epochAfterRepair(), p.shouldCommit()); err != nil {
			return err
		}
	}
	return nil
}

// dropSessionTransactions keeps kfake from resuming the transactions of the last clean stop, which the repair ends. The
// file is still there only if the broker was killed while it started.
func (d *Dir) dropSessionTransactions() error {
	const key = "inProgressTxns"
	var session map[string]json.RawMessage
	if ReadJSON(d.file(sessionFile), &session) != nil || session[key] == nil {
		return nil //nolint:nilerr // kfake ignores a corrupt file
	}
	delete(session, key)
	return WriteJSON(d.file(sessionFile), session)
}
