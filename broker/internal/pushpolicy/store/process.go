package store

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"database/sql"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"time"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// newClientWindow is used to recognize a client that has just started. A client counts as new if a connection's first
// push arrives within this time after the broker accepted the connection. Connections with the same identity that were
// accepted later are then assumed to belong to the new client.
const newClientWindow = 10 * time.Second

// storedConfiguration holds the columns of the "configuration" table that are needed to store a push.
type storedConfiguration struct {
	id           int64
	digest       []byte
	connectionID string
	shared       bool // the configuration was pushed by more than one connection, or in an earlier broker run
}

// preparedPush is a push with its hashes and encoded entries, which are computed before the lock is taken.
type preparedPush struct {
	push             *configpush.Push
	identity, digest []byte
	encodedEntries   string // see encodeEntries
}

// pushError is an error in storing one push, which need not affect the other pushes of its batch.
type pushError struct{ err error }

func (e *pushError) Error() string { return e.err.Error() }
func (e *pushError) Unwrap() error { return e.err }

// Process stores one push.
func (p *Policy) Process(ctx context.Context, push *configpush.Push) error {
	return p.ProcessAll(ctx, []*configpush.Push{push})[0]
}

// ProcessAll stores the pushes in one transaction, because beginning and committing a transaction costs as much as
// storing a push. If one push makes that transaction fail, ProcessAll retries each push in its own transaction. If a
// transaction cannot begin or commit, the remaining pushes fail with the same error.
func (p *Policy) ProcessAll(ctx context.Context, pushes []*configpush.Push) []error {
	prepared := make([]preparedPush, len(pushes))
	for i, push := range pushes {
		prepared[i] = preparedPush{
			push:           push,
			identity:       hashIdentity(push.Identity()),
			digest:         hashEntries(push.Entries),
			encodedEntries: encodeEntries(push.Entries),
		}
	}
	errs := make([]error, len(pushes))
	// The lock is also held while the open connections are read, so that two pushes of one client are evaluated one
	// after the other.
	p.mu.Lock()
	defer p.mu.Unlock()
	err := p.storeBatch(ctx, prepared, errs)
	var pushErr *pushError
	if len(prepared) > 1 && errors.As(err, &pushErr) {
		for i := range prepared {
			err = p.storeBatch(ctx, prepared[i:i+1], errs[i:i+1])
			if err != nil && !errors.As(err, &pushErr) {
				// The transaction itself failed. The remaining pushes would fail too, each after waiting for the
				// database.
				fillErrors(errs[i+1:], err)
				break
			}
		}
	}
	return errs
}

// storeBatch stores a batch in one transaction, and sets errs[i] to the result of batch[i]. It skips pushes whose
// deadline has passed. If the transaction fails, no push is stored: storeBatch undoes the changes to the in-memory
// state, sets every element of errs to the error, and returns the error. The caller must hold mu.
func (p *Policy) storeBatch(ctx context.Context, batch []preparedPush, errs []error) error {
	clear(errs)
	var undo []func()
	// The statements run without cancellation: a cancelable context costs a goroutine per statement, and the whole
	// batch takes little time.
	uncancelable := context.WithoutCancel(ctx)
	err := p.inTransaction(ctx, func(tx *sql.Tx) error {
		for i := range batch {
			prepared := &batch[i]
			if deadline := prepared.push.Deadline; !deadline.IsZero() && time.Now().After(deadline) {
				errs[i] = context.DeadlineExceeded // the broker has already responded with an error
				continue
			}
			p.tick = max(p.tick+1, time.Now().UnixMilli())
			changes, err := p.storePush(uncancelable, tx, prepared)
			if err != nil {
				return &pushError{err}
			}
			undo = append(undo, p.applyToMemory(prepared.push, &changes)...)
		}
		return nil
	})
	if err != nil {
		for _, undoChange := range slices.Backward(undo) {
			undoChange()
		}
		err = fmt.Errorf("store client configurations: %w", p.explainCorruption(err))
		fillErrors(errs, err)
	}
	return err
}

func fillErrors(errs []error, err error) {
	for i := range errs {
		errs[i] = err
	}
}

