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
	Type  string `json:"type"` // "init", "endtx" or "timeout"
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
	id             int64
	logEntry       pidEntry     // the producer's last entry in pids.log, but with the TxID of its first entry
	batchEpoch     int16        // the highest producer epoch in the producer's batches
	lastCommit     commitMarker // the producer's latest commit marker in any partition
	openPartitions []*scanner   // the scanners of the partitions in which the producer has an open transaction
	journal        *pendingTxn
}

// repair rebuilds the state that kfake saves only at a clean stop, and ends every transaction that was in progress. For
// an interrupted commit, it also commits the consumer offsets from the transaction's journal.
func (d *Dir) repair(partitions []*partition, log *slog.Logger) error {
	if err := d.deleteOffsetsOfDeletedGroups(); err != nil {
		return err
	}
	pidLogEntries, _, err := readStateLog(d.file(pidsFile))
	if err != nil {
		return err
	}
	producers := d.loggedProducers(pidLogEntries)
	if scanErr := d.scanAll(partitions, producers, log); scanErr != nil {
		return scanErr
	}
	var pidEntries, groupEntries []any
	ordered := slices.SortedFunc(maps.Values(producers), func(a, b *producer) int { return cmp.Compare(a.id, b.id) })
	for _, p := range ordered {
		pidEntries = append(pidEntries, p.missingPIDEntries()...)
		if p.shouldCommit() {
			for _, o := range p.journal.Offsets {
				// an earlier release journaled the offsets of TxnOffsetCommit v6 without topic names, so they cannot be
				// committed
				if o.Topic == "" {
					log.Warn("an offset of an interrupted commit is lost: its journal names no topic",
						slog.String("group", o.Group),
						slog.Int("partition", int(o.Partition)), slog.Int64("offset", o.Offset))
					continue
				}
				groupEntries = append(groupEntries, commitEntry{o, "commit", p.journal.CommitAt})
			}
		}
	}
	// The order matters: first the entries of pids.log and groups.log, then the transaction markers, and only then is
	// the journal cleared. If the repair is killed, it therefore makes the same decisions when it runs again.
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
	return errors.Join(d.Transactions.clear(), WriteJSON(d.file(windowsFile), savedWindows{formatVersion, d.Windows}))
}

// loggedProducers builds the producers from the entries of pids.log, by producer ID. Each producer gets the journal of
// its transactional ID, provided that the journal names the same producer ID or was left incomplete by a kill.
func (d *Dir) loggedProducers(pidLogEntries [][]byte) map[int64]*producer {
	producers := map[int64]*producer{}
	for _, data := range pidLogEntries {
		var entry pidEntry
		if json.Unmarshal(data, &entry) != nil {
			continue // skip an entry that does not parse, as kfake does
		}
		if previous := producers[entry.PID]; previous != nil {
			entry.TxID = previous.logEntry.TxID
		}
		producers[entry.PID] = &producer{id: entry.PID, logEntry: entry}
	}
	for _, p := range producers {
		journal := d.Transactions.pending[journalFileName(p.logEntry.TxID)]
		incomplete := journal != nil && journal.Version == 0
		sameProducer := journal != nil && journal.PID == p.id
		if sameProducer || incomplete {
			p.journal = journal
		}
	}
	return producers
}

// scanAll scans every partition. It adds the producer windows to d.Windows, and records in the producers map each
// producer's highest epoch, open transactions and latest commit marker.
func (d *Dir) scanAll(partitions []*partition, producers map[int64]*producer, log *slog.Logger) error {
	if len(partitions) > 0 {
		log.Info("the last stop was not clean: checking all segments",
			slog.String("dir", d.path), slog.Int("partitions", len(partitions)))
	}
	const readAhead = 256 << 10
	r := bufio.NewReaderSize(nil, readAhead)
	for _, part := range partitions {
		scanned, err := part.scan(r, log)
		if err != nil {
			return fmt.Errorf("partition %s-%d: %w", part.topic, part.id.Partition, err)
		}
		for pid, window := range scanned.windows {
			d.Windows = append(d.Windows, window)
			if producers[pid] == nil {
				producers[pid] = &producer{id: pid}
			}
			p := producers[pid]
			p.batchEpoch = max(p.batchEpoch, window.Epoch)
			if _, hasOpenTxn := scanned.openTxns[pid]; hasOpenTxn {
				p.openPartitions = append(p.openPartitions, scanned)
			}
		}
		for pid, marker := range scanned.commits {
			if p := producers[pid]; p != nil && marker.millis >= p.lastCommit.millis {
				p.lastCommit = marker
			}
		}
	}
	return nil
}

