package store_test

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/brokerlab/brokerlab/broker/configpush"
	"github.com/brokerlab/brokerlab/broker/internal/pushpolicy/store"
	"github.com/brokerlab/brokerlab/broker/protocol"
)

// fakeConnections stands in for a broker's table of open connections.
type fakeConnections struct {
	mu     sync.Mutex
	open   []configpush.Context
	lastID int
}

// openConnections iterates over the open connections with this identity, or over all connections if identity is nil.
func (c *fakeConnections) openConnections(identity *configpush.Identity) iter.Seq[configpush.Context] {
	return func(yield func(configpush.Context) bool) {
		c.mu.Lock()
		snapshot := slices.Clone(c.open)
		c.mu.Unlock()
		for i := range snapshot {
			if (identity == nil || snapshot[i].Identity() == *identity) && !yield(snapshot[i]) {
				return
			}
		}
	}
}

// add records an open connection, and returns it with a new connection ID and connection time.
func (c *fakeConnections) add(conn configpush.Context) configpush.Context {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastID++
	conn.ConnectionID = strconv.Itoa(c.lastID)
	// each connection is newer than the previous one
	conn.Connected = time.Now().Add(time.Duration(c.lastID) * time.Nanosecond)
	c.open = append(c.open, conn)
	return conn
}

func (c *fakeConnections) close(conn configpush.Context) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.open = slices.DeleteFunc(c.open, func(o configpush.Context) bool { return o.ConnectionID == conn.ConnectionID })
}

// clientContext returns the details of a connection from alice with this client ID.
func clientContext(clientID string) configpush.Context {
	return configpush.Context{
		Listener: "SASL_SSL", Protocol: "SASL_SSL", Principal: "User:alice",
		Address: netip.MustParseAddr("10.0.0.5"), ClientID: clientID,
		Software: "kgo", SoftwareVersion: "1.0",
	}
}

// openStore opens a store in dir, or in memory if dir is "", and closes it when the test ends. The store observes
// conns, unless that is nil. The properties are alternating keys and values.
func openStore(t *testing.T, dir string, conns *fakeConnections, properties ...string) *store.Policy {
	t.Helper()
	p := store.New(slog.New(slog.DiscardHandler))
	propertyMap := map[string]string{"log.dirs": dir}
	for i := 0; i < len(properties); i += 2 {
		propertyMap[properties[i]] = properties[i+1]
	}
	if err := p.Configure(propertyMap); err != nil {
		t.Fatal(err)
	}
	if conns != nil {
		p.Observe(conns.openConnections)
	}
	t.Cleanup(func() {
		if err := p.Close(); err != nil {
			t.Error(err)
		}
	})
	return p
}

// mustPush stores a push from connection c, whose entries are given as alternating keys and values.
func mustPush(t *testing.T, p *store.Policy, c configpush.Context, keysAndValues ...string) {
	t.Helper()
	if err := process(t.Context(), p, c, keysAndValues...); err != nil {
		t.Fatal(err)
	}
}

// process stores a push from connection c, whose entries are given as alternating keys and values.
func process(ctx context.Context, p *store.Policy, c configpush.Context, keysAndValues ...string) error {
	return p.Process(ctx, newPush(c, keysAndValues...))
}

// newPush returns a push from connection c, whose entries are given as alternating keys and values.
func newPush(c configpush.Context, keysAndValues ...string) *configpush.Push {
	push := &configpush.Push{Context: c, Received: time.Now()}
	for i := 0; i < len(keysAndValues); i += 2 {
		push.Entries = append(push.Entries, configpush.Entry{
			Key: keysAndValues[i], Value: keysAndValues[i+1], Type: protocol.ConfigTypeString,
		})
	}
	push.Bytes = configpush.Size(push.Entries)
	return push
}