// applyToMemory updates p.clientCount and p.pushers with the database changes of one push. It returns functions that
// undo the update when they are called in reverse order. The caller must hold mu.
func (p *Policy) applyToMemory(push *configpush.Push, changes *pushChanges) (undo []func()) {
	p.clientCount += changes.clientDelta
	undo = append(undo, func() { p.clientCount -= changes.clientDelta })
	for _, id := range changes.deleted {
		if previous := p.pushers[id]; previous != nil {
			delete(p.pushers, id)
			undo = append(undo, func() { p.pushers[id] = previous })
		}
	}
	for i := range changes.existing {
		if set := p.pushers[changes.existing[i].id]; set != nil {
			if _, ok := set.connectionIDs[push.ConnectionID]; ok {
				delete(set.connectionIDs, push.ConnectionID) // the connection's new push replaces its earlier one
				undo = append(undo, func() { set.connectionIDs[push.ConnectionID] = struct{}{} })
			}
		}
	}
	return append(undo, p.addPusher(changes.configID, push))
}

// pushChanges describes the effect of one push on the database.
type pushChanges struct {
	configID    int64                 // the configuration row that now holds the push
	existing    []storedConfiguration // the client's configurations before the push
	deleted     []int64               // IDs of the deleted configuration rows
	clientDelta int64                 // change in the number of clients
}

// storePush writes one push in tx, and returns the changes that it made. If there are then too many clients, it evicts
// the clients that have gone longest without a push.
func (p *Policy) storePush(ctx context.Context, tx *sql.Tx, prepared *preparedPush) (changes pushChanges, err error) {
	clientRowID, isNew, err := p.upsertClient(ctx, tx, prepared, p.tick)
	if err != nil {
		return changes, err
	}
	if isNew {
		changes.clientDelta = 1
	} else if changes.existing, err = p.loadConfigurations(ctx, tx, clientRowID); err != nil {
		return changes, err
	}
	changes.configID, changes.deleted, err = p.upsertConfiguration(ctx, tx, clientRowID, changes.existing, prepared)
	if err != nil {
		return changes, err
	}
	if excess := p.clientCount + changes.clientDelta - p.maxClients.Load(); excess > 0 {
		evicted, deleted, evictErr := p.evict(ctx, tx, excess)
		changes.clientDelta -= evicted
		changes.deleted = append(changes.deleted, deleted...)
		return changes, evictErr
	}
	return changes, nil
}

// upsertClient finds or inserts the client row for a push's identity, and stores nowMillis as the time of the client's
// latest push. It returns the row's ID, and whether the row was inserted.
func (p *Policy) upsertClient(
	ctx context.Context, tx *sql.Tx, prepared *preparedPush, nowMillis int64,
) (id int64, isNew bool, err error) {
	err = p.stmt(ctx, tx, findClient).QueryRowContext(ctx, prepared.identity).Scan(&id)
	switch {
	case err == nil:
		_, err = p.stmt(ctx, tx, touchClient).ExecContext(ctx, nowMillis, id)
		return id, false, err
	case !errors.Is(err, sql.ErrNoRows):
		return 0, false, err
	}
	printable := configpush.Printable
	push := prepared.push
	result, err := p.stmt(ctx, tx, addClient).ExecContext(ctx, prepared.identity, printable(push.Principal),
		printable(push.ClientID), push.Address.String(), printable(push.Listener),
		push.Protocol, printable(push.Software), printable(push.SoftwareVersion), nowMillis)
	if err != nil {
		return 0, false, err
	}
	id, err = result.LastInsertId()
	return id, true, err
}

// loadConfigurations returns a client's stored configurations, oldest first.
func (p *Policy) loadConfigurations(
	ctx context.Context, tx *sql.Tx, clientRowID int64,
) (stored []storedConfiguration, err error) {
	rows, err := p.stmt(ctx, tx, findConfigurations).QueryContext(ctx, p.run, clientRowID)
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports errors
	for rows.Next() {
		var config storedConfiguration
		if scanErr := rows.Scan(&config.id, &config.digest, &config.connectionID, &config.shared); scanErr != nil {
			return nil, scanErr
		}
		stored = append(stored, config)
	}
	return stored, rows.Err()
}

