package store_test

import (
	"fmt"
	"testing"

	"github.com/brokerlab/brokerlab/broker/configpush"
)

func TestAPageAllocatesNothingForTheConnectionsOfOtherClients(t *testing.T) {
	conns := &fakeConnections{}
	p := openStore(t, "", conns)
	mustPush(t, p, conns.add(clientContext("a\tb")), "acks", "all") // the store escapes this client ID
	listPage := func() {
		clients, err := p.List(t.Context(), configpush.Filter{Most: 1})
		if err != nil || len(clients) != 1 || clients[0].Open != 1 {
			t.Fatalf("List = %+v, %v, want one client with one open connection", clients, err)
		}
	}
	alone := testing.AllocsPerRun(5, listPage)
	const others = 2000
	for i := range others {
		conns.add(clientContext(fmt.Sprint("other", i)))
	}
	if got := testing.AllocsPerRun(5, listPage); got > alone+others/10 {
		t.Errorf("a page takes %.0f allocations beside %d other connections, and %.0f without them", got, others, alone)
	}
}