// listSummaries returns each client that matches f as "CLIENT_ID: key=value ...", with the entries of all its
// configurations.
func listSummaries(t *testing.T, p *store.Policy, f configpush.Filter) []string {
	t.Helper()
	f.Entries = true
	clients, err := p.List(t.Context(), f)
	if err != nil {
		t.Fatal(err)
	}
	texts := []string{}
	for i := range clients {
		words := []string{clients[i].ClientID + ":"}
		for _, c := range clients[i].Configurations {
			for _, e := range c.Entries {
				words = append(words, e.Key+"="+e.Value)
			}
		}
		texts = append(texts, strings.Join(words, " "))
	}
	return texts
}

// expectStored fails the test unless listSummaries returns want for all clients.
func expectStored(t *testing.T, p *store.Policy, want ...string) {
	t.Helper()
	if got := listSummaries(t, p, configpush.Filter{}); !slices.Equal(got, want) {
		t.Errorf("held are %q, want %q", got, want)
	}
}

// onFileAndInMemory runs a test once with a database file and once with an in-memory database.
func onFileAndInMemory(t *testing.T, run func(t *testing.T, dir string)) {
	t.Helper()
	t.Run("file", func(t *testing.T) { run(t, t.TempDir()) })
	t.Run("memory", func(t *testing.T) { run(t, "") })
}

func TestAClientThatRestartsWithAnotherConfigurationReplacesTheFormer(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		beforeRestart := c.add(clientContext("app"))
		mustPush(t, p, beforeRestart, "acks", "1")
		expectStored(t, p, "app: acks=1")
		c.close(beforeRestart)
		expectStored(t, p, "app: acks=1") // the configuration outlives its connection
		afterRestart := c.add(clientContext("app"))
		idle := c.add(clientContext("app")) // another connection of the restarted client, which does not push
		mustPush(t, p, afterRestart, "acks", "all")
		expectStored(t, p, "app: acks=all")
		c.close(idle)
		mustPush(t, p, afterRestart, "acks", "0") // the same connection pushes another value
		expectStored(t, p, "app: acks=0")
	})
}

func TestDifferentPushesUnderOneIdentityAreBothKept(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		a, b := c.add(clientContext("app")), c.add(clientContext("app"))
		mustPush(t, p, a, "acks", "1")
		mustPush(t, p, b, "acks", "all")
		expectStored(t, p, "app: acks=all acks=1")
		if got := listSummaries(t, p, configpush.Filter{Ambiguous: true}); len(got) != 1 {
			t.Errorf("ambiguous are %q, want one client", got)
		}
		c.close(a) // only the client that pushed acks=all is still connected
		expectStored(t, p, "app: acks=all")
		if got := listSummaries(t, p, configpush.Filter{Ambiguous: true}); len(got) != 0 {
			t.Errorf("ambiguous are %q, want none", got)
		}
		unattributed := c.add(clientContext("app")) // has not pushed, so it could belong to either client
		expectStored(t, p, "app: acks=all acks=1")
		c.close(b)
		c.close(unattributed)
		expectStored(t, p, "app: acks=all acks=1")
		last := c.add(clientContext("app"))
		mustPush(t, p, last, "acks", "0") // no other connection is open
		expectStored(t, p, "app: acks=0")
	})
}

func TestAConfigurationOutlivesTheConnectionThatPushedIt(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		a := c.add(clientContext("app"))
		mustPush(t, p, a, "acks", "1")
		c.add(clientContext("app")) // a second connection of the first client, which stays open
		c.close(a)
		b := c.add(clientContext("app"))
		mustPush(t, p, b, "acks", "all")
		expectStored(t, p, "app: acks=all acks=1")
	})
}

func TestEqualPushesAreCountedWhateverTheirOrder(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		for range 3 {
			mustPush(t, p, c.add(clientContext("app")), "acks", "1", "linger.ms", "5")
			mustPush(t, p, c.add(clientContext("app")), "linger.ms", "5", "acks", "1")
		}
		all, err := p.List(t.Context(), configpush.Filter{})
		if err != nil || len(all) != 1 || len(all[0].Configurations) != 1 || all[0].Configurations[0].Pushes != 6 || all[0].Open != 6 {
			t.Errorf("List() = %+v, %v, want one client of one configuration that came 6 times", all, err)
		}
		if all[0].Configurations[0].Entries != nil {
			t.Error("List() without Entries has some")
		}
	})
}

