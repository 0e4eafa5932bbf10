package store

import (
	"log/slog"
	"testing"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

func TestAPageDoesNotSortAllClients(t *testing.T) {
	p := New(slog.New(slog.DiscardHandler))
	if err := p.Configure(map[string]string{}); err != nil {
		t.Fatal(err)
	}
	defer p.Close()
	query, args := buildListQuery(&configpush.Filter{Entries: true})
	plan, err := p.readDB.QueryContext(t.Context(), "EXPLAIN QUERY PLAN "+query, args...)
	if err != nil {
		t.Fatal(err)
	}
	defer plan.Close()
	for plan.Next() {
		var id, parent, unused int
		var step string
		if err := plan.Scan(&id, &parent, &unused, &step); err != nil || step == "USE TEMP B-TREE FOR ORDER BY" {
			t.Errorf("the plan has the step %q (%v), want no sort of all rows", step, err)
		}
	}
	if err := plan.Err(); err != nil {
		t.Fatal(err)
	}
}