// upsertConfiguration inserts the pushed configuration, or updates the row of an equal configuration in stored. It
// returns the ID of that row and the IDs of the rows that it deleted.
//
// It first deletes the client's superseded configurations. If the client would still have more than
// maxConfigurationsPerClient, it also drops the oldest configurations, and counts them in the client's "more" column.
// That count is reset once only the pushed configuration remains.
func (p *Policy) upsertConfiguration(
	ctx context.Context, tx *sql.Tx, clientRowID int64, stored []storedConfiguration, prepared *preparedPush,
) (id int64, deleted []int64, err error) {
	push := prepared.push
	nowMillis := push.Received.UnixMilli()
	sameIndex := slices.IndexFunc(stored, func(config storedConfiguration) bool {
		return bytes.Equal(config.digest, prepared.digest)
	})
	for configID := range p.supersededIDs(stored, sameIndex, push) {
		deleted = append(deleted, configID)
	}
	excess := len(stored) - len(deleted) - maxConfigurationsPerClient
	if sameIndex < 0 { // the push adds a row
		excess++
	}
	for i := range stored { // stored is ordered oldest first, so the oldest are dropped
		if excess > 0 && i != sameIndex && !slices.Contains(deleted, stored[i].id) {
			deleted = append(deleted, stored[i].id)
			excess--
			if _, err = p.stmt(ctx, tx, incrementDroppedCount).ExecContext(ctx, clientRowID); err != nil {
				return 0, nil, err
			}
		}
	}
	for _, configID := range deleted {
		if _, err = p.stmt(ctx, tx, dropConfiguration).ExecContext(ctx, configID); err != nil {
			return 0, nil, err
		}
	}
	otherConfigs := len(stored)
	if sameIndex >= 0 {
		otherConfigs--
	}
	if len(stored) > 0 && len(deleted) >= otherConfigs { // only the pushed configuration remains
		if _, err = p.stmt(ctx, tx, resetDroppedCount).ExecContext(ctx, clientRowID); err != nil {
			return 0, nil, err
		}
	}
	if sameIndex >= 0 {
		config := &stored[sameIndex]
		shared := config.shared || config.connectionID != push.ConnectionID
		_, err = p.stmt(ctx, tx, recordRepeatedPush).ExecContext(ctx, shared,
			p.run, push.ConnectionID, push.Connected.UnixMilli(),
			nowMillis, push.Bytes, prepared.encodedEntries, config.id)
		return config.id, deleted, err
	}
	result, err := p.stmt(ctx, tx, addConfiguration).ExecContext(ctx, clientRowID, prepared.digest, p.run,
		push.ConnectionID, push.Connected.UnixMilli(), nowMillis, nowMillis, push.Bytes, prepared.encodedEntries)
	if err != nil {
		return 0, nil, err
	}
	id, err = result.LastInsertId()
	return id, deleted, err
}

// supersededIDs iterates over the IDs of the stored configurations that this push replaces, because no open connection
// appears to use them any more. sameIndex is the index of the configuration that equals the push, or -1. That
// configuration is never superseded.
func (p *Policy) supersededIDs(
	stored []storedConfiguration, sameIndex int, push *configpush.Push,
) func(func(int64) bool) {
	return func(yield func(int64) bool) {
		onlyEqualIsStored := len(stored) == 1 && sameIndex == 0
		if len(stored) == 0 || onlyEqualIsStored {
			return
		}
		openIDs, hasUnattributed := p.openConnectionsForPush(stored, push)
		for i := range stored {
			config := &stored[i]
			isOtherPusher := func(id string) bool { return id != push.ConnectionID && p.wasPushedBy(config.id, id) }
			switch {
			case i == sameIndex:
				continue
			case slices.ContainsFunc(openIDs, isOtherPusher):
				continue // another open connection pushed this configuration
			case !config.shared && config.connectionID == push.ConnectionID:
				// The configuration is superseded: only this connection pushed it, and the connection has now pushed
				// another.
			case hasUnattributed:
				continue // an open connection that has not pushed may be using this configuration
			}
			if !yield(config.id) {
				return
			}
		}
	}
}

