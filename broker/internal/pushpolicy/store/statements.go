package store

import (
	"context"
	"database/sql"
	"fmt"
)

// statement identifies an SQL statement for storing pushes. The statements are prepared once, because preparing one
// takes longer than running it.
type statement uint8

const (
	findClient statement = iota
	touchClient
	addClient
	findConfigurations
	addConfiguration
	recordRepeatedPush
	dropConfiguration
	incrementDroppedCount
	resetDroppedCount
	findOldest
	dropOldest
)

// statements returns the SQL text of each statement.
func statements() map[statement]string {
	const oldest = "(SELECT id FROM client ORDER BY last, id LIMIT ?)"
	return map[statement]string{
		findClient:  "SELECT id FROM client WHERE identity = ?",
		touchClient: "UPDATE client SET last = ? WHERE id = ?",
		addClient: `INSERT INTO client (identity, principal, client_id, address, listener, protocol, software, software_version, last)
			VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?)`,
		findConfigurations: "SELECT id, digest, connection_id, shared OR run <> ? FROM configuration WHERE client = ? ORDER BY last, id",
		addConfiguration: `INSERT INTO configuration (client, digest, run, connection_id, connected, first, last, pushes, bytes, entries)
			VALUES (?, ?, ?, ?, ?, ?, ?, 1, ?, ?)`,
		recordRepeatedPush: `UPDATE configuration SET shared = ?, run = ?, connection_id = ?, connected = ?, last = ?, pushes = pushes + 1,
			bytes = ?, entries = ? WHERE id = ?`,
		dropConfiguration:     "DELETE FROM configuration WHERE id = ?",
		incrementDroppedCount: "UPDATE client SET more = more + 1 WHERE id = ?",
		resetDroppedCount:     "UPDATE client SET more = 0 WHERE id = ? AND more > 0",
		findOldest:            "SELECT id FROM configuration WHERE client IN " + oldest,
		dropOldest:            "DELETE FROM client WHERE id IN " + oldest,
	}
}

// prepareStatements prepares all statements. It must run while the single write connection is not in use.
func (p *Policy) prepareStatements(ctx context.Context) error {
	p.statements = map[statement]*sql.Stmt{}
	for name, text := range statements() {
		s, err := p.writeDB.PrepareContext(ctx, text) // the statements are closed with the database
		if err != nil {
			return fmt.Errorf("prepare %q: %w", text, err)
		}
		p.statements[name] = s
	}
	return nil
}

// stmt returns the prepared statement s, bound to tx.
func (p *Policy) stmt(ctx context.Context, tx *sql.Tx, s statement) *sql.Stmt {
	return tx.StmtContext(ctx, p.statements[s])
}