func TestEveryIdentityFieldDistinguishesClients(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		changes := []func(*configpush.Context){
			func(*configpush.Context) {}, func(o *configpush.Context) { o.Principal = "User:bob" }, func(o *configpush.Context) { o.Listener = "B" },
			func(o *configpush.Context) { o.Address = netip.MustParseAddr("fd00::1") }, func(o *configpush.Context) { o.ClientID = "b" },
			func(o *configpush.Context) { o.Software = "librdkafka" }, func(o *configpush.Context) { o.SoftwareVersion = "2" },
		}
		for i, change := range changes {
			o := clientContext("app")
			change(&o)
			mustPush(t, p, c.add(o), "n", strconv.Itoa(i))
		}
		for want, f := range map[int]configpush.Filter{
			7: {}, 6: {Principal: new("User:alice")}, 5: {Principal: new("User:alice"), ClientID: new("app"), Listener: new("SASL_SSL")},
			1: {Address: netip.MustParsePrefix("fd00::/8")}, 0: {Software: new("KGO")}, 3: {Most: 3}, 2: {After: 5},
		} {
			if want == 5 {
				f.Software = new("kgo")
				f.Address = netip.MustParsePrefix("10.0.0.0/24")
				want = 2 // two clients match, which differ only in their software version
			}
			if got := listSummaries(t, p, f); len(got) != want {
				t.Errorf("List(%+v) has %d: %q, want %d", f, len(got), got, want)
			}
		}
	})
}

func TestTheClientWithTheOldestPushIsEvicted(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		p := openStore(t, dir, &fakeConnections{}, store.MaxInstances, "3")
		for i := range 3 {
			mustPush(t, p, clientContext(strconv.Itoa(i)), "n", "0")
		}
		mustPush(t, p, clientContext("0"), "n", "0")
		mustPush(t, p, clientContext("3"), "n", "0")
		expectStored(t, p, "0: n=0", "2: n=0", "3: n=0")
		if err := p.Reconfigure(map[string]string{store.MaxInstances: "1"}); err != nil {
			t.Fatal(err)
		}
		mustPush(t, p, clientContext("4"), "n", "0")
		expectStored(t, p, "4: n=0")
		for _, wrong := range []string{"0", "-1", "many", "99999999999999"} {
			if err := p.Reconfigure(map[string]string{store.MaxInstances: wrong}); err == nil || !strings.Contains(err.Error(), store.MaxInstances) {
				t.Errorf("Reconfigure(%s) = %v, want an error that names the property", wrong, err)
			}
		}
	})
}

func TestConfigurationsOfOneClientAreBounded(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		for i := range 20 {
			mustPush(t, p, c.add(clientContext("app")), "n", strconv.Itoa(i))
		}
		all, err := p.List(t.Context(), configpush.Filter{Entries: true})
		if err != nil || len(all) != 1 || len(all[0].Configurations) != 8 || all[0].More != 12 || all[0].Configurations[0].Entries[0].Value != "19" {
			t.Errorf("List() = %+v, %v, want 8 configurations, the latest first, and 12 more", all, err)
		}
	})
}

