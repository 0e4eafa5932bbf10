package broker_test

import (
	"context"
	"encoding/binary"
	"io"
	"log/slog"
	"net"
	"testing"

	"golang.org/x/net/dns/dnsmessage"

	"github.com/brokerlab/brokerlab/broker"
	"github.com/brokerlab/brokerlab/internal/dev/testenv"
)

// serveDNS responds to one query with 127.0.0.2, 127.0.0.3 or ::1.
func serveDNS(conn net.Conn) error {
	var size uint16
	if err := binary.Read(conn, binary.BigEndian, &size); err != nil {
		return err
	}
	query := make([]byte, size)
	if _, err := io.ReadFull(conn, query); err != nil {
		return err
	}
	var m dnsmessage.Message
	if err := m.Unpack(query); err != nil {
		return err
	}
	header := dnsmessage.ResourceHeader{Name: m.Questions[0].Name, Class: dnsmessage.ClassINET}
	m.Response, m.Authoritative = true, true
	m.Answers = []dnsmessage.Resource{{Header: header, Body: &dnsmessage.AAAAResource{AAAA: [16]byte{15: 1}}}}
	if m.Questions[0].Type == dnsmessage.TypeA {
		m.Answers = []dnsmessage.Resource{
			{Header: header, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 2}}},
			{Header: header, Body: &dnsmessage.AResource{A: [4]byte{127, 0, 0, 3}}},
		}
	}
	response, err := m.Pack()
	if err != nil {
		return err
	}
	_, err = conn.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(response))), response...))
	return err
}

// Not parallel: it replaces the process's resolver.
func TestTheLogNamesTheAddressesThatALimitForAHostLeavesOut(t *testing.T) {
	usual := net.DefaultResolver
	t.Cleanup(func() { net.DefaultResolver = usual })
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() { _ = serveDNS(server) }() // an error fails the lookup
		return client, nil
	}}
	const covers = ".test has several addresses, and as in Kafka the limit covers only 127.0.0.2; left out: "
	log := new(searchableLog)
	cfg := loadConfig(t, limitsBrokerProperties(t)+"max.connections.per.ip.overrides=static.test:0\n")
	b := start(t, cfg, broker.WithLog(slog.New(slog.NewTextHandler(log, nil))))
	connect(t, "127.0.0.2", b.Addr("CLIENT"), nil).wantRefused("the first address")
	connect(t, "127.0.0.3", b.Addr("CLIENT"), nil).wantServed("an address that is left out")
	admin := dial(t, b.Addr("INSIDE"))
	if code, why := alterBrokerConfigs(admin, "1", map[string]*string{"max.connections.per.ip.overrides": new("dynamic.test:0,127.0.0.3:5")}); code != 0 {
		t.Fatalf("alter = %d, %s", code, why)
	}
	setIPRate(admin, new("quota.test"), 2)
	for _, want := range []string{"static" + covers + "127.0.0.3, ::1", "dynamic" + covers + "::1", "quota" + covers + "127.0.0.3, ::1"} {
		testenv.Eventually(t, "the log to say "+want, func() bool { return log.has(want) })
	}
}
