// Package store implements the client config policy "store", which keeps the latest configuration of each client in an
// SQLite database in log.dirs. Users can query it while the broker runs (sqlite3 -readonly
// .../client-configs/configs.db). Without log.dirs, the database is in memory.
//
// A push carries no sender ID, so clients are distinguished by the attributes of their connections
// ([configpush.Identity]). Each identity has one row in the "client" table. Pushing the same configuration again
// increments its count. A different configuration replaces the previous one, unless an open connection may belong to
// the client that pushed the previous one. In that case both are kept, and the client is called ambiguous.
// Configurations are never merged.
//
// With a database file, an acknowledged push survives a crash of the process, but not necessarily a crash of the
// machine. If the number of clients exceeds client.config.store.max.instances, the client whose latest push is oldest
// is evicted.
//
// Client-supplied strings in the database are escaped with [configpush.Printable], so control characters and invalid
// UTF-8 cannot reach a terminal. The broker redacts secrets before it calls the policy, and the store redacts them
// again as a precaution.
package store

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"modernc.org/sqlite"
	codes "modernc.org/sqlite/lib"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

const (
	// Dir is the subdirectory of the first log directory that holds the database.
	Dir = "client-configs"
	// File is the name of the database file.
	File = "configs.db"
	// MaxInstances is the property that limits the number of stored clients.
	MaxInstances = "client.config.store.max.instances"
	// DefaultMaxInstances is the default value of [MaxInstances].
	DefaultMaxInstances = 10_000
	// maxConfigurationsPerClient limits the number of configurations that are stored for one identity.
	maxConfigurationsPerClient = 8
)

// Policy stores pushed configurations. Its methods are safe for concurrent use.
type Policy struct {
	log        *slog.Logger
	run        int64 // identifies this broker run, because connection IDs are unique only within a run
	maxClients atomic.Int64
	// openConnections iterates over the broker's open connections. It is nil until Observe sets it.
	openConnections func(of *configpush.Identity) iter.Seq[configpush.Context]

	location   string                  // the file's path or "in memory", for messages
	writeDB    *sql.DB                 // limited to one connection
	readDB     *sql.DB                 // read-only connections; the same as writeDB for an in-memory database
	statements map[statement]*sql.Stmt // prepared on writeDB; not modified after Configure

	mu          sync.Mutex
	clientCount int64 // number of rows in the "client" table
	// tick orders the pushes. It is the time of the latest push in Unix milliseconds, raised where necessary so that it
	// increases with every push.
	tick int64
	// by configuration ID: the connections that pushed that configuration in this broker run
	pushers map[int64]*pusherSet
}

// pusherSet holds the connections whose latest push was one particular configuration.
type pusherSet struct {
	connectionIDs map[string]struct{}
	lastTick      int64 // the value of Policy.tick at the configuration's latest push
}

var (
	_ configpush.Batcher  = (*Policy)(nil)
	_ configpush.Lister   = (*Policy)(nil)
	_ configpush.Observer = (*Policy)(nil)
)

// New returns an unconfigured policy. Call Configure before using it.
func New(log *slog.Logger) *Policy {
	return &Policy{log: log, run: time.Now().UnixNano(), pushers: map[int64]*pusherSet{}}
}

// Configure opens or creates the database in the first directory of log.dirs, or in memory if there is none.
func (p *Policy) Configure(properties map[string]string) error {
	if err := p.Reconfigure(properties); err != nil {
		return err
	}
	dir, _, _ := strings.Cut(properties["log.dirs"], ",")
	if dir = strings.TrimSpace(dir); dir == "" {
		return p.openMemory()
	}
	return p.openFile(filepath.Join(dir, Dir))
}

// Reconfigure reads the limit [MaxInstances]. Clients above the new limit are evicted by the next push.
func (p *Policy) Reconfigure(properties map[string]string) error {
	maxClients := int64(DefaultMaxInstances)
	if text, isSet := properties[MaxInstances]; isSet {
		n, err := strconv.ParseInt(strings.TrimSpace(text), 10, 32)
		if err != nil || n < 1 {
			return fmt.Errorf("%s: invalid value %q (allowed: 1 to 2147483647)", MaxInstances, text)
		}
		maxClients = n
	}
	p.maxClients.Store(maxClients)
	return nil
}

// Observe sets the function that lists the open connections. It implements [configpush.Observer].
func (p *Policy) Observe(open func(of *configpush.Identity) iter.Seq[configpush.Context]) {
	p.openConnections = open
}

// Close closes the database, which merges its write-ahead log into the file.
func (p *Policy) Close() error {
	var errs []error
	if p.readDB != nil && p.readDB != p.writeDB {
		errs = append(errs, p.readDB.Close())
	}
	if p.writeDB != nil {
		errs = append(errs, p.writeDB.Close()) // closing the last connection merges the write-ahead log
	}
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("close client configurations: %w", err)
	}
	return nil
}