func TestHostileContentIsStoredSafely(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		p := openStore(t, dir, &fakeConnections{})
		c := clientContext("a\x00pp\x1b[31m'; DROP TABLE client; --")
		c.Software = "\xff\xfe"
		mustPush(t, p, c, "k\x00\x1b[2J", "\xff\x00\u202e'\"\\", "sasl.jaas.config", "hunter2", `"],["x`, "<>&\n", "x", "PlainLoginModule required password=\"hunter2\";")
		expectStored(t, p, `a\x00pp\x1b[31m'; DROP TABLE client; --: k\x00\x1b[2J=\xff\x00\u202e'"\ sasl.jaas.config=redacted "],["x=<>&\n x=redacted`)
		all, err := p.List(t.Context(), configpush.Filter{ClientID: new(`a\x00pp\x1b[31m'; DROP TABLE client; --`), Software: new(`\xff\xfe`)})
		if err != nil || len(all) != 1 {
			t.Errorf("List() by what is shown = %v, %v, want the client", all, err)
		}
		if dir == "" {
			return
		}
		if err = p.Close(); err != nil {
			t.Fatal(err)
		}
		whole, err := os.ReadFile(filepath.Join(dir, store.Dir, store.File))
		if err != nil {
			t.Fatal(err)
		}
		for _, never := range []string{"hunter2", "\x1b[", "\u202e"} {
			if strings.Contains(string(whole), never) {
				t.Errorf("the file has %q in it", never)
			}
		}
	})
}

func TestTheViewHasARowForEachEntry(t *testing.T) {
	dir := t.TempDir()
	c := &fakeConnections{}
	p := openStore(t, dir, c)
	mustPush(t, p, c.add(clientContext("app")), "acks", "1", "ssl.key.password", "hunter2")
	mustPush(t, p, c.add(clientContext("app")), "acks", "all")
	db, err := sql.Open("sqlite", "file:"+filepath.Join(dir, store.Dir, store.File)+"?mode=ro")
	if err != nil {
		t.Fatal(err)
	}
	defer db.Close()
	rows, err := db.QueryContext(t.Context(), "SELECT principal, client_id, address, software, ambiguous, key, value, is_default, redacted FROM pushed ORDER BY key, value")
	if err != nil {
		t.Fatal(err)
	}
	defer rows.Close()
	var got []string
	for rows.Next() {
		text := make([]string, 9)
		into := make([]any, len(text))
		for i := range text {
			into[i] = &text[i]
		}
		if err = rows.Scan(into...); err != nil {
			t.Fatal(err)
		}
		got = append(got, strings.Join(text, " "))
	}
	want := []string{
		"User:alice app 10.0.0.5 kgo 1 acks 1 0 0", "User:alice app 10.0.0.5 kgo 1 acks all 0 0", "User:alice app 10.0.0.5 kgo 1 ssl.key.password redacted 0 1",
	}
	if err = rows.Err(); err != nil || !slices.Equal(got, want) {
		t.Errorf("the view has %q, %v, want %q", got, err, want)
	}
}

func TestConfigurationsSurviveARestart(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "a b%20?#ü") // the name needs escaping in a URL
	if err := os.Mkdir(dir, 0o750); err != nil {
		t.Fatal(err)
	}
	c := &fakeConnections{}
	p := openStore(t, dir, c)
	a := c.add(clientContext("app"))
	mustPush(t, p, a, "acks", "1")
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	files, err := os.ReadDir(filepath.Join(dir, store.Dir))
	if err != nil || len(files) != 1 || files[0].Name() != store.File {
		t.Errorf("a closed store leaves %v, %v, want %s alone", files, err, store.File)
	}
	if info, infoErr := files[0].Info(); infoErr != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%s has mode %v, %v, want 0600", store.File, info.Mode(), infoErr)
	}
	// The first client stays connected and does not push again. Then a second client pushes.
	p = openStore(t, dir, c)
	expectStored(t, p, "app: acks=1")
	b := c.add(clientContext("app"))
	mustPush(t, p, b, "acks", "all")
	expectStored(t, p, "app: acks=all acks=1")
}

