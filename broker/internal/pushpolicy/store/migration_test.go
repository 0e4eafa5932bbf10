package store_test

import (
	"database/sql"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/brokerlab/brokerlab/broker/internal/pushpolicy/store"
)

// queryText returns the one value of a query.
func queryText(t *testing.T, dir, query string) string {
	t.Helper()
	db, err := sql.Open("sqlite", filepath.Join(dir, store.Dir, store.File))
	if err != nil {
		t.Fatal(err)
	}
	var text string
	if err = errors.Join(db.QueryRowContext(t.Context(), query).Scan(&text), db.Close()); err != nil {
		t.Fatal(err)
	}
	return text
}

// testdata/a2757bf.db was written by that release, from two runs of examples/push_config.py.
func TestAReleasedStoreIsMigratedForSQLiteBefore338(t *testing.T) {
	const (
		schema = "SELECT group_concat(sql ORDER BY name) FROM sqlite_schema"
		rows   = `SELECT json_group_array(json_array(client_id, pushed_at, ambiguous, key, value, type, is_default, redacted)
			ORDER BY client_id, key) FROM pushed`
	)
	dir, fresh := t.TempDir(), t.TempDir()
	released, err := os.ReadFile("testdata/a2757bf.db")
	if err = errors.Join(err, os.Mkdir(filepath.Join(dir, store.Dir), 0o750), os.WriteFile(filepath.Join(dir, store.Dir, store.File), released, 0o600)); err != nil {
		t.Fatal(err)
	}
	before := queryText(t, dir, rows)
	expectStored(t, openStore(t, dir, nil), `orders: acks=all linger.ms=5 sasl.jaas.config=redacted client.rack=a "b"`, "billing: acks=1")
	if got := queryText(t, dir, rows); got != before {
		t.Errorf("the view has %s, want %s", got, before)
	}
	openStore(t, fresh, nil)
	if got, want := queryText(t, dir, schema), queryText(t, fresh, schema); got != want || strings.Contains(got, "->>") {
		t.Errorf("the migrated schema is\n%s\nwant that of a new store, without ->>:\n%s", got, want)
	}
	if got := queryText(t, dir, "PRAGMA user_version"); got != "1" {
		t.Errorf("user_version = %s, want 1, which the released binary opens", got)
	}
}