// openMemory creates an in-memory database, with one connection for both reading and writing.
func (p *Policy) openMemory() error {
	var err error
	const isFile = false
	if p.writeDB, err = sql.Open("sqlite", "file::memory:?"+pragmas(isFile)); err != nil {
		return fmt.Errorf("open client configurations: %w", err)
	}
	p.writeDB.SetMaxOpenConns(1) // a second connection would get its own empty database
	p.writeDB.SetMaxIdleConns(1)
	p.writeDB.SetConnMaxLifetime(0) // no limit, because closing the connection discards the database
	p.readDB = p.writeDB
	p.location = "in memory"
	return p.initDatabase()
}

// openFile opens or creates the database file in dir, with one connection for writing and a separate pool for reading.
func (p *Policy) openFile(dir string) error {
	if err := os.MkdirAll(dir, 0o750); err != nil {
		return fmt.Errorf("create the client configuration directory: %w", err)
	}
	path := filepath.Join(dir, File)
	f, err := os.OpenFile(path, os.O_CREATE|os.O_RDWR, 0o600) // SQLite would create the file world-readable
	if err == nil {
		err = f.Close()
	}
	if err != nil {
		return fmt.Errorf("open client configurations: %w", err)
	}
	escapedPath := (&url.URL{Path: path}).EscapedPath()
	fileURL := (&url.URL{Scheme: "file", Opaque: escapedPath}).String()
	const isFile = true
	if p.writeDB, err = sql.Open("sqlite", fileURL+"?_txlock=immediate&"+pragmas(isFile)); err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	p.writeDB.SetMaxOpenConns(1)
	p.writeDB.SetMaxIdleConns(1)
	p.location = path
	if initErr := p.initDatabase(); initErr != nil {
		return initErr
	}
	const readers = 2
	if p.readDB, err = sql.Open("sqlite", fileURL+"?"+pragmas(isFile)+"&_pragma=query_only(1)"); err != nil {
		return fmt.Errorf("open %s: %w", path, err)
	}
	p.readDB.SetMaxOpenConns(readers)
	return nil
}

// pragmas returns the URL parameters that set up each database connection. A database file (isFile) uses a write-ahead
// log with synchronous=NORMAL, which preserves commits if the process crashes, and keeps the file consistent if the
// machine crashes.
func pragmas(isFile bool) string {
	params := []string{"_pragma=busy_timeout(4000)", "_pragma=foreign_keys(1)", "_pragma=trusted_schema(0)"}
	if isFile {
		params = append(params, "_pragma=journal_mode(WAL)",
			"_pragma=synchronous(NORMAL)", "_pragma=journal_size_limit(16777216)")
	}
	return strings.Join(params, "&")
}

// schemaVersion is stored in the database as user_version. A database with a newer version is refused.
const schemaVersion = 1

// schema creates the tables and the view. Times are milliseconds since 1970.
const schema = `
CREATE TABLE client (
	id INTEGER PRIMARY KEY AUTOINCREMENT,
	identity BLOB NOT NULL UNIQUE,
	principal TEXT NOT NULL, client_id TEXT NOT NULL, address TEXT NOT NULL, listener TEXT NOT NULL, protocol TEXT NOT NULL,
	software TEXT NOT NULL, software_version TEXT NOT NULL,
	last INTEGER NOT NULL,
	more INTEGER NOT NULL DEFAULT 0
);
CREATE INDEX client_last ON client(last);
CREATE INDEX client_principal ON client(principal);
CREATE INDEX client_client_id ON client(client_id);
CREATE TABLE configuration (
	id INTEGER PRIMARY KEY AUTOINCREMENT,
	client INTEGER NOT NULL REFERENCES client(id) ON DELETE CASCADE,
	digest BLOB NOT NULL,
	run INTEGER NOT NULL, connection_id TEXT NOT NULL, connected INTEGER NOT NULL, shared INTEGER NOT NULL DEFAULT 0,
	first INTEGER NOT NULL, last INTEGER NOT NULL, pushes INTEGER NOT NULL,
	bytes INTEGER NOT NULL,
	entries TEXT NOT NULL,
	UNIQUE (client, digest)
);
` + view

// view creates the "pushed" view, which has a row for each pushed key. It uses json_extract instead of the ->>
// operator, because SQLite before 3.38 cannot open a database whose schema uses that operator.
const view = `CREATE VIEW pushed AS
	SELECT c.principal, c.client_id, c.address, c.listener, c.protocol, c.software, c.software_version,
		datetime(f.last / 1000, 'unixepoch') AS pushed_at,
		(SELECT count(*) FROM configuration o WHERE o.client = c.id) > 1 AS ambiguous,
		json_extract(e.value, '$[0]') AS key, json_extract(e.value, '$[1]') AS value, json_extract(e.value, '$[2]') AS type,
		json_extract(e.value, '$[3]') AS is_default, json_extract(e.value, '$[4]') AS redacted
	FROM client c JOIN configuration f ON f.client = c.id JOIN json_each(f.entries) e;
`

