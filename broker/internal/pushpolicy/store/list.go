package store

import (
	"context"
	"database/sql"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

// List returns the stored clients that match f, sorted by ID. It omits configurations that a client's open connections
// no longer use: see applyOpenConnections. It implements [configpush.Lister].
func (p *Policy) List(ctx context.Context, f configpush.Filter) ([]configpush.Client, error) {
	p.mu.Lock()
	snapshotTick := p.tick
	p.mu.Unlock()
	rows, err := p.queryClients(ctx, &f)
	if err != nil {
		return nil, fmt.Errorf("list client configurations: %w", p.explainCorruption(err))
	}
	openByIdentity := p.openConnectionsByIdentity(rows)
	clients := make([]configpush.Client, 0, len(rows))
	for i := range rows {
		p.applyOpenConnections(&rows[i], snapshotTick, openByIdentity)
		matches := !f.Ambiguous || rows[i].client.Ambiguous()
		withinLimit := f.Most <= 0 || len(clients) < f.Most // Most is the maximum number of clients
		if matches && withinLimit {
			clients = append(clients, rows[i].client)
		}
	}
	return clients, nil
}

// queryClients reads the clients that match f from the database. The query has one row per configuration, so
// consecutive rows of a client are merged. If f.Ambiguous is set, queryClients ignores f.Most, because List may still
// find that some of the clients are not ambiguous.
func (p *Policy) queryClients(ctx context.Context, f *configpush.Filter) (found []clientRow, err error) {
	query, args := buildListQuery(f)
	rows, err := p.readDB.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports errors
	for rows.Next() {
		row, scanErr := scanClientRow(rows, f.Entries)
		if scanErr != nil {
			return nil, scanErr
		}
		if f.Address.IsValid() && !f.Address.Contains(row.client.Address.WithZone("")) {
			continue
		}
		if n := len(found); n > 0 && found[n-1].client.ID == row.client.ID {
			previous := &found[n-1]
			previous.client.Configurations = append(previous.client.Configurations, row.client.Configurations...)
			previous.configIDs = append(previous.configIDs, row.configIDs...)
			previous.runs = append(previous.runs, row.runs...)
			continue
		}
		if f.Most > 0 && len(found) == f.Most && !f.Ambiguous {
			break
		}
		found = append(found, row)
	}
	return found, rows.Err()
}

// clientRow is a client as read from the database. The configIDs and runs slices are parallel to client.Configurations.
// They hold each configuration's row ID, and the broker run (Policy.run) of its latest push.
type clientRow struct {
	client    configpush.Client
	identity  []byte
	configIDs []int64
	runs      []int64
}

// buildListQuery returns a query with one row for each configuration of the clients that match f, ordered by client ID
// and then newest first. The caller applies f.Address and f.Most. CROSS JOIN makes SQLite read the clients in order;
// with JOIN, it sorts all remaining rows for each page.
func buildListQuery(f *configpush.Filter) (query string, args []any) {
	entriesColumn := "''"
	if f.Entries {
		entriesColumn = "f.entries"
	}
	var b strings.Builder
	b.WriteString(`SELECT c.id, c.identity, c.principal, c.client_id, c.address, c.listener, c.protocol, c.software, c.software_version, c.more,
		f.id, f.run, f.connection_id, f.first, f.last, f.pushes, f.bytes, ` + entriesColumn + `
		FROM client c CROSS JOIN configuration f ON f.client = c.id WHERE c.id > ?`)
	args = append(args, f.After)
	for _, condition := range []struct {
		column string
		value  *string
	}{{"principal", f.Principal}, {"client_id", f.ClientID}, {"listener", f.Listener}, {"software", f.Software}} {
		if condition.value != nil {
			b.WriteString(" AND c." + condition.column + " = ?")
			args = append(args, *condition.value)
		}
	}
	if f.Ambiguous {
		b.WriteString(" AND (SELECT count(*) FROM configuration o WHERE o.client = c.id) > 1")
	}
	b.WriteString(" ORDER BY c.id, f.last DESC, f.id DESC")
	return b.String(), args
}

// scanClientRow reads one row of buildListQuery's query, as a client with a single configuration. It decodes the
// configuration's entries only if withEntries is true.
func scanClientRow(rows *sql.Rows, withEntries bool) (row clientRow, err error) {
	var address, encodedEntries string
	var firstPushed, lastPushed int64
	var config configpush.Configuration
	var configID, run int64
	if scanErr := rows.Scan(&row.client.ID, &row.identity, &row.client.Principal, &row.client.ClientID, &address,
		&row.client.Listener, &row.client.Protocol,
		&row.client.Software, &row.client.SoftwareVersion, &row.client.More,
		&configID, &run, &config.ConnectionID, &firstPushed, &lastPushed, &config.Pushes, &config.Bytes,
		&encodedEntries); scanErr != nil {
		return clientRow{}, scanErr
	}
	// An address that a user has made invalid by editing the database is left zero.
	row.client.Address, _ = netip.ParseAddr(address)
	config.First, config.Last = time.UnixMilli(firstPushed), time.UnixMilli(lastPushed)
	if withEntries {
		if config.Entries, err = decodeEntries(encodedEntries); err != nil {
			return clientRow{}, err
		}
	}
	row.client.Configurations = []configpush.Configuration{config}
	row.configIDs = []int64{configID}
	row.runs = []int64{run}
	return row, nil
}

// openConnectionsByIdentity returns the IDs of the open connections of the clients in rows, keyed by the identity hash
// that the database uses. It returns nil if Observe was not called.
func (p *Policy) openConnectionsByIdentity(rows []clientRow) map[string][]string {
	if p.openConnections == nil {
		return nil
	}
	// Each page of a listing sees all connections, so hash only those that can belong to this page.
	type sender struct {
		address  netip.Addr
		clientID string // escaped, as in the database
	}
	listed := make(map[sender]bool, len(rows))
	for i := range rows {
		listed[sender{rows[i].client.Address, rows[i].client.ClientID}] = true
	}
	openByIdentity := map[string][]string{}
	// Cache the hashes, because thousands of connections may share a few identities.
	hashes := map[configpush.Identity]string{}
	for c := range p.openConnections(nil) {
		if !listed[sender{c.Address, configpush.Printable(c.ClientID)}] {
			continue
		}
		identity := c.Identity()
		key, ok := hashes[identity]
		if !ok {
			key = string(hashIdentity(identity))
			hashes[identity] = key
		}
		openByIdentity[key] = append(openByIdentity[key], c.ConnectionID)
	}
	return openByIdentity
}

// applyOpenConnections sets the Open fields of a client and its configurations, and removes from row the configurations
// that are no longer in use. It does not change the database. It removes nothing if no configuration is in use, or if
// an open connection has pushed none of the configurations and so could be using any of them.
//
// A configuration is in use if an open connection pushed it. snapshotTick is the value of p.tick from before
// openByIdentity was collected. A configuration that was pushed later also counts as in use, because its connection may
// be missing from openByIdentity. If openByIdentity is nil, the open connections are unknown, and the client's Open is
// set to -1.
func (p *Policy) applyOpenConnections(row *clientRow, snapshotTick int64, openByIdentity map[string][]string) {
	row.client.Open = -1
	if openByIdentity == nil {
		return
	}
	openIDs := openByIdentity[string(row.identity)]
	row.client.Open = len(openIDs)
	p.mu.Lock()
	defer p.mu.Unlock()
	inUse, hasUnattributed := p.configurationsInUse(row, openIDs)
	anyInUse := false
	for i := range inUse {
		config := &row.client.Configurations[i]
		config.Open = row.runs[i] == p.run && slices.Contains(openIDs, config.ConnectionID)
		pushers := p.pushers[row.configIDs[i]]
		pushedAfterSnapshot := pushers != nil && pushers.lastTick > snapshotTick
		inUse[i] = inUse[i] || pushedAfterSnapshot
		anyInUse = anyInUse || inUse[i]
	}
	if hasUnattributed || !anyInUse {
		return
	}
	kept := row.client.Configurations[:0]
	for i := range row.client.Configurations {
		if inUse[i] {
			kept = append(kept, row.client.Configurations[i])
		}
	}
	row.client.Configurations = kept
}

// configurationsInUse reports, for each configuration of row, whether one of the connections in openIDs pushed it.
// hasUnattributed is true if one of those connections pushed none of the configurations. The caller must hold mu.
func (p *Policy) configurationsInUse(row *clientRow, openIDs []string) (inUse []bool, hasUnattributed bool) {
	inUse = make([]bool, len(row.configIDs))
	for _, id := range openIDs {
		hasPushed := false
		for i := range row.configIDs {
			if p.wasPushedBy(row.configIDs[i], id) {
				hasPushed = true
				inUse[i] = true
			}
		}
		hasUnattributed = hasUnattributed || !hasPushed
	}
	return inUse, hasUnattributed
}