func TestConfigureFailsOnAnUnusableStore(t *testing.T) {
	garbage, newer, file := t.TempDir(), t.TempDir(), filepath.Join(t.TempDir(), "file")
	for path, text := range map[string]string{filepath.Join(garbage, store.Dir, store.File): strings.Repeat("no database ", 1000), file: "x"} {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o750), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	if err := openStore(t, newer, nil).Close(); err != nil {
		t.Fatal(err)
	}
	db, err := sql.Open("sqlite", filepath.Join(newer, store.Dir, store.File))
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), "PRAGMA user_version = 99")
	if err = errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
	for dir, want := range map[string]string{garbage: store.File, newer: "99", file: "not a directory"} {
		p := store.New(slog.New(slog.DiscardHandler))
		if err = p.Configure(map[string]string{"log.dirs": dir}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("Configure() of %s = %v, want an error about %s", dir, err, want)
		}
		if err = p.Close(); err != nil {
			t.Error(err)
		}
	}
}

func TestConcurrentPushesAndLists(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c, store.MaxInstances, "50")
		var all sync.WaitGroup
		for w := range 8 {
			all.Go(func() {
				for i := range 50 {
					conn := c.add(clientContext(fmt.Sprint("app", (w*50+i)%70)))
					if err := process(t.Context(), p, conn, "n", strconv.Itoa(i%3)); err != nil {
						t.Error(err)
					}
					if i%2 == 0 {
						c.close(conn)
					}
					if i%10 == 0 {
						if _, err := p.List(t.Context(), configpush.Filter{Entries: true, Most: 10}); err != nil {
							t.Error(err)
						}
					}
				}
			})
		}
		all.Wait()
		if got := listSummaries(t, p, configpush.Filter{}); len(got) != 50 {
			t.Errorf("%d clients are held, want 50", len(got))
		}
	})
}

func TestAPushWithACanceledContextIsNotStored(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		p := openStore(t, dir, nil)
		ctx, cancel := context.WithCancel(t.Context())
		cancel()
		if err := process(ctx, p, clientContext("app"), "acks", "1"); !errors.Is(err, context.Canceled) {
			t.Errorf("Process() = %v, want %v", err, context.Canceled)
		}
		expectStored(t, p)
	})
}

func TestABatchHasTheEffectOfSequentialPushes(t *testing.T) {
	onFileAndInMemory(t, func(t *testing.T, dir string) {
		t.Helper()
		c := &fakeConnections{}
		p := openStore(t, dir, c)
		a, b, other := c.add(clientContext("app")), c.add(clientContext("app")), c.add(clientContext("other"))
		late := newPush(c.add(clientContext("late")), "acks", "1")
		late.Deadline = time.Now().Add(-time.Second)
		errs := p.ProcessAll(t.Context(), []*configpush.Push{
			newPush(a, "acks", "1"), newPush(other, "acks", "0"), newPush(a, "acks", "2"), late, newPush(b, "acks", "all"), newPush(b, "acks", "all"), newPush(a, "acks", "3"),
		})
		for i, err := range errs {
			if late := i == 3; late != errors.Is(err, context.DeadlineExceeded) || !late && err != nil {
				t.Errorf("push %d: %v", i, err)
			}
		}
		expectStored(t, p, "app: acks=3 acks=all", "other: acks=0")
		all, err := p.List(t.Context(), configpush.Filter{ClientID: new("app")})
		if err != nil || len(all) != 1 || all[0].Configurations[1].Pushes != 2 {
			t.Errorf("List() = %+v, %v, want acks=all pushed twice", all, err)
		}
		if errs = p.ProcessAll(t.Context(), nil); len(errs) != 0 {
			t.Errorf("ProcessAll of none = %v", errs)
		}
	})
}