// openConnectionsForPush returns the IDs of the open connections with the push's identity, or nil if Observe was not
// called. hasUnattributed is true if a connection other than the pushing one has pushed none of the stored
// configurations, and so could be using any of them. If the push comes from a client that has just started (see
// newClientWindow), connections that were accepted after the pushing connection are assumed to belong to the new
// client, and do not set hasUnattributed.
func (p *Policy) openConnectionsForPush(
	stored []storedConfiguration, push *configpush.Push,
) (openIDs []string, hasUnattributed bool) {
	if p.openConnections == nil {
		return nil, false
	}
	pushedAnyStored := func(connectionID string) bool {
		return slices.ContainsFunc(stored, func(config storedConfiguration) bool {
			return p.wasPushedBy(config.id, connectionID)
		})
	}
	isFirstPush := !pushedAnyStored(push.ConnectionID)
	isNewClient := isFirstPush && push.Received.Sub(push.Connected) < newClientWindow
	identity := push.Identity()
	for c := range p.openConnections(&identity) {
		openIDs = append(openIDs, c.ConnectionID)
		hasPushed := c.ConnectionID == push.ConnectionID || pushedAnyStored(c.ConnectionID)
		belongsToNewClient := isNewClient && c.Connected.After(push.Connected)
		if !hasPushed && !belongsToNewClient {
			hasUnattributed = true
		}
	}
	return openIDs, hasUnattributed
}

// wasPushedBy reports whether a configuration is the latest one that a connection pushed in this broker run. For a
// closed connection, the record may have been pruned. The caller must hold mu.
func (p *Policy) wasPushedBy(configID int64, connectionID string) bool {
	set := p.pushers[configID]
	if set == nil {
		return false
	}
	_, ok := set.connectionIDs[connectionID]
	return ok
}

// addPusher records that the push's connection has pushed a configuration, and returns a function that removes the
// record again. The caller must hold mu.
func (p *Policy) addPusher(configID int64, push *configpush.Push) (undo func()) {
	set := p.pushers[configID]
	if set == nil {
		p.pushers[configID] = &pusherSet{
			connectionIDs: map[string]struct{}{push.ConnectionID: {}}, lastTick: p.tick,
		}
		return func() { delete(p.pushers, configID) }
	}
	const pruneThreshold = 64
	// Prune closed connections, so that the set does not grow forever. To spread the cost, prune only when the size of
	// the set is a power of two.
	size := len(set.connectionIDs)
	isPowerOfTwo := size&(size-1) == 0
	if size >= pruneThreshold && isPowerOfTwo && p.openConnections != nil {
		stillOpen := map[string]struct{}{}
		identity := push.Identity()
		for c := range p.openConnections(&identity) {
			if _, ok := set.connectionIDs[c.ConnectionID]; ok {
				stillOpen[c.ConnectionID] = struct{}{}
			}
		}
		set.connectionIDs = stillOpen
	}
	_, wasPresent := set.connectionIDs[push.ConnectionID]
	previousTick := set.lastTick
	set.connectionIDs[push.ConnectionID] = struct{}{}
	set.lastTick = p.tick
	return func() {
		set.lastTick = previousTick
		if !wasPresent {
			delete(set.connectionIDs, push.ConnectionID)
		}
	}
}