// shouldCommit reports whether the kill interrupted a commit that the repair must complete. That requires a commit
// request in the journal, and that the producer has written no batch with a later epoch. In addition, either kfake must
// have written a marker for this commit, or the transaction must have no records and a current epoch. Other commits are
// not completed, because kfake might have rejected the request.
func (p *producer) shouldCommit() bool {
	journal := p.journal
	if journal == nil || journal.CommitAt == 0 || p.batchEpoch > journal.Epoch {
		return false
	}
	markerWritten := p.lastCommit.epoch == journal.Epoch && p.lastCommit.millis >= journal.CommitAt
	return markerWritten || len(p.openPartitions) == 0 && p.logEntry.Epoch == journal.Epoch
}

// shouldAbort reports whether the kill interrupted a transaction that the repair must abort, because kfake has lost its
// state. That applies to a transaction that is not to be committed, and that has records, a journal of the current
// epoch, or an incomplete journal.
func (p *producer) shouldAbort() bool {
	journal := p.journal
	hasRecords := len(p.openPartitions) > 0
	hasJournal := journal != nil && (journal.Version == 0 || journal.Epoch == p.logEntry.Epoch)
	return !p.shouldCommit() && (hasRecords || hasJournal)
}

// epochAfterRepair returns the producer's epoch after the repair. An abort raises the epoch to fence the producer. It
// raises it by two, because kfake treats a request with the previous epoch as a retry (KIP-890).
func (p *producer) epochAfterRepair() int16 {
	epoch := max(p.logEntry.Epoch, p.batchEpoch)
	if p.shouldAbort() {
		return int16(min(int(epoch)+2, math.MaxInt16))
	}
	return epoch
}

// missingPIDEntries returns the entries that the repair must append to pids.log for the producer.
func (p *producer) missingPIDEntries() []any {
	var entries []any
	// The producer is not in pids.log. Without an "init" entry, kfake would ignore its recent sequence numbers (see
	// [Window]) and miss duplicates.
	if p.logEntry.Type == "" {
		entries = append(entries, pidEntry{Type: "init", PID: p.id, Epoch: p.batchEpoch})
	}
	// Record the outcome of a transaction that the repair ends. Do so also if the last entry has the type "timeout":
	// kfake would otherwise load the outcome of the previous transaction, and could acknowledge a late commit.
	if p.shouldCommit() || p.shouldAbort() || p.logEntry.Type == "timeout" {
		entry := pidEntry{Type: "endtx", PID: p.id, Epoch: p.epochAfterRepair()}
		entries = append(entries, endEntry{entry, p.shouldCommit()})
	}
	return entries
}

// endTransaction writes the missing markers of the producer's open transaction.
func (p *producer) endTransaction(log *slog.Logger) error {
	if len(p.openPartitions) == 0 {
		return nil
	}
	log.Info("ending an interrupted transaction",
		slog.String("transactional_id", p.logEntry.TxID), slog.Bool("commit", p.shouldCommit()),
		slog.Int("partitions", len(p.openPartitions)))
	for _, s := range p.openPartitions {
		if err := s.appendMarker(p.id, p.epochAfterRepair(), p.shouldCommit()); err != nil {
			return err
		}
	}
	return nil
}

// dropSessionTransactions removes the transactions in progress from the session file of the last clean stop, so that
// kfake does not resume transactions that the repair ends. The file is still there only if the broker was killed while
// it started.
func (d *Dir) dropSessionTransactions() error {
	const key = "inProgressTxns"
	var session map[string]json.RawMessage
	if ReadJSON(d.file(sessionFile), &session) != nil || session[key] == nil {
		return nil //nolint:nilerr // a corrupt file needs no change, because kfake ignores it
	}
	delete(session, key)
	return WriteJSON(d.file(sessionFile), session)
}