// A trigger makes the database reject some of the pushes.
func TestAFailingPushDoesNotFailTheRestOfItsBatch(t *testing.T) {
	dir := t.TempDir()
	c := &fakeConnections{}
	p := openStore(t, dir, c, store.MaxInstances, "3")
	a, b := c.add(clientContext("app")), c.add(clientContext("app"))
	mustPush(t, p, a, "acks", "1")
	mustPush(t, p, b, "acks", "all")
	rejectInsertsContaining(t, dir, "poison")
	clients := []configpush.Context{c.add(clientContext("x")), c.add(clientContext("y")), c.add(clientContext("z"))}
	errs := p.ProcessAll(t.Context(), []*configpush.Push{
		newPush(b, "acks", "0"), newPush(clients[0], "n", "0"), newPush(clients[1], "n", "poison"), newPush(a, "acks", "poison"), newPush(clients[2], "n", "2"),
	})
	for i, err := range errs {
		if refused := i == 2 || i == 3; (err != nil) != refused || refused && !strings.Contains(err.Error(), "no room") {
			t.Errorf("push %d: %v, want an error: %v", i, err, refused)
		}
	}
	// The latest push that was stored from connection a is acks=1, and from connection b it is acks=0.
	expectStored(t, p, "app: acks=0 acks=1", "x: n=0", "z: n=2")
	c.close(a)
	expectStored(t, p, "app: acks=0", "x: n=0", "z: n=2")
	mustPush(t, p, c.add(clientContext("y")), "n", "1") // exceeds the limit, and evicts the client with the oldest push
	expectStored(t, p, "x: n=0", "z: n=2", "y: n=1")
}

// rejectInsertsContaining adds a trigger that rejects new configurations whose entries contain the given word.
func rejectInsertsContaining(t *testing.T, dir, word string) {
	t.Helper()
	db, err := sql.Open("sqlite", "file:"+filepath.Join(dir, store.Dir, store.File)+"?_pragma=busy_timeout(4000)")
	if err != nil {
		t.Fatal(err)
	}
	_, err = db.ExecContext(t.Context(), `CREATE TRIGGER refuse BEFORE INSERT ON configuration WHEN NEW.entries LIKE '%`+word+`%' BEGIN SELECT RAISE(ABORT, 'no room'); END`)
	if err = errors.Join(err, db.Close()); err != nil {
		t.Fatal(err)
	}
}

func TestCorruptionIsDetectedAtStartup(t *testing.T) {
	dir := t.TempDir()
	p := openStore(t, dir, nil)
	fillStore(t, p, 200)
	if err := p.Close(); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, store.Dir, store.File)
	corruptDatabase(t, path)
	p = store.New(slog.New(slog.DiscardHandler))
	err := errors.Join(p.Configure(map[string]string{"log.dirs": dir}), p.Close())
	if err == nil || !strings.Contains(err.Error(), path) || !strings.Contains(err.Error(), "damaged") {
		t.Errorf("Configure() = %v, want an error that names %s and the damage", err, path)
	}
}

func TestCorruptionDuringUseIsReported(t *testing.T) {
	dir := t.TempDir()
	p := openStore(t, dir, nil)
	const clients = 1000 // more than SQLite's page cache holds
	fillStore(t, p, clients)
	if err := p.Close(); err != nil { // merges the write-ahead log into the file
		t.Fatal(err)
	}
	p = openStore(t, dir, nil)
	path := filepath.Join(dir, store.Dir, store.File)
	corruptDatabase(t, path)
	var err error
	for i := 0; i < clients && err == nil; i++ {
		err = process(t.Context(), p, clientContext(strconv.Itoa(i)), "n", "another")
	}
	if err == nil || !strings.Contains(err.Error(), path+" is damaged") || !strings.Contains(err.Error(), "move it away") {
		t.Errorf("Process() = %v, want an error that names %s and what to do", err, path)
	}
}

// fillStore stores a configuration of about 3 KB for each of the given number of clients.
func fillStore(tb testing.TB, p *store.Policy, clients int) {
	tb.Helper()
	all := make([]*configpush.Push, clients)
	for i := range all {
		all[i] = newPush(clientContext(strconv.Itoa(i)), "n", strings.Repeat("x", 3000))
	}
	if err := errors.Join(p.ProcessAll(tb.Context(), all)...); err != nil {
		tb.Fatal(err)
	}
}