// evict deletes the count clients whose latest push is oldest. It returns the number of deleted clients and the IDs of
// their configurations.
func (p *Policy) evict(ctx context.Context, tx *sql.Tx, count int64) (evicted int64, configIDs []int64, err error) {
	rows, err := p.stmt(ctx, tx, findOldest).QueryContext(ctx, count)
	if err != nil {
		return 0, nil, err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports errors
	for rows.Next() {
		var id int64
		if rowsErr := rows.Scan(&id); rowsErr != nil {
			return 0, nil, rowsErr
		}
		configIDs = append(configIDs, id)
	}
	if rowsErr := rows.Err(); rowsErr != nil {
		return 0, nil, rowsErr
	}
	result, err := p.stmt(ctx, tx, dropOldest).ExecContext(ctx, count)
	if err != nil {
		return 0, nil, err
	}
	evicted, err = result.RowsAffected()
	return evicted, configIDs, err
}

// hashIdentity returns the hash that identifies a client in the database. It uses the unescaped strings.
func hashIdentity(identity configpush.Identity) []byte {
	return hashStrings(identity.Principal, identity.ClientID, identity.Address.String(), identity.Listener,
		identity.Software, identity.SoftwareVersion)
}

// hashEntries returns a hash of a configuration that does not depend on the order of its entries. The broker has
// redacted the entries, so the hash is not derived from secrets.
func hashEntries(entries []configpush.Entry) []byte {
	sorted := make([]*configpush.Entry, len(entries))
	for i := range entries {
		sorted[i] = &entries[i]
	}
	slices.SortFunc(sorted, func(a, b *configpush.Entry) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value), cmp.Compare(a.Type, b.Type))
	})
	const textsPerEntry = 3 // the key, the value, and flags such as "2 true false"
	texts := make([]string, 0, textsPerEntry*len(sorted))
	for _, e := range sorted {
		flags := strconv.AppendInt(nil, int64(e.Type), 10)
		flags = append(flags, ' ')
		flags = strconv.AppendBool(flags, e.Default)
		flags = append(flags, ' ')
		flags = strconv.AppendBool(flags, e.Redacted)
		texts = append(texts, e.Key, e.Value, string(flags))
	}
	return hashStrings(texts...)
}

// hashStrings returns the SHA-256 hash of the strings, each prefixed with its length.
func hashStrings(texts ...string) []byte {
	h := sha256.New()
	for _, t := range texts {
		_, _ = h.Write(binary.AppendUvarint(nil, uint64(len(t)))) // writing to a hash never fails
		_, _ = h.Write([]byte(t))
	}
	return h.Sum(nil)
}

// encodeEntries encodes entries as the JSON that the "pushed" view reads: a list of [key, value, type, is default,
// redacted]. It redacts values that look like secrets, and escapes the strings with [configpush.Printable].
func encodeEntries(entries []configpush.Entry) string {
	const estimatedEntryBytes = 64
	text := make([]byte, 0, estimatedEntryBytes*len(entries)+len("[]"))
	text = append(text, '[')
	for i := range entries {
		e := entries[i]
		// the caller may not have redacted the entries
		if configpush.Sensitive(e.Key, e.Type) || configpush.SensitiveValue(e.Value) {
			e.Value, e.Redacted = configpush.Redacted, true
		}
		if i > 0 {
			text = append(text, ',')
		}
		text = appendJSONString(append(text, '['), e.Key)
		text = appendJSONString(append(text, ','), e.Value)
		text = strconv.AppendInt(append(text, ','), int64(e.Type), 10)
		text = strconv.AppendBool(append(text, ','), e.Default)
		text = strconv.AppendBool(append(text, ','), e.Redacted)
		text = append(text, ']')
	}
	return string(append(text, ']'))
}

// appendJSONString appends s as a JSON string. After [configpush.Printable], only quotes and backslashes need escaping.
func appendJSONString(text []byte, s string) []byte {
	s = configpush.Printable(s)
	text = append(text, '"')
	for i := range len(s) {
		if s[i] == '"' || s[i] == '\\' {
			text = append(text, '\\')
		}
		text = append(text, s[i])
	}
	return append(text, '"')
}

// decodeEntries decodes the output of [encodeEntries]: a JSON array with one array of five fields per entry.
func decodeEntries(text string) ([]configpush.Entry, error) {
	var rows [][5]json.RawMessage
	if err := json.Unmarshal([]byte(text), &rows); err != nil {
		return nil, fmt.Errorf("decode a client's configuration: %w", err)
	}
	entries := make([]configpush.Entry, len(rows))
	for i := range rows {
		e := &entries[i]
		for j, field := range []any{&e.Key, &e.Value, &e.Type, &e.Default, &e.Redacted} {
			if err := json.Unmarshal(rows[i][j], field); err != nil {
				return nil, fmt.Errorf("decode a client's configuration: %w", err)
			}
		}
	}
	return entries, nil
}
