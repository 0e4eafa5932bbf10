package clients

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/brokerlab/brokerlab/e2e/internal/kit"
)

var (
	matrix = flag.Bool("matrix", false, "test every client over every protocol and IP version (10 minutes)")
	update = flag.Bool("update", false, "write docs/clients.md and testdata/results.json from this run")
	kafka  = flag.Bool("kafka", false, "test Apache Kafka instead of brokerlab, and compare the results with docs/clients.md")
	page   = flag.Bool("page", false, "write docs/clients.md from testdata/results.json")
	over   = flag.String("over", "", "test only these `pairs`, such as SSL/IPv6, separated by commas")
	only   = flag.String("only", "", "run only these `clients`, separated by commas")
)

func TestMain(m *testing.M) {
	flag.Parse()
	side := "8" // most of the time is spent waiting for what clients do next
	if *kafka {
		side = "2" // a virtual machine for each broker
	}
	if err := flag.Set("test.parallel", side); err != nil {
		panic(err)
	}
	code := m.Run()
	_ = os.RemoveAll(workshopDir)
	os.Exit(code)
}

// tried are the pairs that this run tries: of those a client must work over, and of those over which it must survive.
func tried(c client) (works, survives []pair) {
	if *over != "" {
		chosen := slices.DeleteFunc(pairs(), func(p pair) bool { return !slices.Contains(strings.Split(*over, ","), p.String()) })
		return chosen, chosen
	}
	if *matrix {
		return pairs(), pairs()
	}
	for _, p := range pairs() {
		switch p.String() {
		case "PLAINTEXT/IPv4":
			works = append(works, p)
		case "SASL_SSL/IPv6":
			if c.patience > 1 {
				works = nil // one pair must do
			}
			works = append(works, p)
		case "SASL_PLAINTEXT/IPv4":
			survives = append(survives, p)
		}
	}
	return works, survives
}

// workshopDir holds the programs of this run. TestMain removes it.
var workshopDir string

// theWorkshop builds the broker and every client that this run tries, once and one after another.
var theWorkshop = sync.OnceValues(func() (*workshop, error) {
	var err error
	if workshopDir, err = os.MkdirTemp("", "brokerlab-clients-"); err != nil {
		return nil, err
	}
	w := &workshop{
		dir: workshopDir, kept: filepath.Join(tree(), "build", "clients"), programs: filepath.Join(tree(), "e2e", "clients", "programs"),
		built: map[string]built{},
	}
	if w.broker, err = kit.Binary(w.dir); err != nil {
		return nil, err
	}
	if w.pki, err = kit.NewPKI(w.dir, "clients"); err != nil {
		return nil, err
	}
	for _, c := range list() {
		if c.leftOut() == "" {
			command, failed := c.build(w)
			w.built[c.name] = built{command, failed}
		}
	}
	return w, nil
})

// readyWorkshop returns when everything is built. Every test calls it before it starts a broker, so no build runs beside a client.
func readyWorkshop(t *testing.T) *workshop {
	t.Helper()
	w, err := theWorkshop()
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// Every client does what the committed page says of it over each pair that is tried, and goes on after each trouble.
func TestEveryClientDoesWhatThePageSays(t *testing.T) {
	t.Parallel()
	w, run := readyWorkshop(t), &results{}
	t.Cleanup(func() {
		name := "results.json"
		if *kafka {
			name = "results-kafka.json"
		}
		run.write(t, filepath.Join(w.kept, name))
		switch {
		case *update && *kafka:
			run.updateKafka(t)
		case *update:
			run.update(t)
		}
	})
	before := readResults(t)
	for _, c := range list() {
		if *only != "" && !slices.Contains(strings.Split(*only, ","), c.name) {
			continue
		}
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			if why := c.leftOut(); why != "" {
				t.Skip(why)
			}
			command, err := w.command(c)
			if why, missing := unavailable(err); missing {
				t.Skipf("missing dependency: %s: %s", c.name, why)
			}
			if err != nil {
				t.Fatal(err)
			}
			said := (&program{command: command}).ask(t, request{Op: "version", TimeoutMS: 60_000})
			if said.Version == "" {
				t.Fatalf("%s version = %+v, want a line with its version", c.name, said)
			}
			got := run.client(c, said)
			known := before.find(c.name)
			works, survives := tried(c)
			t.Run("works", func(t *testing.T) {
				t.Parallel()
				b, program := startBroker(t, w), &program{command: command, serves: c.serves}
				for _, p := range works {
					b.tryPair(t, c, known, got, program, p)
				}
				b.tryRefusals(t, known, got, program)
				if !*update {
					got.compareCells(t, known, works)
				}
			})
			t.Run("survives being idle", func(t *testing.T) {
				t.Parallel()
				idle(t, w, got, command, primary())
				if !*update {
					got.compareTroubles(t, known, primary(), "idle")
				}
			})
			for _, p := range survives {
				t.Run("survives "+p.String(), func(t *testing.T) {
					if first, ok := known.Cells[p.String()]["metadata"]; ok && !first.Works {
						t.Skip("docs/clients.md records that the client cannot connect over this protocol and IP version")
					}
					t.Parallel()
					survive(t, w, known, got, command, p)
					if !*update {
						got.compareTroubles(t, known, p, "slot", "reauth", "evicted", "restart", "eof")
						got.compareSoftware(t, known)
					}
				})
			}
		})
	}
}

// The page is what the committed results make of it.
func TestThePageIsMadeOfTheResults(t *testing.T) {
	if *page {
		readResults(t).writePage(t)
	}
	if *update {
		t.Skip("-update is rewriting the page")
	}
	got, err := os.ReadFile(filepath.Join(tree(), "docs", "clients.md"))
	if err != nil {
		t.Fatal(err)
	}
	if want := readResults(t).page(); string(got) != want {
		t.Errorf("docs/clients.md is out of date with testdata/results.json: run go test ./e2e/clients -run ^TestThePage -page")
	}
}

// The page has each client of the list, and no other.
func TestThePageHasEachClientOfTheList(t *testing.T) {
	if *update {
		t.Skip("-update is rewriting the page")
	}
	var listed, there []string
	for _, c := range list() {
		listed = append(listed, c.name)
	}
	for _, r := range readResults(t).Clients {
		there = append(there, r.Client)
	}
	if fmt.Sprint(there) != fmt.Sprint(listed) {
		t.Errorf("clients in testdata/results.json = %v, want those of the list, %v", there, listed)
	}
}