// initDatabase creates the schema in a new database, or checks and migrates an existing one. It refuses a database with
// a newer schema version. It then initializes p.clientCount and p.tick from the database, and prepares the statements.
func (p *Policy) initDatabase() error {
	ctx := context.Background()
	fail := func(err error) error {
		return fmt.Errorf(
			"cannot use the client configuration store %s (move the file away to start with an empty store): %w",
			p.location, err,
		)
	}
	var version int
	if err := p.writeDB.QueryRowContext(ctx, "PRAGMA user_version").Scan(&version); err != nil {
		return fail(err)
	}
	switch {
	case version > schemaVersion:
		return fail(fmt.Errorf("schema version %d is from a newer release; this release supports version %d",
			version, schemaVersion))
	case version == 0: // a new database
		if err := p.inTransaction(ctx, func(tx *sql.Tx) error {
			_, err := tx.ExecContext(ctx, schema+fmt.Sprintf("PRAGMA user_version = %d;", schemaVersion))
			return err
		}); err != nil {
			return fail(err)
		}
	default:
		if err := p.checkIntegrity(ctx); err != nil {
			return fail(err)
		}
		if err := p.migrateView(ctx); err != nil {
			return fail(fmt.Errorf("replace the view pushed: %w", err))
		}
	}
	const countAndLatestPush = "SELECT count(*), coalesce(max(last), 0) FROM client"
	if err := p.writeDB.QueryRowContext(ctx, countAndLatestPush).Scan(&p.clientCount, &p.tick); err != nil {
		return fail(err)
	}
	if err := p.prepareStatements(ctx); err != nil {
		return fail(err)
	}
	return nil
}

// migrateView recreates the "pushed" view if an earlier release defined it with the ->> operator. The tables do not
// change, so the schema version stays the same and earlier releases can still open the database.
func (p *Policy) migrateView(ctx context.Context) error {
	var outdated bool
	const query = "SELECT count(*) FROM sqlite_schema WHERE type = 'view' AND name = 'pushed' AND instr(sql, '->>')"
	if err := p.writeDB.QueryRowContext(ctx, query).Scan(&outdated); err != nil || !outdated {
		return err
	}
	return p.inTransaction(ctx, func(tx *sql.Tx) error {
		_, err := tx.ExecContext(ctx, "DROP VIEW pushed;"+view)
		return err
	})
}

// integrityCheckTimeout limits the integrity check at startup. Checking a store of 10,000 clients takes about a tenth
// of this time.
const integrityCheckTimeout = 3 * time.Second

// checkIntegrity checks every page of the database, so that corruption is found at startup rather than at the first
// push. If the check times out, it logs a warning and the database is used unchecked.
func (p *Policy) checkIntegrity(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, integrityCheckTimeout)
	defer cancel()
	var result string
	err := p.writeDB.QueryRowContext(ctx, "PRAGMA quick_check(1)").Scan(&result) // reports at most one problem
	switch {
	case ctx.Err() != nil:
		p.log.Warn("integrity check of the client configuration store timed out; continuing without it",
			slog.String("file", p.location), slog.Duration("timeout", integrityCheckTimeout))
		return nil
	case err != nil:
		return fmt.Errorf("check integrity: %w", err)
	case result != "ok":
		return fmt.Errorf("the file is damaged: %s", strings.ReplaceAll(result, "\n", " "))
	}
	return nil
}

// explainCorruption adds recovery advice to err if it reports a corrupt database. It returns other errors unchanged.
func (p *Policy) explainCorruption(err error) error {
	var sqliteErr *sqlite.Error
	if !errors.As(err, &sqliteErr) {
		return err
	}
	const primaryCodeMask = 0xff // the higher bits hold SQLite's extended result code
	code := sqliteErr.Code() & primaryCodeMask
	if code == codes.SQLITE_CORRUPT || code == codes.SQLITE_NOTADB {
		return fmt.Errorf("%s is damaged; pushes fail until you move it away and restart the broker: %w",
			p.location, err)
	}
	return err
}

// inTransaction runs f in a transaction. It commits if f returns nil, and rolls back otherwise.
func (p *Policy) inTransaction(ctx context.Context, f func(*sql.Tx) error) error {
	tx, err := p.writeDB.BeginTx(ctx, nil)
	if err != nil {
		return fmt.Errorf("begin: %w", err)
	}
	if err = f(tx); err != nil {
		return errors.Join(err, tx.Rollback())
	}
	if err = tx.Commit(); err != nil {
		return fmt.Errorf("commit: %w", err)
	}
	return nil
}