// corruptDatabase overwrites the start of every page of a database except the first.
func corruptDatabase(t *testing.T, path string) {
	t.Helper()
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	info, err := f.Stat()
	const pageSize = 4096
	if err != nil || info.Size() < 100*pageSize {
		t.Fatalf("%s has %d bytes, %v", path, info.Size(), err)
	}
	for offset := int64(pageSize); offset < info.Size(); offset += pageSize {
		if _, err = f.WriteAt([]byte("\xde\xad\xbe\xef damaged by a test"), offset); err != nil {
			t.Fatal(err)
		}
	}
	if err = f.Close(); err != nil {
		t.Fatal(err)
	}
}

// Any pushed text must be stored as valid JSON, and be read back in its printable form.
func FuzzEncode(f *testing.F) {
	f.Add("acks", "all", int8(2), true)
	f.Add("k\x00\"\\", "\xff\u202e<>&\n", int8(-128), false)
	f.Fuzz(func(t *testing.T, key, value string, typ int8, isDefault bool) {
		p := openStore(t, "", nil)
		entries := []configpush.Entry{{Key: key, Value: value, Type: typ, Default: isDefault}, {Key: "acks"}}
		if err := p.Process(t.Context(), &configpush.Push{Context: clientContext("app"), Entries: entries, Received: time.Now()}); err != nil {
			t.Fatal(err)
		}
		clients, err := p.List(t.Context(), configpush.Filter{Entries: true})
		if err != nil || len(clients) != 1 {
			t.Fatalf("List() = %+v, %v", clients, err)
		}
		want := []configpush.Entry{{Key: configpush.Printable(key), Value: configpush.Printable(value), Type: typ, Default: isDefault}, {Key: "acks"}}
		if configpush.Sensitive(key, typ) || configpush.SensitiveValue(value) {
			want[0].Value, want[0].Redacted = configpush.Redacted, true
		}
		if got := clients[0].Configurations[0].Entries; !slices.Equal(got, want) {
			t.Errorf("%+v is kept as %+v, want %+v", entries, got, want)
		}
	})
}

// BenchmarkProcess stores pushes of 40 configs, each from a different client, singly and in batches of the broker's
// maximum size.
func BenchmarkProcess(b *testing.B) {
	var configs []string
	for i := range 40 {
		configs = append(configs, fmt.Sprint("some.configuration.of.a.client.", i), "12345")
	}
	for _, bench := range []struct {
		name, dir string
		together  int
	}{{"file", b.TempDir(), 1}, {"file-256-together", b.TempDir(), 256}, {"memory", "", 1}} {
		b.Run(bench.name, func(b *testing.B) {
			p := store.New(slog.New(slog.DiscardHandler))
			if err := p.Configure(map[string]string{"log.dirs": bench.dir}); err != nil {
				b.Fatal(err)
			}
			batch := make([]*configpush.Push, 0, bench.together)
			i := 0
			for b.Loop() {
				i++
				if batch = append(batch, newPush(clientContext(strconv.Itoa(i)), configs...)); len(batch) < bench.together {
					continue
				}
				if err := errors.Join(p.ProcessAll(b.Context(), batch)...); err != nil {
					b.Fatal(err)
				}
				batch = batch[:0]
			}
			b.ReportMetric(float64(b.N)/b.Elapsed().Seconds(), "pushes/s")
			if err := p.Close(); err != nil {
				b.Fatal(err)
			}
		})
	}
}

// BenchmarkStartWithAFullStore measures how much the integrity check adds to the startup of a broker with a full store.
func BenchmarkStartWithAFullStore(b *testing.B) {
	dir := b.TempDir()
	open := func() *store.Policy {
		p := store.New(slog.New(slog.DiscardHandler))
		if err := p.Configure(map[string]string{"log.dirs": dir}); err != nil {
			b.Fatal(err)
		}
		return p
	}
	p := open()
	fillStore(b, p, store.DefaultMaxInstances)
	if err := p.Close(); err != nil {
		b.Fatal(err)
	}
	for b.Loop() {
		if err := open().Close(); err != nil {
			b.Fatal(err)
		}
	}
}
