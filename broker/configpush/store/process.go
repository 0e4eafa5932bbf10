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

// newClientWindow is the time after a connection was accepted within which its first push is assumed to come from a new
// client. Connections with the same identity that were accepted later are then attributed to that client.
const newClientWindow = 10 * time.Second

// storedConfiguration is a row of the table configuration, without the entries.
type storedConfiguration struct {
	id           int64
	digest       []byte
	connectionID string
	shared       bool // it was pushed by more than one connection, or in an earlier broker run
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

// ProcessAll stores the pushes in one transaction, because beginning and committing one costs as much as storing a
// push. If a push cannot be stored, ProcessAll retries each push in its own transaction.
func (p *Policy) ProcessAll(ctx context.Context, pushes []*configpush.Push) []error {
	prepared := make([]preparedPush, len(pushes))
	for i, push := range pushes {
		prepared[i] = preparedPush{
			push, hashIdentity(push.Identity()), hashEntries(push.Entries), encodeEntries(push.Entries),
		}
	}
	errs := make([]error, len(pushes))
	p.mu.Lock() // also covers reading the open connections, so that two pushes of one client are evaluated in sequence
	defer p.mu.Unlock()
	err := p.storeBatch(ctx, prepared, errs)
	var pushErr *pushError
	if len(prepared) > 1 && errors.As(err, &pushErr) {
		for i := range prepared {
			if err = p.storeBatch(ctx, prepared[i:i+1], errs[i:i+1]); err != nil && !errors.As(err, &pushErr) {
				fillErrors(errs[i+1:], err) // the remaining pushes would fail too, each after the same wait
				break
			}
		}
	}
	return errs
}

// storeBatch stores a batch in one transaction, and sets errs[i] to the result of batch[i]. It skips pushes whose
// deadline has passed, and stores either all of the others or none. The caller must hold mu.
func (p *Policy) storeBatch(ctx context.Context, batch []preparedPush, errs []error) error {
	clear(errs)
	var undo []func()
	// a cancelable context costs a goroutine per statement, and the whole batch is fast
	uncancelable := context.WithoutCancel(ctx)
	err := p.inTransaction(ctx, func(tx *sql.Tx) error {
		for i := range batch {
			prepared := &batch[i]
			if d := prepared.push.Deadline; !d.IsZero() && time.Now().After(d) {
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
		for _, u := range slices.Backward(undo) {
			u()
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

// applyToMemory updates the in-memory state after a push, and returns functions that undo the update. The caller must
// hold mu.
func (p *Policy) applyToMemory(push *configpush.Push, c *pushChanges) (undo []func()) {
	p.clientCount += c.clientDelta
	undo = append(undo, func() { p.clientCount -= c.clientDelta })
	for _, id := range c.deleted {
		if previous := p.pushers[id]; previous != nil {
			delete(p.pushers, id)
			undo = append(undo, func() { p.pushers[id] = previous })
		}
	}
	for i := range c.existing {
		if set := p.pushers[c.existing[i].id]; set != nil {
			if _, ok := set.connectionIDs[push.ConnectionID]; ok {
				delete(set.connectionIDs, push.ConnectionID) // the connection's new push replaces its earlier one
				undo = append(undo, func() { set.connectionIDs[push.ConnectionID] = struct{}{} })
			}
		}
	}
	return append(undo, p.addPusher(c.configID, push))
}

// pushChanges describes the effect of one push on the database.
type pushChanges struct {
	configID    int64                 // the configuration row that now holds the push
	existing    []storedConfiguration // the client's configurations before the push
	deleted     []int64               // IDs of the deleted configuration rows
	clientDelta int64                 // change in the number of clients
}

// storePush writes one push in tx, and evicts the oldest clients if there are too many.
func (p *Policy) storePush(ctx context.Context, tx *sql.Tx, prepared *preparedPush) (c pushChanges, err error) {
	client, isNew, err := p.upsertClient(ctx, tx, prepared, p.tick)
	if err != nil {
		return c, err
	}
	if isNew {
		c.clientDelta = 1
	} else if c.existing, err = p.loadConfigurations(ctx, tx, client); err != nil {
		return c, err
	}
	if c.configID, c.deleted, err = p.upsertConfiguration(ctx, tx, client, c.existing, prepared); err != nil {
		return c, err
	}
	if excess := p.clientCount + c.clientDelta - p.maxClients.Load(); excess > 0 {
		evicted, deleted, evictErr := p.evict(ctx, tx, excess)
		c.clientDelta -= evicted
		c.deleted = append(c.deleted, deleted...)
		return c, evictErr
	}
	return c, nil
}

// upsertClient finds or inserts the client row for a push's identity, and sets the time of its latest push to now.
func (p *Policy) upsertClient(
	ctx context.Context, tx *sql.Tx, prepared *preparedPush, now int64,
) (id int64, isNew bool, err error) {
	err = p.stmt(ctx, tx, findClient).QueryRowContext(ctx, prepared.identity).Scan(&id)
	switch {
	case err == nil:
		_, err = p.stmt(ctx, tx, touchClient).ExecContext(ctx, now, id)
		return id, false, err
	case !errors.Is(err, sql.ErrNoRows):
		return 0, false, err
	}
	printable, push := configpush.Printable, prepared.push
	result, err := p.stmt(ctx, tx, addClient).ExecContext(ctx, prepared.identity, printable(push.Principal),
		printable(push.ClientID), push.Address.String(), printable(push.Listener),
		push.Protocol, printable(push.Software), printable(push.SoftwareVersion), now)
	if err != nil {
		return 0, false, err
	}
	id, err = result.LastInsertId()
	return id, true, err
}

// loadConfigurations returns a client's stored configurations, oldest first.
func (p *Policy) loadConfigurations(
	ctx context.Context, tx *sql.Tx, client int64,
) (stored []storedConfiguration, err error) {
	rows, err := p.stmt(ctx, tx, findConfigurations).QueryContext(ctx, p.run, client)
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

// upsertConfiguration inserts the pushed configuration, or updates the row of an equal one. It deletes the client's
// superseded configurations, and the oldest ones above maxConfigurationsPerClient. It returns the ID of the push's row
// and the IDs of the deleted rows.
func (p *Policy) upsertConfiguration(
	ctx context.Context, tx *sql.Tx, client int64, stored []storedConfiguration, prepared *preparedPush,
) (id int64, deleted []int64, err error) {
	push := prepared.push
	now := push.Received.UnixMilli()
	sameIndex := slices.IndexFunc(stored, func(config storedConfiguration) bool {
		return bytes.Equal(config.digest, prepared.digest)
	})
	for configID := range p.superseded(stored, sameIndex, push) {
		deleted = append(deleted, configID)
	}
	excess := len(stored) - len(deleted) - maxConfigurationsPerClient
	if sameIndex < 0 {
		excess++
	}
	for i := range stored { // oldest first
		if excess > 0 && i != sameIndex && !slices.Contains(deleted, stored[i].id) {
			deleted = append(deleted, stored[i].id)
			excess--
			if _, err = p.stmt(ctx, tx, incrementMore).ExecContext(ctx, client); err != nil {
				return 0, nil, err
			}
		}
	}
	for _, configID := range deleted {
		if _, err = p.stmt(ctx, tx, dropConfiguration).ExecContext(ctx, configID); err != nil {
			return 0, nil, err
		}
	}
	if len(stored) > 0 && len(deleted) >= len(stored)-min(sameIndex+1, 1) { // only the pushed configuration remains
		if _, err = p.stmt(ctx, tx, resetMore).ExecContext(ctx, client); err != nil {
			return 0, nil, err
		}
	}
	if sameIndex >= 0 {
		config := &stored[sameIndex]
		_, err = p.stmt(ctx, tx, recordRepeatedPush).ExecContext(ctx, config.shared ||
			config.connectionID != push.ConnectionID, p.run, push.ConnectionID, push.Connected.UnixMilli(),
			now, push.Bytes, prepared.encodedEntries, config.id)
		return config.id, deleted, err
	}
	result, err := p.stmt(ctx, tx, addConfiguration).ExecContext(ctx, client, prepared.digest, p.run, push.ConnectionID,
		push.Connected.UnixMilli(), now, now, push.Bytes, prepared.encodedEntries)
	if err != nil {
		return 0, nil, err
	}
	id, err = result.LastInsertId()
	return id, deleted, err
}

// superseded iterates over the IDs of the stored configurations that no connected client can still have after this
// push. sameIndex is the index of the configuration that equals the push, or -1. That configuration is never
// superseded.
func (p *Policy) superseded(stored []storedConfiguration, sameIndex int, push *configpush.Push) func(func(int64) bool) {
	return func(yield func(int64) bool) {
		if len(stored) == 0 || sameIndex == 0 && len(stored) == 1 {
			return
		}
		open, hasUnattributed := p.openConnectionsForPush(stored, push)
		for i := range stored {
			config := &stored[i]
			switch {
			case i == sameIndex:
				continue
			case slices.ContainsFunc(open, func(id string) bool {
				return id != push.ConnectionID && p.wasPushedBy(config.id, id)
			}):
				continue // another open connection pushed it
			case !config.shared && config.connectionID == push.ConnectionID:
				// It is superseded: the only connection that pushed it has now replaced it.
			case hasUnattributed:
				continue // an unattributed connection may belong to the client that pushed it
			}
			if !yield(config.id) {
				return
			}
		}
	}
}

// openConnectionsForPush returns the IDs of the open connections with the push's identity. hasUnattributed is true if
// one of them, other than the push's own, has pushed none of the stored configurations. Such a connection may belong to
// any client that pushed on another connection. If the push comes from a new client (see newClientWindow), connections
// accepted after its own are attributed to that client.
func (p *Policy) openConnectionsForPush(
	stored []storedConfiguration, push *configpush.Push,
) (open []string, hasUnattributed bool) {
	if p.openConnections == nil {
		return nil, false
	}
	isFirstPush := !slices.ContainsFunc(stored, func(config storedConfiguration) bool {
		return p.wasPushedBy(config.id, push.ConnectionID)
	})
	isNewClient := isFirstPush && push.Received.Sub(push.Connected) < newClientWindow
	identity := push.Identity()
	for c := range p.openConnections(&identity) {
		open = append(open, c.ConnectionID)
		known := c.ConnectionID == push.ConnectionID || slices.ContainsFunc(stored,
			func(config storedConfiguration) bool { return p.wasPushedBy(config.id, c.ConnectionID) })
		if !known && (!isNewClient || !c.Connected.After(push.Connected)) {
			hasUnattributed = true
		}
	}
	return open, hasUnattributed
}

// wasPushedBy reports whether a connection has pushed a configuration in this broker run. The caller must hold mu.
func (p *Policy) wasPushedBy(configuration int64, connection string) bool {
	set := p.pushers[configuration]
	if set == nil {
		return false
	}
	_, ok := set.connectionIDs[connection]
	return ok
}

// addPusher records that the push's connection has pushed a configuration, and returns a function that undoes this. The
// caller must hold mu.
func (p *Policy) addPusher(configuration int64, push *configpush.Push) (undo func()) {
	set := p.pushers[configuration]
	if set == nil {
		p.pushers[configuration] = &pusherSet{
			connectionIDs: map[string]struct{}{push.ConnectionID: {}}, lastTick: p.tick,
		}
		return func() { delete(p.pushers, configuration) }
	}
	const pruneThreshold = 64
	// drop closed connections when the size is a power of two
	if n := len(set.connectionIDs); n >= pruneThreshold && n&(n-1) == 0 && p.openConnections != nil {
		open := map[string]struct{}{}
		identity := push.Identity()
		for c := range p.openConnections(&identity) {
			if _, ok := set.connectionIDs[c.ConnectionID]; ok {
				open[c.ConnectionID] = struct{}{}
			}
		}
		set.connectionIDs = open
	}
	_, had := set.connectionIDs[push.ConnectionID]
	previousTick := set.lastTick
	set.connectionIDs[push.ConnectionID], set.lastTick = struct{}{}, p.tick
	return func() {
		set.lastTick = previousTick
		if !had {
			delete(set.connectionIDs, push.ConnectionID)
		}
	}
}

// evict deletes the count clients whose latest push is oldest. It returns the number of deleted clients and the IDs of
// their configurations.
func (p *Policy) evict(ctx context.Context, tx *sql.Tx, count int64) (clients int64, deleted []int64, err error) {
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
		deleted = append(deleted, id)
	}
	if rowsErr := rows.Err(); rowsErr != nil {
		return 0, nil, rowsErr
	}
	result, err := p.stmt(ctx, tx, dropOldest).ExecContext(ctx, count)
	if err != nil {
		return 0, nil, err
	}
	clients, err = result.RowsAffected()
	return clients, deleted, err
}

// hashIdentity returns the hash that identifies a client in the database. It uses the unescaped strings.
func hashIdentity(i configpush.Identity) []byte {
	return hashStrings(i.Principal, i.ClientID, i.Address.String(), i.Listener, i.Software, i.SoftwareVersion)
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
	texts := make([]string, 0, 3*len(sorted))
	for _, e := range sorted {
		flags := append(strconv.AppendInt(nil, int64(e.Type), 10), ' ')
		flags = append(strconv.AppendBool(flags, e.Default), ' ')
		texts = append(texts, e.Key, e.Value, string(strconv.AppendBool(flags, e.Redacted)))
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

// encodeEntries encodes entries as the JSON that the view "pushed" reads: a list of [key, value, type, is default,
// redacted].
func encodeEntries(entries []configpush.Entry) string {
	text := append(make([]byte, 0, 64*len(entries)+2), '[')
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
		text = append(strconv.AppendBool(append(text, ','), e.Redacted), ']')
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

func decodeEntries(text string) ([]configpush.Entry, error) {
	var list [][5]json.RawMessage
	if err := json.Unmarshal([]byte(text), &list); err != nil {
		return nil, fmt.Errorf("decode a client's configuration: %w", err)
	}
	entries := make([]configpush.Entry, len(list))
	for i := range list {
		e := &entries[i]
		for j, into := range []any{&e.Key, &e.Value, &e.Type, &e.Default, &e.Redacted} {
			if err := json.Unmarshal(list[i][j], into); err != nil {
				return nil, fmt.Errorf("decode a client's configuration: %w", err)
			}
		}
	}
	return entries, nil
}
