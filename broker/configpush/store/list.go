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

// List returns the stored clients that match f. It implements [configpush.Lister].
func (p *Policy) List(ctx context.Context, f configpush.Filter) ([]configpush.Client, error) {
	p.mu.Lock()
	tick := p.tick
	p.mu.Unlock()
	open := p.openConnectionsByIdentity()
	found, err := p.queryClients(ctx, &f)
	if err != nil {
		return nil, fmt.Errorf("list client configurations: %w", p.explainCorruption(err))
	}
	clients := make([]configpush.Client, 0, len(found))
	for i := range found {
		p.applyOpenConnections(&found[i], tick, open)
		if (!f.Ambiguous || found[i].client.Ambiguous()) && (f.Most <= 0 || len(clients) < f.Most) {
			clients = append(clients, found[i].client)
		}
	}
	return clients, nil
}

// queryClients reads the clients that match f from the database. If f.Ambiguous is set, it ignores f.Most, because List
// may still find that some of the clients are not ambiguous.
func (p *Policy) queryClients(ctx context.Context, f *configpush.Filter) (found []clientRow, err error) {
	query, args := buildListQuery(f)
	rows, err := p.readDB.QueryContext(ctx, query, args...)
	if err != nil {
		return nil, err
	}
	defer rows.Close() //nolint:errcheck // rows.Err reports errors
	for rows.Next() {
		r, scanErr := scanClientRow(rows, f.Entries)
		if scanErr != nil {
			return nil, scanErr
		}
		if f.Address.IsValid() && !f.Address.Contains(r.client.Address.WithZone("")) {
			continue
		}
		if n := len(found); n > 0 && found[n-1].client.ID == r.client.ID {
			last := &found[n-1]
			last.client.Configurations = append(last.client.Configurations, r.client.Configurations...)
			last.configIDs, last.runs = append(last.configIDs, r.configIDs...), append(last.runs, r.runs...)
			continue
		}
		if f.Most > 0 && len(found) == f.Most && !f.Ambiguous {
			break
		}
		found = append(found, r)
	}
	return found, rows.Err()
}

// clientRow is a client as read from the database. configIDs and runs are parallel to client.Configurations: they hold
// each configuration's row ID and the broker run of its latest push.
type clientRow struct {
	client    configpush.Client
	identity  []byte
	configIDs []int64
	runs      []int64
}

func buildListQuery(f *configpush.Filter) (query string, args []any) {
	entries := "''"
	if f.Entries {
		entries = "f.entries"
	}
	var b strings.Builder
	b.WriteString(`SELECT c.id, c.identity, c.principal, c.client_id, c.address, c.listener, c.protocol, c.software, c.software_version, c.more,
		f.id, f.run, f.connection_id, f.first, f.last, f.pushes, f.bytes, ` + entries + `
		FROM client c JOIN configuration f ON f.client = c.id WHERE c.id > ?`)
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

func scanClientRow(rows *sql.Rows, withEntries bool) (r clientRow, err error) {
	var address, text string
	var first, last int64
	var c configpush.Configuration
	var id, run int64
	if scanErr := rows.Scan(&r.client.ID, &r.identity, &r.client.Principal, &r.client.ClientID, &address,
		&r.client.Listener, &r.client.Protocol,
		&r.client.Software, &r.client.SoftwareVersion, &r.client.More, &id, &run, &c.ConnectionID, &first, &last, &c.Pushes, &c.Bytes, &text); scanErr != nil {
		return clientRow{}, scanErr
	}
	r.client.Address, _ = netip.ParseAddr(address) // tolerate an address that a user has edited in the database
	c.First, c.Last = time.UnixMilli(first), time.UnixMilli(last)
	if withEntries {
		if c.Entries, err = decodeEntries(text); err != nil {
			return clientRow{}, err
		}
	}
	r.client.Configurations, r.configIDs, r.runs = []configpush.Configuration{c}, []int64{id}, []int64{run}
	return r, nil
}

// openConnectionsByIdentity returns the IDs of the open connections, keyed by the identity hash that the database uses.
// It returns nil if Observe was not called.
func (p *Policy) openConnectionsByIdentity() map[string][]string {
	if p.openConnections == nil {
		return nil
	}
	open := map[string][]string{}
	hashes := map[configpush.Identity]string{} // thousands of connections may share a few identities
	for c := range p.openConnections(nil) {
		identity := c.Identity()
		key, ok := hashes[identity]
		if !ok {
			key = string(hashIdentity(identity))
			hashes[identity] = key
		}
		open[key] = append(open[key], c.ConnectionID)
	}
	return open
}

// applyOpenConnections sets the Open fields of a client and its configurations. If the client has open connections and
// all of them have pushed, it also removes the configurations that none of them pushed. openByIdentity was collected
// after p.tick had the value tick. A configuration that was pushed later is kept, because its connection may be missing
// there.
func (p *Policy) applyOpenConnections(r *clientRow, tick int64, openByIdentity map[string][]string) {
	r.client.Open = -1
	if openByIdentity == nil {
		return
	}
	open := openByIdentity[string(r.identity)]
	r.client.Open = len(open)
	p.mu.Lock()
	defer p.mu.Unlock()
	inUse, hasUnattributed := p.configurationsInUse(r, open)
	anyInUse := false
	for i := range inUse {
		c := &r.client.Configurations[i]
		c.Open = r.runs[i] == p.run && slices.Contains(open, c.ConnectionID)
		set := p.pushers[r.configIDs[i]]
		inUse[i] = inUse[i] || set != nil && set.lastTick > tick
		anyInUse = anyInUse || inUse[i]
	}
	if hasUnattributed || !anyInUse {
		return
	}
	kept := r.client.Configurations[:0]
	for i := range r.client.Configurations {
		if inUse[i] {
			kept = append(kept, r.client.Configurations[i])
		}
	}
	r.client.Configurations = kept
}

// configurationsInUse reports, for each configuration of r, whether one of the open connections pushed it.
// hasUnattributed is true if an open connection pushed none of them. The caller must hold mu.
func (p *Policy) configurationsInUse(r *clientRow, open []string) (inUse []bool, hasUnattributed bool) {
	inUse = make([]bool, len(r.configIDs))
	for _, id := range open {
		known := false
		for i := range r.configIDs {
			if p.wasPushedBy(r.configIDs[i], id) {
				known, inUse[i] = true, true
			}
		}
		hasUnattributed = hasUnattributed || !known
	}
	return inUse, hasUnattributed
}
